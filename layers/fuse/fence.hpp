// Keeps a mount that has lost a file lock from changing the volume.
//
// A mount that uses locks has a row under a lease. Others may break its locks only while that row is absent.
// The row's revision is the fencing token, which every commit compares while the mount holds a lock. After a
// lapse the mount writes the row again, and then checks which of its locks are left.
//
// The fence covers all files, because a lock on one often guards others, such as a database's journal.
//
// Thread safety: full.
#pragma once

#include <set>

#include "layers/fuse/kept_lease.hpp"
#include "layers/fuse/rows.hpp"

namespace layers::fuse {

class Fence {
 public:
  Fence(Store& store, const Layout& layout, uint64_t mount);

  uint64_t token();
  // For a change of the volume: 0 if no lock is held. Throws while a program has a lock that was lost.
  uint64_t token_if_locked();
  // A comparison of `token` has failed, or a batch with it may still arrive and must then fail.
  void retire(uint64_t token);

  // The mount has stored locks of this file, in a batch that compared `token`.
  void guard(InodeId id, uint64_t token);
  // It has locks that it may not store. They are lost if the file changes after `revision`.
  void observe(InodeId id, uint64_t revision);
  void release(InodeId id);

  bool lost(InodeId id);
  // Throws if a lock of the file was lost.
  void require_held(InodeId id, uint64_t content_revision = 0);
  // Throws if any is known to be lost.
  void require_none_lost();
  // Rises with each loss. Writes from before it must not be stored.
  uint64_t losses() const { return losses_; }

  // How often the mount has written its row.
  uint64_t renewals() const { return renewals_; }

  const std::string key;

 private:
  void renew();

  Store& store_;
  const Layout& layout_;
  const uint64_t mount_;
  std::recursive_mutex mutex_;
  KeptLease lease_;
  uint64_t token_ = 0;
  std::set<InodeId> guarded_, lost_;
  std::map<InodeId, uint64_t> observed_;
  std::atomic<uint64_t> losses_{}, renewals_{};
};

}  // namespace layers::fuse
