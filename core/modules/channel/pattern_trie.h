// Values indexed by pattern. A lookup follows only the branches that match the channel.
//
// Requires: patterns and channels are valid (pattern.h), which also bounds the recursion.
// Invariants: every leaf holds a value.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "core/modules/channel/pattern.h"

namespace aspen::channel {

template <typename T>
class PatternTrie {
 public:
  void insert(std::string_view pattern, T value) {
    if (pattern.empty()) return values_.push_back(std::move(value));
    std::unique_ptr<PatternTrie>& child = children_[std::string(take_segment(pattern))];
    if (!child) child = std::make_unique<PatternTrie>();
    child->insert(pattern, std::move(value));
  }

  void erase(std::string_view pattern, const T& value) {
    if (pattern.empty()) return void(std::erase(values_, value));
    const auto child = children_.find(take_segment(pattern));
    if (child == children_.end()) return;
    child->second->erase(pattern, value);
    if (child->second->empty()) children_.erase(child);
  }

  // Appends the values of all patterns that match `channel`, most specific first. Given a pattern, it finds
  // those that cover all of its channels.
  void match(std::string_view channel, std::vector<T>& found) const {
    if (channel.empty()) return void(found.insert(found.end(), values_.begin(), values_.end()));
    const std::string_view segment = take_segment(channel);
    if (segment != "*" && segment != ">") descend(segment, channel, found);
    if (segment != ">") descend("*", channel, found);
    descend(">", "", found);
  }

  bool empty() const { return values_.empty() && children_.empty(); }

 private:
  void descend(std::string_view segment, std::string_view rest, std::vector<T>& found) const {
    if (const auto child = children_.find(segment); child != children_.end())
      child->second->match(rest, found);
  }

  std::vector<T> values_;
  std::map<std::string, std::unique_ptr<PatternTrie>, std::less<>> children_;
};

}  // namespace aspen::channel
