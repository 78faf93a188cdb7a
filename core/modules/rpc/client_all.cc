// How a Client calls all providers of a method: one ordinary call each, pinned to its provider.
#include <algorithm>

#include "core/module/peer_table.h"
#include "core/modules/rpc/client.h"
#include "core/rt/all.h"
#include "core/rt/first_ok.h"
#include "core/rt/quorum.h"
#include "core/rt/timeout.h"

namespace aspen::rpc {
namespace {

Result<> check_call_all(Target target, size_t need, const CallOptions& options) {
  if (options.routing != Routing::round_robin || !options.key.empty() || options.provider ||
      options.hedge_after > 0) {
    return fail(
        Code::INVALID_ARGUMENT,
        "cannot call all providers of {}.{} with a routing, a key, a provider or hedging; choose them "
        "by tags or a predicate",
        target.service, target.method);
  }
  if (need <= kProvidersCalledMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "the call to {}.{} needs {} replies; at most {}", target.service,
              target.method, need, kProvidersCalledMax);
}

bool reaches_no_member(module::PeerTable& peers) {
  const std::vector<crypto::TicketPeer> members = peers.members();
  const auto is_connected = [&peers](const crypto::TicketPeer& member) {
    return peers.find(member.node) != nullptr;
  };
  return !members.empty() && std::ranges::none_of(members, is_connected);
}

bool is_withdrawal(const Error& error) {
  return error.code == Code::NOT_FOUND && error.applied == Applied::NO;
}

ProviderReply failed_reply(const NodeId& node, const Error& error) {
  const ReplyMetadata metadata = error.metadata ? *error.metadata : ReplyMetadata();
  return {.node = node,
          .code = static_cast<uint32_t>(error.code),
          .message = error.message,
          .maybe_applied = error.applied == Applied::MAYBE,
          .retryable = error.retryable(),
          .application_status = module::status_of(error),
          .headers = metadata.headers,
          .trailers = metadata.trailers,
          .remote_message = metadata.message};
}

}  // namespace

rt::Task<Result<std::vector<ProviderReply>>> Client::call_all(rt::Cx& cx, std::string target, Body request,
                                                              uint32_t need, CallOptions options) {
  ASPEN_CO_TRY(const Plan plan, check(target, Shape::unary, request, options));
  ASPEN_CO_CHECK(check_call_all(plan.target, need, options));
  while (true) {
    bool unconfirmed = false;
    ASPEN_CO_TRY(std::vector<NodeId> providers, co_await find_providers(cx, plan, need, unconfirmed));
    if (providers.size() > kProvidersCalledMax) {
      co_return fail(Code::LIMIT_EXCEEDED, "{} has {} providers; choose at most {} by tags or a predicate",
                     target, providers.size(), kProvidersCalledMax);
    }
    // Programs see an id's text, which sorts differently from its bytes.
    std::ranges::sort(providers, {}, &NodeId::to_string);
    if (need > 0) co_return co_await ask_until(cx, plan, std::move(providers), need);
    if (providers.size() > 1 && ASPEN_MUTANT("rpc-all-skips-one")) providers.pop_back();
    std::vector<ProviderReply> replies = co_await ask_every(cx, plan, std::move(providers));
    for (ProviderReply& reply : replies) reply.maybe_incomplete = unconfirmed;
    if (!replies.empty()) co_return replies;
    // All had closed, so nothing has run.
    if (const Result<> slept = co_await cx.sleep(kRetryDelayMin); !slept)
      co_return std::unexpected(no_provider(plan.target, slept.error()));
  }
}

rt::Task<Result<std::vector<NodeId>>> Client::find_providers(rt::Cx& cx, Plan plan, size_t need,
                                                             bool& unconfirmed) {
  if (directory_.find(plan.target) == nullptr) {
    ASPEN_CO_CHECK(co_await find_first(cx, plan));
  } else if (need == 0 || directory_.matching(plan.target, *plan.options).size() < need) {
    // Gossip may not have brought the newest provider yet. An unreachable member must not use up the time.
    const DurationNs patience = std::clamp<DurationNs>((cx.deadline() - cx.now()) / 4, 1, kCatalogWaitTime);
    unconfirmed = !co_await rt::timeout(cx, patience, [this](rt::Cx& task) { return mesh_.sync(task); });
  }
  unconfirmed |= reaches_no_member(context_.peers);
  while (true) {
    std::vector<NodeId> providers = directory_.matching(plan.target, *plan.options);
    if (providers.size() >= std::max<size_t>(need, 1)) co_return providers;
    if (plan.options->fail_fast) {
      co_return std::unexpected(not_available(
          plan.target,
          fmt::format("{} match, of {} needed; start more", providers.size(), std::max<size_t>(need, 1))));
    }
    const Result<> waited = co_await provider_added_.wait(cx);
    if (waited) continue;
    const Directory::Route* route = directory_.find(plan.target);
    if (route == nullptr) co_return std::unexpected(no_provider(plan.target, waited.error()));
    const std::string detail =
        providers.empty()
            ? "of its providers, " + directory_.mismatch(*route, *plan.options)
            : fmt::format("it needs {} providers and found {}; start more", need, providers.size());
    co_return std::unexpected(interrupted(plan.target, waited.error(), Applied::NO, detail));
  }
}

rt::Task<Result<ProviderReply>> Client::ask(rt::Cx& cx, Plan plan, NodeId provider) {
  CallOptions options = *plan.options;
  options.provider = provider;
  options.tags.clear();
  options.where.clear();
  plan.options = &options;
  plan.pinned = true;
  Result<Response> reply = co_await call_with_attempts(cx, plan);
  if (reply) {
    co_return ProviderReply{.node = provider,
                            .data = std::move(reply->data),
                            .encoding = reply->encoding,
                            .headers = std::move(reply->headers),
                            .trailers = std::move(reply->trailers)};
  }
  const mesh::Peer* peer = mesh_.peer(provider);
  if (reply.error().code == Code::NOT_FOUND && peer != nullptr && peer->state == mesh::State::failed) {
    reply.error().code = Code::UNAVAILABLE;
    reply.error().message =
        fmt::format("the call to {}.{} failed: provider {} is unreachable", plan.target.service,
                    plan.target.method, describe_provider(mesh_, provider));
  }
  co_return std::unexpected(std::move(reply).error());
}

rt::Task<std::vector<ProviderReply>> Client::ask_every(rt::Cx& cx, Plan plan, std::vector<NodeId> providers) {
  rt::Attempts<ProviderReply> calls;
  for (const NodeId& node : providers)
    calls.emplace_back([this, plan, node](rt::Cx& task) { return ask(task, plan, node); });
  rt::Joined<ProviderReply> joined = co_await rt::all(cx, std::move(calls));
  std::vector<ProviderReply> replies;
  for (size_t i = 0; i < providers.size(); ++i) {
    Result<ProviderReply> reply = std::move(joined.outcomes[i]).result();
    if (reply) {
      replies.push_back(*std::move(reply));
    } else if (!is_withdrawal(reply.error())) {
      replies.push_back(failed_reply(providers[i], reply.error()));
    }
  }
  co_return replies;
}

rt::Task<Result<std::vector<ProviderReply>>> Client::ask_until(rt::Cx& cx, Plan plan,
                                                               std::vector<NodeId> providers, size_t need) {
  size_t answered = 0;
  Applied applied = Applied::NO;
  const auto counted = [&](rt::Cx& task, NodeId node) -> rt::Task<Result<ProviderReply>> {
    Result<ProviderReply> reply = co_await ask(task, plan, node);
    if (reply) ++answered;
    if (reply || reply.error().applied == Applied::MAYBE) applied = Applied::MAYBE;
    co_return reply;
  };
  rt::Attempts<ProviderReply> calls;
  for (const NodeId& node : providers)
    calls.emplace_back([&counted, node](rt::Cx& task) { return counted(task, node); });
  Result<std::vector<ProviderReply>> replies;  // empty
  if (need > 1) {
    replies = co_await rt::quorum(cx, need, std::move(calls));
  } else if (Result<ProviderReply> first = co_await rt::first_ok(cx, std::move(calls))) {
    replies->push_back(*std::move(first));
  } else {
    replies = forward_error(std::move(first));
  }
  if (replies) co_return replies;
  Error& error = replies.error();
  if (error.code == Code::NOT_FOUND) error.code = Code::UNAVAILABLE;
  error.applied = applied;
  error.message = fmt::format("{} of {} providers replied, of {} needed; {}", answered, providers.size(),
                              need, error.message);
  co_return replies;
}

}  // namespace aspen::rpc
