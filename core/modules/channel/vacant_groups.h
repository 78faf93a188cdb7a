// The reliable queue groups whose last member has just closed. Sans-I/O.
//
// The member may be restarting, so what is published for such a group waits in the GroupBacklog.
//
// Invariants: at most kPlacesMax places, each for kFailedWindowTime.
// Thread safety: none.
#pragma once

#include <map>

#include "core/modules/channel/pattern_trie.h"
#include "core/modules/channel/payload.h"

namespace aspen::channel {

class VacantGroups {
 public:
  static constexpr size_t kPlacesMax = 4096;
  // The groups that wait for a channel's messages, and until when. Valid until expire().
  using Groups = std::map<std::string_view, TimeNs>;

  // The place's time starts at the next expire().
  void on_left(const std::string& group, const std::string& pattern);
  Groups match(std::string_view channel) const;
  std::vector<std::string> patterns(const std::string& group) const;
  void expire(TimeNs now);
  bool empty() const { return places_.empty(); }

 private:
  using Places = std::map<std::pair<std::string, std::string>, TimeNs>;  // the end, by group and pattern

  Places places_;
  PatternTrie<const Places::value_type*> routes_;
};

}  // namespace aspen::channel
