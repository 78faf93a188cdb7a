// What the engine lends to this folder's modules.
#pragma once

#include "core/group/groups.h"
#include "core/module/ask.h"
#include "core/module/exchange.h"
#include "core/module/wiring.h"

namespace aspen::copies {

// The functions work on a member, from Module::start() on; journal() and the next two also in
// Module::restore().
struct Hosting {
  module::Host& node;
  const module::Identity& identity;
  module::ModuleSet& modules = node.modules();

  node::Groups& groups() const { return *node.groups(); }
  const raft::Config& members() const { return node.roster(); }
  raft::LogJournal& journal() const { return node.logs()->writer().logs(); }
  auto open_group_files() const { return node.home()->open_groups(); }
  // Without an incarnation.
  raft::Member self() const { return {.node = identity.id(), .address = node.address()}; }
  rt::Task<Result<>> audit(rt::Cx& cx, const module::Caller& caller, module::AuditEvent event) const {
    return module::audit(cx, modules.get<module::Audit>(), caller, std::move(event));
  }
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
