#include "core/base/defaults_gen.h"
#include "core/module/wiring.h"
#include "core/modules/rpc/limits.h"
#include "core/modules/rpc/rpc.h"

namespace aspen::rpc {
namespace {

constexpr module::Metric kMetrics[] = {
    {"rpc_calls_started_total", "Calls that this node made."},
    {"rpc_calls_failed_total", "Calls of this node that failed."},
    {"rpc_calls_retried_total", "Calls that this node sent again."},
    {"rpc_calls_pending", "Calls of this node that have not ended."},
    {"rpc_streams_open", "Open streaming calls of this node."},
    {"rpc_services", "Services that this node provides."},
    {"rpc_requests_started_total", "Requests handed to this node's handlers."},
    {"rpc_requests_refused_total", "Requests that this node refused."},
    {"rpc_requests_pending", "Requests that are queued or running."},
    {"rpc_served_total", "Requests served, by service."},
    {"rpc_failed_total", "Requests that failed, by service."},
    {"rpc_active", "Requests in progress, by service."},
    {"rpc_retries_total", "Attempts that a retry policy added."},
    {"rpc_hedges_total", "Attempts that hedging added."},
    {"rpc_ejections_total", "Times that a provider lost its traffic because its calls kept timing out."},
    {"rpc_breaker_rejections_total", "Calls refused by an open circuit breaker."},
    {"rpc_shed_total", "Requests refused because of overload."},
    {"rpc_repeats_total", "Requests recognised as repeats of an earlier one."},
};

constexpr module::Limit kLimits[] = {
    {"services", "services of a node", "close some", kServicesMax, "services"},
    {"rpc_streams", "open streaming calls", "close those that are no longer read", kOpenStreamsMax,
     "streams_open"},
};

module::Made make_module(const module::Wiring& wiring) {
  const auto& options = wiring.node.options();
  ReleaseRules rules{options.defaults, options.network.silence_timeout != 0};
  rules.waits_in_silence =
      rules.has_silence_timeout || std::string_view(rules.defaults.value(defaults::kSilentCalls)) == "wait";
  return Rpc::make(wiring.context, wiring.get<mesh::Mesh>(), rules);
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "rpc", .needs = "mesh", .make = make_module, .metrics = kMetrics, .limits = kLimits};

}  // namespace aspen::rpc
