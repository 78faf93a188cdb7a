// Programs' Raft groups that any node founds, finds and joins by a name and a shared key.
//
// The nodes that hold a group offer its name in the mesh, so it needs no permission, and the store only
// to agree on its founder (founders.h).
// Every stream and call of a group begins with a proof of the key (group_key.h).
//
// A member keeps these groups in its directory, and a client beside its key file, which gives it the lasting
// identity that Raft needs. One folder has the saved states and a check of each key, another each journal.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/groups.h"
#include "core/module/module.h"

namespace aspen::named_groups {

class NamedGroups : public module::Module {
 public:
  // Runs on a worker thread, with the folder of the saved states. `anew`: as in node::GroupSpec::Make.
  using MakeMachine = std::function<Result<std::unique_ptr<raft::StateMachine>>(
      std::unique_ptr<journal::Directory> states, bool anew)>;

  // As node::Groups::open. Of `spec`, the number and the machine are filled in. Errors: also
  // PERMISSION_DENIED for a wrong key; UNSUPPORTED on a client without a key file.
  virtual rt::Task<Result<>> open(rt::Cx& cx, std::string name, Bytes key, node::GroupSpec spec,
                                  MakeMachine make) = 0;
  // What has the group of that number (number_of); null unless it was opened since the node started.
  virtual node::Groups* groups_of(uint64_t number) = 0;
  // As node::Groups::leave. Requires: groups_of(number).
  virtual rt::Task<Result<>> leave(rt::Cx& cx, uint64_t number) = 0;
  // For the node, as those of node::Groups. A module's stop() may be cancelled, and closing a group must not.
  virtual rt::Task<Result<>> hand_over(rt::Cx& cx) = 0;
  virtual rt::Task<Result<>> close_all(rt::Cx& cx) = 0;
};

}  // namespace aspen::named_groups
