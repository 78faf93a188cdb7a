#include "layers/fuse/locking.hpp"

#include <deque>

namespace layers::fuse {
namespace {

constexpr size_t kChecksAtOnce = 8;
// In WAL mode, each connection of SQLite locks this byte of DATABASE-shm, and maps that file.
constexpr uint64_t kSqliteWalByte = 128;

}  // namespace

std::optional<FileLock> Locking::test(FileLock wanted) {
  wanted.mount = volume_.mount;
  std::optional<FileLock> found = locks_.test(wanted);
  if (found && found->mount != volume_.mount) found->pid = 0;
  return found;
}

void Locking::set(FileLock wanted, const Interrupted& interrupted) {
  wanted.mount = volume_.mount;
  const auto replaced = [&](const FileLock& each) {
    return each.same_owner(wanted) && each.overlaps(wanted);
  };
  if (wanted.type != FileLock::kExclusive) store_guarded(wanted.file, replaced);
  if (wanted.type == FileLock::kUnlock) return locks_.unlock(wanted);
  const bool first = locks_.strongest(wanted.file, replaced) == FileLock::kUnlock;
  const bool wal = wanted.start == kSqliteWalByte && wanted.end == kSqliteWalByte + 1 &&
                   LockedInode(inodes_.find(wanted.file))->name.ends_with("-shm");
  locks_.acquire(wanted, interrupted, wal);
  try {
    show_latest();
  } catch (...) {
    if (first) locks_.unlock(wanted.unlocking());
    throw;
  }
}

void Locking::close(InodeId id, uint64_t handle, uint64_t owner) {
  set({.owner = owner, .file = id}, {});
  locks_.mark_closing(id, handle);
}

// The kernel sends no unlock for flock's and for open file description locks.
void Locking::release(InodeId id, uint64_t handle) {
  const auto ending = [&](const FileLock& each) { return each.handle == handle; };
  store_guarded(id, ending);
  locks_.drop(id, ending);
}

// The kernel computes the position after an append from its cached size, even if that is invalidated.
void Locking::show_size_to_appenders(const InodeTable::Pointer& inode) {
  uint64_t offset = 0;
  Bytes last;
  {
    const LockedInode locked(inode);
    if (!locked->has_appenders || locked->opens() == 0 || locked->attributes().size == 0) return;
    offset = locked->attributes().size - 1;
    try {
      last = locked->read(offset, 1, false);
    } catch (...) {
      report_failure([&] { return "cannot read the end of " + locked->describe(); });
    }
  }
  if (last.view.empty()) return;
  kernel_.store_byte(inode->id, offset, last.view[0]);
  kernel_.drop_pages(inode->id, offset);  // a write may have come in between
}

void Locking::show_latest() {
  const std::set<InodeTable::Pointer> open = inodes_.open();
  std::deque<aspen::Op<std::optional<aspen::Entry>>> reads;
  auto next = open.begin();
  for (const InodeTable::Pointer& inode : open) {
    for (; next != open.end() && reads.size() < kChecksAtOnce; ++next)
      reads.push_back(volume_.store.start_get(volume_.layout.inode((*next)->id)));
    const std::optional<aspen::Entry> row = volume_.store.wait(reads.front());
    reads.pop_front();
    const std::lock_guard dropping(inode->kernel_mutex);
    const auto [changed, stale_pages] = [&] {
      const LockedInode locked(inode);
      if (!locked->is_version(row)) locked->refresh();
      return std::pair(locked->take_stale_attributes(), locked->take_stale_pages());
    }();
    if (stale_pages) {
      kernel_.drop_pages(inode->id, 0);
      show_size_to_appenders(inode);
    } else if (changed) {
      kernel_.drop_attributes(inode->id);
    }
  }
}

// The lock ends even if this fails. The locked file's writes are then dropped, because storing them later
// would overwrite the next holder's.
void Locking::store_guarded(InodeId id, const Locks::Filter& ending) {
  const FileLock::Type type = locks_.strongest(id, ending);
  if (type == FileLock::kUnlock) return;
  if (type == FileLock::kExclusive) kernel_.drop_pages(id, 0);
  for (const InodeTable::Pointer& each : inodes_.open()) {
    if (each->id != id && type != FileLock::kExclusive) continue;
    const LockedInode inode(each);
    try {
      if (inode->id == id || !inode->failed()) inode->store_changes();
    } catch (...) {
      report_failure([&] { return "cannot store " + inode->describe() + " before an unlock"; });
      if (inode->id == id) inode->abandon_changes();
    }
  }
}

}  // namespace layers::fuse
