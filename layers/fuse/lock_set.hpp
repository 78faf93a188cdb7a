// The rules of flock(2) and fcntl(2) locks, without I/O.
#pragma once

#include <cstdint>
#include <vector>

namespace layers::fuse {

struct FileLock {
  enum Type : uint8_t { kUnlock, kShared, kExclusive };
  static constexpr uint64_t kNoEnd = UINT64_MAX;

  Type type{};
  bool bsd{};  // of flock(2), whose locks never conflict with those of fcntl(2)
  uint64_t start{}, end = kNoEnd;
  uint64_t owner{}, pid{};
  uint64_t waiting_since_ns{};  // 0: it is held
  bool closing{};               // a descriptor of its open file was closed just now, maybe the last one
  uint64_t file{}, mount{};
  uint64_t handle{};  // the open file through which it was taken; not stored

  bool operator==(const FileLock&) const = default;
  bool held() const { return waiting_since_ns == 0; }
  FileLock unlocking() const {
    FileLock change = *this;
    change.type = kUnlock;
    return change;
  }
  bool same_owner(const FileLock& other) const {
    return mount == other.mount && bsd == other.bsd && owner == other.owner;
  }
  bool overlaps(const FileLock& other) const {
    return file == other.file && start < other.end && other.start < end;
  }
};

using LockSet = std::vector<FileLock>;

// Replaces what the owner holds in the range of `change`. Requires: all are locks of one file.
LockSet with_lock(const LockSet& locks, FileLock change);
// A held lock that conflicts. A waiting request also yields to an earlier one that could be granted now, or a
// mount that locks in a loop would starve the others.
const FileLock* find_blocker(const LockSet& locks, const FileLock& wanted);
// Whether `wanted` waits, through other waiting owners, for its own owner.
bool would_deadlock(const LockSet& locks, const FileLock& wanted);

}  // namespace layers::fuse
