// The leased rows that keep the contents of a removed file while this mount has it open. After a pause that
// outlasts the lease, the mount writes them again.
//
// Thread safety: full.
#pragma once

#include "layers/fuse/kept_lease.hpp"
#include "layers/fuse/rows.hpp"

namespace layers::fuse {

class Holds {
 public:
  Holds(Store& store, const Layout& layout, uint64_t mount);

  uint64_t lease();
  void drop_lease();
  // A commit has made the file an orphan, held under `lease`.
  void add_orphan(InodeId id, uint64_t lease);
  // Asks other mounts to keep the file's pins, if the ticket cannot read blobs without them. A failure is no
  // error.
  void add_reader(InodeId id);
  // After the last close. True if the file is removed, and should be purged now.
  bool release(InodeId id);
  void maintain();

 private:
  using Leases = std::map<InodeId, uint64_t>;

  Store& store_;
  const Layout& layout_;
  const uint64_t mount_;
  const bool needs_pins_;
  std::mutex mutex_;
  KeptLease lease_;
  Leases orphans_, readers_;
  Clock::time_point refused_until_{};
};

}  // namespace layers::fuse
