// The copies of everything that lives outside the default store: named stores, logs, blobs and programs' Raft
// groups.
//
// Each module keeps its own copies, and tells about them through module::Custodian. This module asks every
// member (a census), and so can say for the whole network what lacks copies and what is lost. It also empties
// a member before its removal, and fixes the moment of a backup (cut.h).
//
// Calls work on any kind of node: a member does the work.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/roles.h"
#include "core/replicas/kind.h"

namespace aspen::copies {

struct Hosting;

struct Removal {
  bool was_member = false;               // else it had been removed before
  std::vector<std::string> losses = {};  // what a forced removal gave up, as sentences
};

using replicas::Recovery;

struct Clearance {
  std::vector<std::string> obstacles = {};  // sentences; none: the member may go
  bool lasting = false;                     // an object has too few replicas by its settings
};

// What the loss of a failure domain would cost now.
struct DomainLoss {
  std::string domain;  // as mesh::failure_domain, or "member ID"
  std::set<NodeId> members = {};
  std::vector<std::string> costs = {};  // sentences; none: nothing would stop or be lost
};

class Copies : public module::Module, public module::CopyKeeper {
 public:
  static std::unique_ptr<Copies> make(const module::Context& context, Hosting hosting);

  // Moves the member's copies to the others, takes it out of every Raft group, and removes it. A call that is
  // cut short can be repeated. Meanwhile status() has `removal_left` and `removal_moved_bytes`.
  // Errors: INVALID_ARGUMENT, naming them, if objects would lose their only copy or their quorum, and
  // UNAVAILABLE if copies stop moving, both unless `force`; those of the store's removal, after
  // kRemovalPatience without a quorum.
  virtual rt::Task<Result<Removal>> remove_member(rt::Cx& cx, NodeId node, bool force) = 0;
  // Restarts a log that has lost its majority for good from its newest surviving replica.
  // Errors: NOT_FOUND; INVALID_ARGUMENT if it has not lost it; CORRUPT if no replica is left; UNAVAILABLE
  // while a member does not answer; PERMISSION_DENIED without the permission admin.
  virtual rt::Task<Result<Recovery>> recover_log(rt::Cx& cx, std::string name) = 0;
  // Likewise.
  virtual rt::Task<Result<Recovery>> recover_store(rt::Cx& cx, std::string name) = 0;
  virtual rt::Task<Result<Recovery>> recover_group(rt::Cx& cx, uint64_t group) = 0;
  // Whether the member may be stopped, or with `empty` lose its Raft replicas. Errors: UNAVAILABLE without a
  // quorum; PERMISSION_DENIED without the permission admin.
  virtual rt::Task<Result<Clearance>> check_member(rt::Cx& cx, NodeId node, bool empty) = 0;
  // For `aspen doctor`. Objects are named as by check().
  virtual rt::Task<Result<std::vector<DomainLoss>>> check_domains(rt::Cx& cx, DurationNs patience) = 0;
  // Stops reporting a program's group of which no member has a part. Errors: NOT_FOUND; INVALID_ARGUMENT
  // while a member has one; PERMISSION_DENIED without the permission admin.
  virtual rt::Task<Result<>> forget_group(rt::Cx& cx, uint64_t group) = 0;

  // Waits for each member for about `patience`. Objects are named only to a ticket with the permission admin.
  // Errors: UNSUPPORTED if no member runs a release that can tell.
  virtual rt::Task<Result<module::Shortfalls>> check(rt::Cx& cx, DurationNs patience) = 0;
  // On a member. Errors: UNAVAILABLE while one of its replicas is still to catch up, after its start or with
  // a snapshot.
  virtual rt::Task<Result<>> check_caught_up(rt::Cx& cx, DurationNs patience) = 0;
};

}  // namespace aspen::copies
