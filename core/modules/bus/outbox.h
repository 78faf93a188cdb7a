// The events that a producer has emitted and its back end has not acknowledged, in one queue per shard.
//
// Invariant: a batch that was taken stays whole until finish(), because the back end may hold a part of it.
#pragma once

#include <deque>

#include "core/modules/bus/backend.h"

namespace aspen::bus {

class Outbox {
 public:
  Outbox(uint32_t shards, uint64_t bytes_max) : shards_(shards), bytes_max_(bytes_max) {}

  // An empty outbox takes any size, so that no emit waits for ever.
  bool fits(uint64_t bytes) const { return bytes_ == 0 || bytes_ + bytes <= bytes_max_; }
  // Drops the oldest events that were not taken, until `bytes` fit or there are none. Returns how many.
  uint64_t make_space(uint64_t bytes);
  void push(uint32_t shard, Outgoing event);

  // The shard's next batch, or null. Requires: the last one is finished.
  Batch take(uint32_t shard);
  void finish(uint32_t shard);

  // UINT64_MAX if it is empty.
  uint64_t oldest_ticket() const;
  uint64_t events() const { return events_; }
  uint64_t bytes() const { return bytes_; }

 private:
  struct Shard {
    std::deque<Outgoing> queued;
    Batch taken;
  };
  void release(const Outgoing& event);

  std::vector<Shard> shards_;
  uint64_t bytes_max_;
  uint64_t events_ = 0;
  uint64_t bytes_ = 0;
};

}  // namespace aspen::bus
