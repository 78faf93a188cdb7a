#include <fmt/ranges.h>

#include "core/group/platform.h"
#include "core/kv_service/router.h"
#include "core/module/wiring.h"
#include "core/modules/wasm/catalog.h"
#include "core/modules/wasm/limits.h"
#include "core/modules/wasm/wasm.h"

namespace aspen::wasm {
namespace {

UserStore make_user_store(node::Router& router) {
  const auto get = [&router](rt::Cx& cx, kv::GetRequest request) -> rt::Task<Result<kv::GetReply>> {
    ASPEN_CO_CHECK(kv::validate_key(request.key));
    co_return co_await router.get(cx, std::move(request));
  };
  const auto range = [&router](rt::Cx& cx, kv::RangeRequest request) -> rt::Task<Result<kv::RangeReply>> {
    ASPEN_CO_CHECK(kv::validate_bound(request.start));
    ASPEN_CO_CHECK(kv::validate_bound(request.end));
    co_return co_await router.range(cx, std::move(request));
  };
  const auto write = [&router](rt::Cx& cx, kv::Transaction changes) -> rt::Task<Result<kv::WriteReply>> {
    ASPEN_CO_CHECK(kv::validate(changes));
    co_return co_await router.write(cx, {.transaction = std::move(changes)});
  };
  return {get, range, write};
}

std::optional<module::AuditEvent> audit_deployment(const kv::Op& change) {
  const Bytes name = change.key.substr(1);
  if (change.kind != kv::Op::Kind::put) return module::AuditEvent{"wasm-remove", name};
  const Result<Deployment> deployment = decode_deployment(change.value);
  if (!deployment) return std::nullopt;
  std::vector<std::string> granted = deployment->terms.allow;
  for (const std::string& directory : deployment->launch.directories)
    granted.push_back("directory " + directory);
  return module::AuditEvent{"wasm-deploy", name,
                            fmt::format("module {} in pool {}, allowing [{}]", deployment->digest,
                                        deployment->pool, fmt::join(granted, ", "))};
}

constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::wasm,
     .read = module::kAnyTicket,
     .write = module::kOnlyAdmin,
     .audit = audit_deployment,
     .authored = true},
};

constexpr module::Metric kMetrics[] = {
    {"wasm_hosts", "WebAssembly pools that this node hosts."},
    {"wasm_instances", "WebAssembly instances on this node, with daemons and children."},
    {"wasm_compilations_total", "Modules that this node fetched and compiled."},
    {"wasm_cache_hits_total", "Those of them whose compiled code was on disk."},
    {"wasm_runs_total", "Jobs, calls and daemons' events that guests ran on this node."},
    {"wasm_failures_total", "Those of them that failed."},
    {"wasm_fuel_total", "Fuel that they used."},
};

constexpr module::Limit kLimits[] = {
    {"wasm_deployments", "WebAssembly deployments", "remove some", kDeploymentsMax, {}, module::Area::wasm},
};

module::Made make_module(const module::Wiring& wiring) {
  return Wasm::make(wiring.context, wiring.node.modules(), make_user_store(wiring.node.router()),
                    wiring.node.platform().loop());
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "wasm",
    .needs = "revocation event_logs mesh channels rpc blobs coord queues jobs daemon",
    .make = make_module,
    .areas = kAreas,
    .metrics = kMetrics,
    .limits = kLimits,
    .metrics_need = crypto::Permission::job};

}  // namespace aspen::wasm
