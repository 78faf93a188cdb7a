// Keeps what is published just after the last member of a reliable queue group has closed. Sans-I/O.
//
// The member may be restarting, or the group may have left for good. So these messages delay no publish, and
// only a flush that asks for it. Their loss is logged.
//
// Invariants: at most kPlacesMax places and kOrphanBytesMax of messages, each for kFailedWindowTime.
// Thread safety: none.
#pragma once

#include <deque>
#include <functional>
#include <span>

#include "core/base/error.h"
#include "core/modules/channel/pattern_trie.h"
#include "core/modules/channel/payload.h"

namespace aspen::channel {

class Vacancies {
 public:
  static constexpr size_t kPlacesMax = 4096;
  // The groups that wait for a channel's messages, and until when. Valid until expire().
  using Groups = std::map<std::string_view, TimeNs>;

  // The place's time starts at the next expire().
  void on_left(const std::string& group, const std::string& pattern);
  void on_joined(const std::string& group);
  Groups match(std::string_view channel) const;
  std::vector<std::string> patterns(const std::string& group) const;
  void drop_recalled();
  void keep(const Groups& groups, std::span<const SharedPayload> payloads);
  // Offers `take` the messages of the groups that have a new member.
  void hand_out(const std::function<bool(const std::string& group, const SharedPayload&)>& take);
  // Returns how many messages were dropped since the last call.
  size_t expire(TimeNs now);
  // Whether no message up to `sequence` is kept. Errors: UNAVAILABLE, once after messages were dropped.
  Result<bool> flushed(uint64_t sequence);
  bool empty() const { return places_.empty() && backlogs_.empty(); }
  // Tells the program what is lost because the node closes.
  void report_undelivered() const;

 private:
  using Places = std::map<std::pair<std::string, std::string>, TimeNs>;  // the end, by group and pattern
  struct Backlog {
    std::deque<std::pair<SharedPayload, TimeNs>> messages;
    size_t dropped = 0;
    bool joined = false;
  };

  Places places_;
  PatternTrie<const Places::value_type*> routes_;
  std::map<std::string, Backlog> backlogs_;  // by group
  size_t bytes_ = 0;
  std::string group_with_loss_;  // until flushed() has reported it
};

}  // namespace aspen::channel
