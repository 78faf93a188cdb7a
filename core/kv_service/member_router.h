// How a member's groups reach all other members. The default store's router knows only those that hold it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/group/group_requests.h"
#include "core/kv_service/router.h"

namespace aspen::node {

class MemberRouter final : public MemberAccess {
 public:
  // Answers what this node asks of itself.
  using Local = std::function<void(Request, GroupResponder)>;

  // `endpoint` is null on an embedded node.
  MemberRouter(rt::Executor& executor, const NodeId& self, const module::Schema& schema,
               net::Endpoint* endpoint, Local local);

  // Whenever they may have changed.
  void set_members(const raft::Config& members);
  // Of the members that the default store's router does not ask: data members, and on one of those all.
  const MemberReleases& releases() const { return releases_; }

  void learn(const NodeId& node, const std::string& address) override { others_.learn(node, address); }
  std::vector<NodeId> reachable() const override { return others_.reachable(); }
  rt::Task<Response> ask(rt::Cx& cx, NodeId node, Request request, bool* reached) override;

  void on_connected(net::Connection& connection);
  void on_disconnected(net::Connection& connection, const Error& why);

 private:
  void ask_release(const NodeId& node);

  const NodeId self_;
  net::Endpoint* const endpoint_;
  const Local local_;
  Router others_;
  MemberReleases releases_;
  std::set<NodeId> asked_;  // for their releases
};

}  // namespace aspen::node
