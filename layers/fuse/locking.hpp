// What file locks mean for data. Taking a lock shows the latest version of every open file, and giving up an
// exclusive one first stores every open file, because a lock on one file often guards another.
//
// Thread safety: full. No inode may be locked by the caller.
#pragma once

#include "layers/fuse/inode_table.hpp"
#include "layers/fuse/locks.hpp"

namespace layers::fuse {

class Locking {
 public:
  Locking(VolumeContext& volume, InodeTable& inodes, const KernelCache& kernel)
      : volume_(volume), inodes_(inodes), kernel_(kernel) {}

  std::optional<FileLock> test(FileLock wanted);
  void set(FileLock wanted, const Interrupted& interrupted);
  // A process has closed a descriptor.
  void close(InodeId id, uint64_t handle, uint64_t owner);
  // An open file has no descriptors left.
  void release(InodeId id, uint64_t handle);
  // The mount ends.
  void drop_all(InodeId id) { locks_.drop(id, &FileLock::held); }
  void maintain() { locks_.maintain(); }

 private:
  void show_latest();
  void show_size_to_appenders(const InodeTable::Pointer& inode);
  void store_guarded(InodeId id, const Locks::Filter& ending);

  VolumeContext& volume_;
  InodeTable& inodes_;
  const KernelCache& kernel_;
  Locks locks_{volume_};
};

}  // namespace layers::fuse
