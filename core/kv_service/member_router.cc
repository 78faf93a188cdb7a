#include "core/kv_service/member_router.h"

namespace aspen::node {

MemberRouter::MemberRouter(rt::Executor& executor, const NodeId& self, const module::Schema& schema,
                           net::Endpoint* endpoint, Local local)
    : self_(self), endpoint_(endpoint), local_(std::move(local)), others_(executor, self, schema) {
  others_.attach(endpoint, nullptr);
}

void MemberRouter::set_members(const raft::Config& members) {
  const raft::Member* self = members.find(self_);
  asked_.clear();
  for (const raft::Member& member : members.members) {
    others_.learn(member.node, member.address);
    if (self == nullptr || &member == self || (takes_part(*self) && takes_part(member))) continue;
    asked_.insert(member.node);
    ask_release(member.node);
  }
}

void MemberRouter::ask_release(const NodeId& node) {
  net::Connection* connection = asked_.contains(node) ? endpoint_->find(node) : nullptr;
  if (connection != nullptr) releases_.ask(*connection);
}

rt::Task<Response> MemberRouter::ask(rt::Cx& cx, NodeId node, Request request, bool* reached) {
  if (node != self_) co_return co_await others_.ask(cx, node, std::move(request), reached);
  if (reached != nullptr) *reached = true;
  const auto reply = std::make_shared<rt::Oneshot<Response>>();
  local_(std::move(request), [reply](Response response) { reply->set(std::move(response)); });
  Result<Response> answer = co_await reply->recv(cx);
  if (!answer) co_return Response{std::unexpected(answer.error()), std::nullopt};
  co_return *std::move(answer);
}

void MemberRouter::on_connected(net::Connection& connection) {
  others_.on_connected(connection);
  releases_.forget(connection.peer());  // it may have restarted
  ask_release(connection.peer());
}

void MemberRouter::on_disconnected(net::Connection& connection, const Error& why) {
  others_.on_disconnected(connection, why);
  releases_.forget(connection.peer());
  ask_release(connection.peer());  // another connection may stand
}

}  // namespace aspen::node
