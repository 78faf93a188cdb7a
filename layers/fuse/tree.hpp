// The changes of a volume's names. Each is one batch.
//
// Thread safety: full.
#pragma once

#include "layers/fuse/inode_table.hpp"

namespace layers::fuse {

class Tree {
 public:
  Tree(VolumeContext& volume, InodeTable& inodes) : volume_(volume), inodes_(inodes) {}

  // Stores a new inode, and returns its revision.
  uint64_t create(InodeId id, const Attributes& attributes, const Place& place);
  void link(InodeId id, const Place& place);
  void remove(const Place& place, bool directory);
  InodeId rename(const Place& from, const Place& to, bool replace);
  std::pair<InodeId, InodeId> exchange(const Place& first, const Place& second);

 private:
  bool move(Update& update, const Link& link, const Place& from, const Place& to);
  bool commit_dropping(Update& update, const Place& place, const Link& link, bool directory, bool hold);
  void require_outside(Update& update, InodeId moved, InodeId directory);
  void changed(InodeId id, const Place* new_name = nullptr);

  VolumeContext& volume_;
  InodeTable& inodes_;
};

}  // namespace layers::fuse
