// The copies of everything that lives outside the store: logs, blobs and programs' Raft groups.
//
// Each module keeps its own copies, and tells about them through module::Custodian. This module asks every
// member (a census), and so can say for the whole network what lacks copies and what is lost. It also empties
// a member before its removal, and fixes the moment of a backup (cut.h).
//
// Calls work on any kind of node: a member does the work.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/custodian.h"
#include "core/module/roles.h"

namespace aspen::copies {

struct Hosting;

struct Removal {
  bool was_member = false;               // else it had been removed before
  std::vector<std::string> losses = {};  // what a forced removal gave up, as sentences
};

struct Recovery {
  NodeId source;           // the member whose replica was used
  uint64_t end = 0;        // the offset after the last record that survived
  WallNs time = 0;         // of that record; 0: there is none
  uint32_t survivors = 0;  // of the log's voters
  uint32_t voters = 0;
  std::string warning = {};  // what may be missing, as a sentence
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
  // Stops reporting a program's group of which no member has a part. Errors: NOT_FOUND; INVALID_ARGUMENT
  // while a member has one; PERMISSION_DENIED without the permission admin.
  virtual rt::Task<Result<>> forget_group(rt::Cx& cx, uint64_t group) = 0;

  // Waits for each member for about `patience`. Objects are named only to a ticket with the permission admin.
  // Errors: UNSUPPORTED if no member runs a release that can tell.
  virtual rt::Task<Result<module::Shortfalls>> check(rt::Cx& cx, DurationNs patience) = 0;
};

}  // namespace aspen::copies
