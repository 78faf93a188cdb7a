// The changes of a volume's names that involve inodes which exist. Each is one batch.
//
// Thread safety: full.
#pragma once

#include "layers/fuse/inode_table.hpp"

namespace layers::fuse {

class Tree {
 public:
  Tree(VolumeContext& volume, InodeTable& inodes) : volume_(volume), inodes_(inodes) {}
  Tree(const Tree&) = delete;
  // Ends the lease, so that a sweep frees the files that are still held.
  ~Tree();

  void link(InodeId id, const Place& place);
  void remove(const Place& place, bool directory);
  void rename(const Place& from, const Place& to, bool replace);

 private:
  uint64_t lease();
  bool commit_dropping(Update& update, const Place& place, const Link& link, bool directory, bool hold);
  void require_outside(Update& update, InodeId moved, InodeId directory);
  void changed(InodeId id, const Place* old_name = nullptr, const Place* new_name = nullptr);

  VolumeContext& volume_;
  InodeTable& inodes_;
  std::mutex lease_mutex_;
  uint64_t lease_ = 0;
  std::optional<aspen::Op<>> renewal_;
};

}  // namespace layers::fuse
