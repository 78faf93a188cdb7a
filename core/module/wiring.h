// What Descriptor::make is given. Most modules need only the context and other modules.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/base/assert.h"
#include "core/module/activity.h"
#include "core/module/module_set.h"
#include "core/module/node_options.h"
#include "core/module/schema.h"

namespace aspen::node {
class DataMember;
class Groups;
class Home;
class LogHost;
class Platform;
class Replica;
class Router;
class WatchClient;
}  // namespace aspen::node

namespace aspen::raft {
struct Config;
}

namespace aspen::module {

// The node below its modules (core/group, core/kv_service). It outlives them.
class Host {
 public:
  virtual ~Host() = default;

  virtual const node::NodeOptions& options() const = 0;
  virtual ModuleSet& modules() = 0;
  virtual node::Platform& platform() = 0;
  // Whether the node has run on its directory before.
  virtual bool reopened() const = 0;
  // The one that the node advertises, from Module::attach() on.
  virtual const std::string& address() const = 0;
  // Users' keys, with the node's own ticket.
  virtual node::Router& router() = 0;
  virtual node::WatchClient& watches() = 0;
  virtual rt::Task<Result<NodeId>> leader_of(rt::Cx& cx, uint64_t group) = 0;
  // One request to the group's leader, which moves no copies. Says whether the node was a member.
  virtual rt::Task<Result<bool>> remove_from_group(rt::Cx& cx, uint64_t group, NodeId node) = 0;
  // Cancels the program's pending operations.
  virtual void cancel_operations() = 0;
  // Those of all stores. `awaits` is empty, or an obstacle after "; ".
  virtual void list_operations(Activities& /*into*/) {}

  // Null on a client. They exist from Module::start() on; home() and logs() also in Module::restore().
  virtual node::Home* home() = 0;
  virtual node::LogHost* logs() = 0;
  virtual node::Replica* replica() = 0;
  virtual node::Groups* groups() = 0;
  // A data member has this instead of a replica.
  virtual node::DataMember* data_member() { return nullptr; }
  // Of a member: all members, as far as it knows, and the number of its incarnation among them.
  virtual const raft::Config& roster() const = 0;
  virtual uint64_t incarnation() const = 0;
  // Of a member: that another cluster with this network's id answers, and where. Otherwise empty.
  virtual std::string second_cluster() const { return {}; }
  // Of a member: that the cluster is being restored, and what that waits for. Otherwise empty.
  virtual std::string unfinished_restore() const { return {}; }
  // Moves the node to the ticket that its file holds now, or to a new one from its secret, if `is_wanted`
  // passes that. The caller then closes the connections, whose peers know the old ticket. Errors say why the
  // node keeps its ticket.
  using TicketCheck = std::function<Result<>(const crypto::Membership&)>;
  virtual Result<> take_new_ticket(const TicketCheck& /*is_wanted*/) {
    return fail(Code::UNSUPPORTED, "a named store has no ticket");
  }
  // Requires: a replica.
  virtual Counters store_counters() const = 0;

  Result<node::Groups*> need_groups() {
    if (node::Groups* all = groups()) return all;
    return std::unexpected(
        Error(Code::UNSUPPORTED, Applied::NO, "a client has no part in groups; join as a member"));
  }
  bool is_member() const { return options().mode != node::Mode::client; }
  bool holds_default_store() const { return is_member() && !options().data_only; }
};

struct Wiring {
  const Descriptor& descriptor;
  const Context& context;
  Host& node;

  // Requires: the descriptor needs it.
  template <typename M>
  M& get() const {
    M& other = node.modules().get<M>();
    ASPEN_ASSERT(needs(descriptor, dynamic_cast<Module&>(other).name()));
    return other;
  }
};

}  // namespace aspen::module
