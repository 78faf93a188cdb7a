// The messages that wait for a member of their reliable queue group, oldest first. Sans-I/O.
//
// An orphan's member has gone without handling it, and the publisher still owes it: it delays a flush, and
// its loss fails one. Other messages were published for a vacant group, which may have left for good. They
// delay only a flush that asks for it, and their loss is logged.
//
// Invariants: at most kOrphanBytesMax of each sort, each for kFailedWindowTime. At that limit the oldest
// orphan is dropped, and the newest of the others.
// Thread safety: none.
#pragma once

#include <functional>
#include <list>
#include <span>

#include "core/base/error.h"
#include "core/modules/channel/vacant_groups.h"

namespace aspen::channel {

class GroupBacklog {
 public:
  struct Message {
    std::string_view group;
    SharedPayload payload;
    TimeNs until = kNever;  // an orphan's time starts at the next hand_out()
    size_t cost = 0;
    bool is_orphan = false;
    bool flushed = false;  // a member received the orphan, or a flush has reported that none did
  };

  void add_orphan(const std::string& group, SharedPayload payload, bool flushed);
  void add_for_vacant(const VacantGroups::Groups& groups, std::span<const SharedPayload> payloads);
  void on_joined(const std::string& group);
  void drop_recalled();
  // Offers `take` the orphans, and then the other messages of the groups that have a new member.
  void hand_out(TimeNs now, const std::function<bool(const Message&)>& take);
  // Returns how many messages were dropped since the last call.
  size_t expire(TimeNs now, const std::function<void(const Message&)>& on_orphan_lost);

  // Whether no orphan up to `sequence` waits. Without `handled`, each fails one flush instead.
  Result<bool> orphans_flushed(uint64_t sequence, bool handled);
  // The same for the others. Errors: UNAVAILABLE, once after some were dropped.
  Result<bool> vacant_flushed(uint64_t sequence);
  bool empty() const { return groups_.empty(); }
  // Tells the program what is lost because the node closes.
  void report_undelivered() const;

 private:
  struct Group {
    size_t orphans = 0;
    size_t others = 0;
    size_t dropped = 0;  // of the others, since expire()
    TimeNs until = 0;    // of the newest of the others
    bool joined = false;
  };
  struct Total {
    size_t messages = 0;
    size_t bytes = 0;
  };

  void add(Message message);
  void erase_if(const std::function<bool(Message&)>& goes);
  Group& group_of(const Message& message) { return groups_.find(message.group)->second; }

  std::map<std::string, Group, std::less<>> groups_;  // messages point to these names
  std::list<Message> messages_;
  Total orphans_;
  Total others_;
  std::string group_with_loss_;  // until vacant_flushed() has reported it
};

}  // namespace aspen::channel
