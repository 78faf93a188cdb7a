// How a Caller says why a call that was sent has no reply.
#include "core/modules/rpc/caller.h"

namespace aspen::rpc {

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

Error Caller::failure_of(const OutgoingCall& call, const frame::Failed& failed) {
  Error error = module::with_status(failed.error, failed.status);
  if (error.code == Code::DEADLINE_EXCEEDED) {  // the provider's timer fired before this node's
    const bool unreported = error.applied == Applied::NO && !call.queued_;
    return interrupted(call.target, error, error.applied,
                       unreported ? "it was queued at " + provider_of(call) : awaited(call));
  }
  error.message =
      fmt::format("{}.{} failed{}: {}", call.target.service, call.target.method,
                  failed.status != 0 ? fmt::format(" with status {}", failed.status) : "", error.message);
  return error;
}

}  // namespace aspen::rpc
