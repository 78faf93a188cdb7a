#include "core/modules/copies/asker.h"

#include "core/module/ask.h"
#include "core/module/disk.h"
#include "core/module/peer_table.h"

namespace aspen::copies {

uint32_t Asker::version_of(const NodeId& node) const {
  const net::Connection* connection = context_.peers.find(node);
  return connection != nullptr ? connection->version(module::kCopies).value_or(0) : 0;
}

std::vector<NodeId> Asker::members() const {
  std::vector<NodeId> nodes;
  for (const crypto::TicketPeer& member : context_.peers.all_members()) {
    if (std::ranges::count(nodes, member.node) == 0) nodes.push_back(member.node);
  }
  std::ranges::sort(nodes, {}, [this](const NodeId& node) {
    return std::tuple(context_.peers.is_silent(node), context_.peers.find(node) == nullptr,
                      version_of(node) < kVersionWithFaults, context_.peers.is_data_member(node),
                      node != answered_last_, node);
  });
  if (context_.disk->has_home()) nodes.insert(nodes.begin(), context_.identity.id());
  return nodes;
}

rt::Task<Result<Reply>> Asker::ask(rt::Cx& cx, NodeId node, Request request, DurationNs time) {
  const auto* recover = std::get_if<Recover>(&request);
  const bool is_new = std::holds_alternative<Assess>(request) || (recover != nullptr && recover->kind);
  const Result<Bytes> bytes =
      co_await module::ask(cx, context_.peers, node, module::kCopies, is_new ? kVersionWithFaults : 1,
                           codec::encode(request), time);
  ASPEN_CO_CHECK(cx.checkpoint());
  ASPEN_CO_CHECK(bytes);
  ASPEN_CO_TRY(Reply reply, codec::decode<Reply>(*bytes, "reply about copies"));
  if (const Failed* failed = std::get_if<Failed>(&reply)) co_return std::unexpected(failed->error);
  co_return reply;
}

rt::Task<Result<std::map<NodeId, Result<Reply>>>> Asker::ask_all(rt::Cx& cx, std::set<NodeId> nodes,
                                                                 Request request, DurationNs time) {
  std::map<NodeId, Result<Reply>> replies;
  rt::Region asking(cx);
  for (const NodeId& node : nodes) {
    Result<Reply>& reply = replies[node] =
        fail(Code::UNAVAILABLE, "member {} was not asked", node.short_string());
    asking.spawn("ask member", [&, node](rt::Cx& task) -> rt::Task<Result<>> {
      // A client connects on demand.
      const bool doubted = context_.peers.is_silent(node) ||
                           (context_.disk->has_home() && context_.peers.find(node) == nullptr);
      reply = co_await ask(task, node, request, doubted ? std::min(time, kDoubtTime) : time);
      co_return Result<>();
    });
  }
  co_await asking.close();
  ASPEN_CO_CHECK(cx.checkpoint());
  co_return replies;
}

rt::Task<Result<Reply>> Asker::ask_any(rt::Cx& cx, Request request, DurationNs time) {
  Error last(Code::UNAVAILABLE, "no member is known");
  int weight = 0;  // what a member says explains more than that another one is old, or away
  for (const NodeId& node : members()) {
    Result<Reply> reply = co_await ask(cx, node, request, time);
    if (reply) answered_last_ = node;
    if (reply || cx.cancelled()) co_return reply;
    const Error& error = reply.error();
    const bool old = error.code == Code::UNSUPPORTED;
    if (!old && !is_transient(error)) co_return reply;
    const int own = old                                    ? 2
                    : context_.peers.find(node) == nullptr ? 1
                    : error.code == Code::NOT_LEADER       ? 3
                                                           : 4;
    if (own < weight) continue;
    weight = own;
    last = error;
  }
  co_return std::unexpected(last);
}

}  // namespace aspen::copies
