// The file locks of a volume. Each mount stores what its programs hold and await on a file in one row. It
// grants a lock in a batch that compares the rows of all mounts, and its fencing token (fence.hpp).
//
// Named locks (Node::lock_acquire) cannot stand for these: they have no byte ranges and no upgrades, and they
// need a permission that a volume's ticket lacks.
//
// Thread safety: full.
#pragma once

#include <condition_variable>

#include "layers/fuse/context.hpp"

namespace layers::fuse {

class Locks {
 public:
  using Filter = std::function<bool(const FileLock&)>;

  explicit Locks(VolumeContext& volume) : volume_(volume) {}

  std::optional<FileLock> test(const FileLock& wanted);
  // Without `interrupted` it does not wait, and throws EAGAIN. With `shared_memory` it refuses a lock that
  // another mount shares.
  void acquire(FileLock wanted, const Interrupted& interrupted, bool shared_memory);
  // The strongest of this mount's held locks that match.
  FileLock::Type strongest(InodeId id, const Filter& matches);

  // If these cannot store their change, maintain() does.
  void unlock(const FileLock& range);
  void drop(InodeId id, const Filter& matches);
  // The kernel reports the last close of an open file only after close(2) has returned. So each close marks
  // its locks, and a request that would fail on a marked lock waits a moment.
  void mark_closing(InodeId id, uint64_t handle);

  void maintain();

 private:
  struct File {
    InodeId id{};
    std::mutex mutex;
    std::condition_variable changed;
    LockSet own, others;
    uint64_t revision{};  // of `others`
    Clock::time_point read_at{}, closed_at{};
    std::set<uint64_t> alive;  // the mounts that were checked since that read
    bool unstored{};           // the row may differ from `own`
    bool denied{};             // the ticket or the free space does not allow the row
  };

  std::shared_ptr<File> file_of(InodeId id, bool add);
  void rewrite_after_renewal();
  void read_others(File& file);
  bool break_locks(File& file, uint64_t mount);
  std::optional<FileLock> blocker(File& file, const FileLock& wanted, Clock::duration age_max);
  void require_one_mount(File& file, FileLock wanted);
  bool store(File& file, const LockSet& locks, bool granting);
  void replace(File& file, LockSet locks);
  bool grant(File& file, const FileLock& wanted);
  void enqueue(File& file, const FileLock& wanted);
  void edit(InodeId id, const std::function<void(File&, LockSet&)>& change);

  VolumeContext& volume_;
  uint64_t checked_renewals_ = 1;
  std::mutex mutex_;
  std::map<InodeId, std::shared_ptr<File>> files_;
  std::atomic<unsigned> waiters_{};
};

}  // namespace layers::fuse
