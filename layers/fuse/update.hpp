// One attempt at an atomic change of a volume. It commits only if the volume still exists, the rows that
// it read are unchanged, the mount still has its file locks, and no other mount caches the volume's rows.
#pragma once

#include "layers/fuse/context.hpp"

namespace layers::fuse {

class Update {
 public:
  // A `frugal` update leaves out every put that it can, so that a full disk or quota accepts a removal.
  explicit Update(VolumeContext& volume, bool frugal = false);

  std::optional<aspen::Entry> read(const std::string& key);
  std::optional<Link> link(const Place& place);
  std::optional<Attributes> inode(InodeId id);
  // A change of an inode's other rows needs this too, or the mount would keep their cached copies.
  void put(InodeId id, const Attributes& attributes);

  // Adds or replaces an entry; without a link, removes it. The directory must exist.
  void set_entry(const Place& place, const std::optional<Link>& link);
  // Counts a subdirectory in or out of a directory's links.
  void add_links(InodeId directory, int count);
  void require_empty(InodeId directory);
  // Takes a link from an inode. If that was its last, the inode is deleted, or kept under `lease` unless that
  // is 0. Returns true if it leaves chunks that purge_orphan must delete.
  bool drop_link(InodeId id, Attributes attributes, uint64_t lease);

  // The revision, or 0 after a conflict.
  uint64_t commit();

  aspen::Batch batch;
  bool waits_for_space = true;  // on a full disk, until the timeout
  const int64_t time_ns = now_ns();

 private:
  aspen::Outcome apply();

  Store& store_;
  const Layout& layout_;
  Fence& fence_;
  CacheLease& cache_;
  const uint64_t token_;
  const bool frugal_;
  int claim_conditions_end_;
  aspen::Strings changed_;            // the keys of inodes and entries
  std::vector<InodeId> directories_;  // whose entries change
};

}  // namespace layers::fuse
