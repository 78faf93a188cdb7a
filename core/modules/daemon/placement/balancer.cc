#include "core/modules/daemon/placement/balancer.h"

#include "core/base/crc32c.h"
#include "core/base/defaults_gen.h"
#include "core/module/progress.h"
#include "core/modules/daemon/control.h"
#include "core/modules/daemon/placement/drainer.h"
#include "core/modules/daemon/placement/placer.h"

namespace aspen::daemon {
namespace {

// So that each host gets some of every kind and of every team.
void mix_names(std::vector<std::string>& names) {
  std::ranges::sort(names, {}, [](const std::string& name) { return crc32c(name); });
}

rt::Task<Result<std::optional<NodeId>>> find_better_host(rt::Cx& cx, Services& services, std::string name) {
  Storage storage = services.storage(name);
  ASPEN_CO_TRY(const Stored stored, co_await storage.read(cx));
  const Record& record = stored.record;
  if (!stored.hosted() || record.phase != Phase::running || record.notes.trouble != Trouble::none ||
      !record.policy.standbys.empty())
    co_return std::nullopt;
  ASPEN_CO_TRY(const bool is_pinned, co_await storage.is_pinned(cx, record.host));
  if (is_pinned && !ASPEN_MUTANT("daemon-balance-moves-pinned")) co_return std::nullopt;
  co_return co_await services.placer->better_host(cx, std::move(name), record);
}

// True if it has moved.
rt::Task<Result<bool>> place_again(rt::Cx& cx, Services& services, std::string name) {
  const auto find = [&](rt::Cx& task) { return find_better_host(task, services, name); };
  ASPEN_CO_TRY(const std::optional<NodeId> host, co_await module::run_step(cx, find));
  if (host) ASPEN_CO_CHECK(co_await Control(services, name).migrate(cx, host));
  co_return host.has_value();
}

rt::Task<Result<std::vector<std::string>>> names_to_balance(rt::Cx& cx, Services& services,
                                                            std::string kind) {
  const crypto::Membership& ticket = services.node.identity.membership;
  ASPEN_CO_CHECK(ticket.require_some(crypto::Permission::daemon));
  ASPEN_CO_TRY(const Rules rules, co_await read_rules(cx, *services.node.store));
  if (rules.freeze) co_return fail(Code::UNAVAILABLE, "placement is frozen; thaw it first");
  ASPEN_CO_CHECK(co_await services.mesh.sync(cx));
  if (!kind.empty() && services.placer->providers({.kind = kind}).empty())
    co_return fail(Code::NOT_FOUND, "no running node has registered the daemon kind {:?}", kind);
  std::vector<std::string> names;
  for (std::string after;;) {
    ASPEN_CO_TRY(
        const Listing page,
        co_await list_stored(cx, *services.node.store, ticket.prefixes(crypto::Permission::daemon), after));
    if (page.empty()) break;
    for (const auto& [name, stored] : page) {
      if (stored.hosted() && (kind.empty() || stored.record.kind == kind)) names.push_back(name);
    }
    after = page.rbegin()->first;
  }
  mix_names(names);
  co_return names;
}

}  // namespace

rt::Task<Result<Rebalanced>> rebalance(rt::Cx& cx, Services& services, std::string kind) {
  if (!kind.empty()) ASPEN_CO_CHECK(module::check_name("daemon kind", kind));
  const auto list = [&](rt::Cx& task) { return names_to_balance(task, services, kind); };
  ASPEN_CO_TRY(const std::vector<std::string> names, co_await module::run_step(cx, list));
  Rebalanced result{.daemons = names.size()};
  size_t next = 0;
  std::vector<Error> failures;
  const auto work = [&](rt::Cx& task) -> rt::Task<Result<>> {
    while (next < names.size() && failures.size() < kRebalanceFailuresMax) {
      const Result<bool> moved = co_await place_again(task, services, names[next++]);
      ASPEN_CO_CHECK(task.checkpoint());
      result.moved += moved.value_or(false) ? 1 : 0;
      if (!moved) failures.push_back(moved.error());
    }
    co_return Result<>();
  };
  rt::Region workers(cx);
  for (size_t i = 0; i < kMovesMax; ++i) workers.spawn("daemon rebalance", module::Ordered<>(work));
  co_await workers.close();
  ASPEN_CO_CHECK(cx.checkpoint());
  if (failures.empty()) co_return result;
  co_return std::unexpected(Error(failures[0].code, Applied::MAYBE,
                                  fmt::format("{} daemons have moved, and {} could not; the first: {}",
                                              result.moved, failures.size(), failures[0].message)));
}

void Balancer::on_change() {
  if (std::string_view(services_.node.defaults.value(defaults::kDaemonBalance)) != "automatic") return;
  due_ = services_.node.executor.now() + kBalanceQuietTime;
  if (!std::exchange(running_, true))
    services_.tasks.spawn("daemon balance", [this](rt::Cx& cx) { return run(cx); });
}

bool Balancer::has_surplus(const Instance& instance) const {
  if (instance.following() || services_.drainer->must_leave(instance)) return false;
  const Loads& loads = services_.placer->loads();
  return std::ranges::any_of(
      services_.placer->providers({.kind = instance.kind()}),
      [&](const mesh::Peer* peer) { return loads.load(peer->id()) + 1 < loads.load(services_.id()); });
}

rt::Task<Result<>> Balancer::run(rt::Cx& cx) {
  for (rt::Backoff backoff(kBalanceQuietTime, kAvoidTimeMax); due_ != kNever;) {
    while (cx.now() < due_) ASPEN_CO_CHECK(co_await cx.sleep(std::min(due_ - cx.now(), kBalanceQuietTime)));
    due_ = kNever;
    std::vector<std::string> names;
    for (const auto& [name, instance] : host_.instances()) names.push_back(name);
    mix_names(names);
    bool failed = false;
    for (size_t i = 0; i < names.size() && due_ == kNever; ++i) {
      if (!host_.find(names[i]) || !has_surplus(*host_.find(names[i]))) continue;
      const Result<bool> moved = co_await place_again(cx, services_, names[i]);
      failed |= !moved;
      if (moved.value_or(true)) ASPEN_CO_CHECK(co_await cx.sleep(kBalancePause));
    }
    if (failed) due_ = std::min(due_, cx.after(backoff.next()));
  }
  running_ = false;
  co_return Result<>();
}

}  // namespace aspen::daemon
