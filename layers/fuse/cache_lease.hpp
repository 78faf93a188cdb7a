// Answers reads of a volume's rows from memory, and keeps them linearizable. The idea is that of Gray and
// Cheriton, "Leases" (SOSP 1989), with one lease for the whole volume.
//
// A mount that caches has two rows: a claim and a permit. Every commit requires that no other mount has a
// claim.
//
//   the holder   uses its cache for one term from the start of a read that has found its permit.
//   a writer     deletes the permit, and waits. A deletion also works on a full disk.
//   the holder   sees that in its watch, stops using its cache, and deletes its claim.
//   the writer   deletes the claim itself after a term, because the holder may be dead, frozen or cut off.
//
// The watch also drops the copies of changed rows. With its next lease, the mount resumes the watch, so it
// keeps what others have not changed. Mirrors and sweeps recall no leases; only the watch shows their
// changes.
//
// Invariant: the rows of a lease are never written again, because each lease has a new number.
// Thread safety: full.
#pragma once

#include <condition_variable>
#include <set>
#include <thread>

#include "layers/fuse/row_cache.hpp"
#include "layers/fuse/rows.hpp"

namespace layers::fuse {

class CacheLease {
 public:
  // In a volume of format 1 it caches nothing, because mounts of earlier releases recall no leases.
  CacheLease(Store& store, const Layout& layout);
  ~CacheLease();

  // As Store::scan. Returns a recent revision at which the rows were current.
  // Requires: `start` is a prefix of each key of the range.
  uint64_t scan(const std::string& start, const std::string& end,
                const std::function<void(const aspen::Entry&)>& visit);

  // Adds the conditions that no other mount has a claim, and returns their number.
  int require_no_claims(aspen::Batch& batch);
  // Calls `apply` for such a batch. `keys` has a key in each range that the batch changes.
  aspen::Outcome change(const aspen::Strings& keys, const std::function<aspen::Outcome()>& apply);
  // Ends the leases that other mounts have now.
  void recall();

 private:
  enum class State : uint8_t { kIdle, kAcquiring, kHeld, kEnding };

  bool confirm(std::unique_lock<std::mutex>& lock);
  bool changing(const std::string& start, const std::string& end) const;
  void give_up();
  void run(const std::stop_token& stop);
  void hold(uint64_t number);
  void follow(const aspen::Watch& watch, uint64_t number, uint64_t acquired_revision);

  Store& store_;
  const Layout& layout_;
  std::mutex mutex_;
  std::condition_variable_any wanted_;
  State state_ = State::kIdle;
  uint64_t number_ = random_id();  // of the current lease, or of the next one
  RowCache rows_;
  uint64_t drops_ = 0;                   // a read that overlaps a drop may be outdated, and is not kept
  std::multiset<std::string> changing_;  // the keys of this mount's running commits
  uint64_t watched_revision_ = 0, confirmed_revision_ = 0;
  std::chrono::nanoseconds term_end_{};  // since the boot
  uint64_t uncached_reads_ = 0;
  Clock::time_point paused_until_{};
  std::shared_ptr<const aspen::Watch> watch_;
  std::jthread thread_;
};

}  // namespace layers::fuse
