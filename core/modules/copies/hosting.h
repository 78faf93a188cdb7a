// What the engine lends to this folder's modules.
#pragma once

#include "core/group/groups.h"
#include "core/module/exchange.h"
#include "core/module/wiring.h"

namespace aspen::copies {

struct Hosting {
  module::Host& node;
  module::ModuleSet& modules;
  // One request to the store's leader. Says whether the node was a member.
  std::function<rt::Task<Result<bool>>(rt::Cx&, NodeId)> remove_from_store;
  std::function<void(const NodeId&, const std::string& address)> learn_member;

  // The rest works on a member, from Module::start() on; journal() also in Module::restore().
  std::function<node::Groups&()> groups;
  std::function<const raft::Config&()> members;  // of the default store, as far as this one knows
  std::function<rt::Task<Result<>>(rt::Cx&)> confirm_members;  // brings them up to date, linearizably
  std::function<std::optional<Error>()> failure;               // why this member has stopped
  std::function<raft::LogJournal&()> journal;
  std::function<Result<std::unique_ptr<journal::Directory>>()> open_group_files;
  std::function<raft::Member()> self;  // without an incarnation
  std::function<rt::Task<Result<>>(rt::Cx&, module::Caller, std::string action, std::string target,
                                   std::string detail)>
      audit;
};

// Of the modules that keep copies on this member.
inline std::vector<module::Custodian*> custodians(const Hosting& hosting) {
  std::vector<module::Custodian*> all;
  for (const auto& one : hosting.modules.all()) {
    if (module::Custodian* custodian = one->custodian()) all.push_back(custodian);
  }
  return all;
}

}  // namespace aspen::copies
