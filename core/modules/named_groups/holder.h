// This node's part in one named group. It has its own journal, links and node::Groups, so whoever proves the
// key reaches this group and nothing else of the node.
//
// Lifetime: until the node has closed, because streams and operations point into it.
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/groups.h"
#include "core/group/member_access.h"
#include "core/module/wiring.h"
#include "core/modules/fitness/fitness.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/named_groups/group_key.h"
#include "core/modules/named_groups/protocol.h"

namespace aspen::named_groups {

class Holder final : private node::MemberAccess {
 public:
  // What all of a node's holders share. It outlives them.
  struct Ground {
    const module::Context& context;
    node::Platform& platform;
    mesh::Mesh& mesh;
    net::Endpoint* endpoint;
    rt::Semaphore& calls;
    module::Host& node;
  };
  Holder(const Ground& ground, std::string name, const GroupKey& key, std::unique_ptr<node::LogHost> logs,
         std::string address);

  // Asks the nodes that offer the name whether they hold the group, until one proves the key. False: with
  // `may_found`, none holds it. Errors: PERMISSION_DENIED if those that do have another key; the task's.
  static rt::Task<Result<bool>> find(rt::Cx& cx, Ground ground, std::string name, GroupKey key,
                                     bool may_found, std::string remedy = "found it on one");

  node::Groups& groups() { return groups_; }
  const GroupKey& key() const { return key_; }
  bool holds();
  fitness::Circle::Ground circle();
  // Makes the mesh's record say whether it does.
  Result<> update_offer();
  // The housekeeping; runs until cancelled. `lane` checks the journal.
  rt::Task<Result<>> keep(rt::Cx& cx, rt::Lane& lane);

  rt::Task<Result<Answer>> answer(rt::Cx& cx, NodeId caller, Call call);
  void accept(net::Stream& stream, const Link& link);

 private:
  void learn(const NodeId& /*node*/, const std::string& /*address*/) override {}  // the mesh has addresses
  std::vector<NodeId> reachable() const override;
  rt::Task<node::Response> ask(rt::Cx& cx, NodeId node, node::Request request, bool* reached) override;
  Result<net::Stream*> open_link(net::Connection& connection, uint64_t subprotocol);
  bool makes_room(const NodeId& node);
  rt::Task<Result<>> drop_removed(rt::Cx& cx);
  const NodeId& self() const { return ground_.context.identity.id(); }

  const Ground ground_;
  const std::string name_;
  const uint64_t number_;
  const GroupKey key_;
  bool offered_ = false;
  std::unique_ptr<node::LogHost> logs_;
  node::GroupLinks links_;
  node::Groups groups_;
};

}  // namespace aspen::named_groups
