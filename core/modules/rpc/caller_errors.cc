// How a Caller says why a call has no reply.
#include "core/base/mutant.h"
#include "core/modules/rpc/caller.h"
#include "core/modules/rpc/stack.h"

namespace aspen::rpc {

Error not_available(Target target, std::string_view detail) {
  return {Code::UNAVAILABLE, Applied::NO,
          fmt::format("the call to {}.{} found no provider: {}", target.service, target.method, detail)};
}

bool Caller::awaits_answer(const OutgoingCall& call, const Directory::Route& route) {
  if (!call.refused_by_.empty() && !call.withdrawn_) return true;  // a full service
  return std::ranges::any_of(route.providers, [&](const NodeId& node) {
    const auto link = links_.find(node);
    return link != links_.end() && link->second.phase != Phase::down && eligible(call, node) &&
           io_.liveness(node) != net::Liveness::unreachable;
  });
}

std::optional<Error> Caller::refusal_of(OutgoingCall& call, const Directory::Route* route) {
  const auto [service, method] = call.target;
  if (call.declined_) {
    call.metadata = call.declined_;
    return Error(Code::UNAVAILABLE, Applied::NO,
                 fmt::format("{}.{} declined the call, and no other provider took it: {}", service, method,
                             call.metadata->message));
  }
  if (call.shed_) {
    return Error(Code::OVERLOADED, fmt::format("the call to {}.{} was shed: {}; retry later or add providers",
                                               service, method, call.obstacle_));
  }
  if (call.pinned && !ASPEN_MUTANT("rpc-all-waits-for-withdrawn")) {
    const NodeId provider = call.options->provider.value_or(NodeId());
    if (call.withdrawn_ || route == nullptr || std::ranges::count(route->providers, provider) == 0) {
      return Error(Code::NOT_FOUND, fmt::format("provider {} no longer serves {}.{}", io_.describe(provider),
                                                service, method));
    }
  }
  if (!call.options->fail_fast || (route != nullptr && awaits_answer(call, *route))) return std::nullopt;
  if (call.lookup != OutgoingCall::Lookup::done) {
    call.lookup = OutgoingCall::Lookup::wanted;
    io_.changed(call);
    return std::nullopt;
  }
  return not_available(call.target, call.obstacle_.empty() ? "its last one has gone" : call.obstacle_);
}

std::string Caller::provider_of(const OutgoingCall& call) {
  return call.link_ != nullptr ? "provider " + io_.describe(call.link_->node) : "its provider";
}

std::string Caller::awaited(const OutgoingCall& call) {
  const std::string provider = provider_of(call);
  if (call.link_->phase == Phase::silent) return provider + " stopped responding; it may have run";
  if (!call.queued_ && call.link_->sent.size() > kRequestBatchMax / 4) {
    return fmt::format("{} or its stream is busy with {} calls of this node; it may have run", provider,
                       call.link_->sent.size());
  }
  if (!call.queued_) return provider + " did not complete it; it may have run";
  if (call.busy_ == 0) {
    return fmt::format(
        "it was queued at {}, whose program was not taking requests; look for code that blocks it", provider);
  }
  return fmt::format("it was queued at {} behind {} busy handler{}; raise its concurrency or add providers",
                     provider, call.busy_, call.busy_ == 1 ? "" : "s");
}

Error Caller::failure_of(OutgoingCall& call, const frame::Failed& failed) {
  Error error = module::with_status(failed.error, failed.status);
  if (error.code == Code::DEADLINE_EXCEEDED) {  // the provider's timer fired before this node's
    const bool unreported = error.applied == Applied::NO && !call.queued_;
    return interrupted(call.target, error, error.applied,
                       unreported ? "it was queued at " + provider_of(call) : awaited(call));
  }
  if (error.code == code::REMOTE_ERROR || error.code == code::BAD_REQUEST || error.code == Code::UNAVAILABLE)
    metadata_of(call).message = failed.status != 0 ? error.message : without_stack(error.message);
  error.message =
      fmt::format("{}.{} failed{}: {}", call.target.service, call.target.method,
                  failed.status != 0 ? fmt::format(" with status {}", failed.status) : "", error.message);
  return error;
}

}  // namespace aspen::rpc
