// The inodes that the kernel knows, with indexes of those that are open or not stored yet.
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

  // A file that is open at `place` and not stored yet; without an inode, it no longer is.
  void set_new(const Place& place, Pointer inode) {
    const std::lock_guard lock(mutex_);
    if (inode) {
      new_[{place.directory, place.name}] = std::move(inode);
    } else {
      new_.erase({place.directory, place.name});
    }
  }
  Pointer new_at(const Place& place) {
    const std::lock_guard lock(mutex_);
    const auto found = new_.find({place.directory, place.name});
    return found == new_.end() ? nullptr : found->second;
  }
  std::map<std::string, Pointer> new_in(InodeId directory) {
    const std::lock_guard lock(mutex_);
    std::map<std::string, Pointer> found;
    for (auto each = new_.lower_bound({directory, ""}); each != new_.end() && each->first.first == directory;
         ++each)
      found.emplace(each->first.second, each->second);
    return found;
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
  std::map<std::pair<InodeId, std::string>, Pointer> new_;
  std::set<Pointer> open_;
};

}  // namespace layers::fuse
