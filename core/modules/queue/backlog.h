// The life cycle of a queue's items. Takers and waiters are in rules.cc.
//
//   put --> blocked --> delayed --> ready --> in flight --> acknowledged
//    ^                     ^                   |   |
//    |                     '-------retry-------'   v
//    '------------------redrive------------------ dead
//
// Invariant: of the items with one key, only the oldest is delayed, ready or in flight.
// Thread safety: none.
#pragma once

#include "core/modules/queue/rows.h"

namespace aspen::coord::queue {

class Backlog {
 public:
  Backlog(Object& object, State& state, Rows& rows) : object_(object), state_(state), rows_(rows) {}

  // Creates the queue if necessary, and stores the settings that are not 0.
  void configure(const Settings& settings);
  void configure(const Configure& given);
  Outcome put(const Put& put);
  // Unlinks the first ready item and counts the attempt. Requires: there is one.
  Item deliver(ClaimId taker);
  // Requires: the item is in flight, and unlinked.
  void settle(uint64_t id, const Settle& how);
  // False if it is not a dead letter.
  bool redrive(uint64_t id, bool discard);
  // Deletes the queue at once. Its rows are left to maintain().
  void erase();

  // Handles up to `count` each of orphans, due timers and rows of deleted generations.
  void maintain(uint32_t count);
  // When maintain() has work again; 0: never.
  WallNs next_due() const;

 private:
  Result<> check_space(const Put& put) const;
  Configure configured();
  bool has_attempts_left(const ItemRow& item);
  void admit(uint64_t id, ItemRow item);
  void schedule(uint64_t id, bool by_age);
  void unblock(const std::string& key);
  void drop_data(uint64_t id, const ItemRow& item);
  DurationNs backoff(uint32_t attempt) const;
  void set_timer(WallNs time, uint64_t id, const std::string& dedup_id = {});
  void fire_timers(uint32_t count);
  void sweep(uint32_t count);

  Object& object_;
  State& state_;
  Rows& rows_;
};

}  // namespace aspen::coord::queue
