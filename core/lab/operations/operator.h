// The `operations` scenario: an operator follows docs/operating/operation.md while one application
// (application.h) uses every capability. The cluster grows, shrinks and has every member replaced, is backed
// up, and has its disks filled and freed. The operator waits for strict health before each step, and faults
// happen during each. When health returns after a step, a member or a zone goes (blow_step.h).
//
// Oracles:
//   "nothing is lost"        in the end each acknowledged item is there once, no refused or removed one is,
//   and
//                            every reference between capabilities has its target
//   "a backup is one state"  the same for a restored backup, at one moment between its start and its end
//   "health is true"         a healthy cluster has all copies on its members' disks; a loss is named; health
//                            returns after each step
//   "members change"         joins and removals succeed, but for one that would lose an only copy
//   "a full disk"            puts and appends say that the disk is full, the store takes writes, and deleting
//                            frees the space
//
// Thread safety: none.
#pragma once

#include "core/lab/operations/backup_step.h"

namespace aspen::lab::operations {

inline constexpr size_t kChunkBytes = 16u << 10;
inline constexpr uint64_t kDiskBytes = 3u << 20;

class Operator {
 public:
  // Requires: the cluster is formed.
  Operator(World& world, Cluster& cluster, FaultInjector& injector) : console_(world, cluster, injector) {}

  // Takes all steps, with faults for about `faulty` in all.
  void run(DurationNs faulty);
  // Requires: the cluster has settled.
  void audit() { console_.audit_application(); }
  void restore_backups();

 private:
  using Step = std::function<bool()>;

  std::vector<Step> plan_member_steps();

  Console console_;
  std::vector<MadeBackup> backups_;
};

}  // namespace aspen::lab::operations
