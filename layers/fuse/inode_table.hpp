// The inodes that the kernel knows, with an index of those that are open.
//
// Thread safety: full. It never locks an inode, so it may be called with one locked.
#pragma once

#include <unordered_map>

#include "layers/fuse/inode.hpp"

namespace layers::fuse {

class InodeTable {
 public:
  using Pointer = std::shared_ptr<Inode>;

  explicit InodeTable(VolumeContext& volume) : volume_(volume) {}

  // Adds a reference, and the inode if it is not known.
  Pointer refer(InodeId id) {
    const std::lock_guard lock(mutex_);
    Known& known = known_[id];
    if (known.references++ == 0) known.inode = std::make_shared<Inode>(volume_, id);
    return known.inode;
  }
  void forget(InodeId id, uint64_t references) {
    const std::lock_guard lock(mutex_);
    const auto found = known_.find(id);
    if (id != kRoot && found != known_.end() && (found->second.references -= references) == 0)
      known_.erase(found);
  }
  Pointer find(InodeId id) {
    const std::lock_guard lock(mutex_);
    const auto found = known_.find(id);
    return found == known_.end() ? nullptr : found->second.inode;
  }

  void set_open(const Pointer& inode, bool open) {
    const std::lock_guard lock(mutex_);
    if (open) {
      open_.insert(inode);
    } else {
      open_.erase(inode);
    }
  }
  std::set<Pointer> open() {
    const std::lock_guard lock(mutex_);
    return open_;
  }

 private:
  struct Known {
    Pointer inode;
    uint64_t references = 0;
  };

  VolumeContext& volume_;
  std::mutex mutex_;
  std::unordered_map<InodeId, Known> known_;
  std::set<Pointer> open_;
};

// An inode, locked.
class LockedInode {
 public:
  explicit LockedInode(InodeTable::Pointer inode) : pointer(std::move(inode)) {
    if (!pointer) throw Errno(ESTALE);
    lock_ = std::unique_lock(pointer->mutex);
  }
  Inode* operator->() const { return pointer.get(); }

  const InodeTable::Pointer pointer;

 private:
  std::unique_lock<std::mutex> lock_;
};

}  // namespace layers::fuse
