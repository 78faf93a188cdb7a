#include "core/lab/workloads/scope_load.h"

#include "core/modules/jobs/jobs.h"
#include "core/modules/scope/scopes.h"

namespace aspen::lab {
namespace {

constexpr const char* kScopedKind = "scoped";
constexpr DurationNs kScopeLease = 2 * kSecond;
constexpr DurationNs kScopeQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kScopeRecoveryTime = 60 * kSecond;

rt::Task<Result<>> host_scoped(rt::Cx& cx, Visit at) {
  if (at.dead()) co_return Result<>();
  auto& daemons = at.engine->modules().get<daemon::Daemons>();
  ASPEN_CO_TRY(const uint64_t registration, co_await daemons.register_kind(cx, kScopedKind));
  while (!at.dead()) {
    ASPEN_CO_TRY(const auto batch, co_await daemons.next_work(cx, registration));
    if (at.dead() || batch.empty()) break;
    for (const daemon::Work& work : batch) daemons.answer(registration, work.id, "");
  }
  co_return Result<>();
}

// Fails while something is left.
rt::Task<Result<>> check_nothing_scoped(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const auto daemons, co_await at.engine->modules().get<daemon::Daemons>().list(cx, ""));
  if (!daemons.empty()) co_return fail(Code::INTERNAL, "daemon {} is left", daemons[0].name);
  ASPEN_CO_TRY(const auto kinds, co_await at.engine->modules().get<jobs::Jobs>().kinds(cx, ""));
  if (!kinds.empty() && kinds[0].ready > 0)
    co_return fail(Code::INTERNAL, "{} jobs are left", kinds[0].ready);
  co_return Result<>();
}

}  // namespace

void ScopeLoad::start_hosts() {
  for (Machine* machine : cluster_.machines()) {
    const auto known = hosts_.find(machine->index());
    if ((known == hosts_.end() || known->second != machine->incarnation()) &&
        lab::visit(world_, cluster_, *machine, Random(0), kNever, "scope host", host_scoped))
      hosts_[machine->index()] = machine->incarnation();
  }
}

void ScopeLoad::visit(Random& random) {
  start_hosts();
  lab::visit(world_, cluster_, random, "scope owner", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    auto& scopes = at.engine->modules().get<scope::Scopes>();
    ASPEN_CO_TRY(const uint64_t scope, co_await scopes.open(cx, {kScopeLease}));
    const Result<> used = co_await use(cx, at, scope);
    if (!at.dead()) scopes.close(scope);
    co_return used;
  });
}

rt::Task<Result<>> ScopeLoad::use(rt::Cx& cx, Visit at, uint64_t scope) {
  module::ModuleSet& modules = at.engine->modules();
  auto& scopes = modules.get<scope::Scopes>();
  const std::string name = fmt::format("d{}", ++last_daemon_);
  ASPEN_CO_TRY(const jobs::Submitted job, co_await scopes.submit(cx, scope, kScopedKind, "", false, {}));
  if (at.dead()) co_return Result<>();
  ASPEN_CO_CHECK(co_await scopes.spawn_with(cx, scope, kScopedKind, name, {}));
  if (at.dead()) co_return Result<>();
  ASPEN_CO_CHECK(co_await cx.sleep(static_cast<DurationNs>(at.random.below(500)) * kMillisecond));
  if (at.dead() || at.random.chance(0.3)) co_return Result<>();
  ASPEN_CO_CHECK(co_await scopes.finish(cx, scope));
  if (at.dead()) co_return Result<>();
  ASPEN_CO_TRY(const jobs::Info info, co_await modules.get<jobs::Jobs>().info(cx, job.id));
  if (at.dead()) co_return Result<>();
  const bool exists = (co_await modules.get<daemon::Daemons>().info(cx, name, 0)).has_value();
  if (!at.dead() && (exists || info.state != "cancelled")) {
    world_.violate("a finished scope leaves nothing",
                   fmt::format("job {} is {}, and daemon {} {}", job.id, info.state, name,
                               exists ? "exists" : "is gone"));
  }
  co_return Result<>();
}

void ScopeLoad::finish() {
  start_hosts();
  world_.run_for(kScopeQuietTime);
  const auto audit = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    Result<> clean = co_await check_nothing_scoped(cx, at);
    for (const TimeNs end = cx.after(kScopeRecoveryTime / 2); !clean && !at.dead() && cx.now() < end;) {
      ASPEN_CO_CHECK(co_await cx.sleep(kSecond / 2));
      clean = co_await check_nothing_scoped(cx, at);
    }
    if (!at.dead()) audited_ = clean;
    co_return clean;
  };
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kScopeRecoveryTime, "scope audit", audit);
  for (const TimeNs end = world_.now() + kScopeRecoveryTime;
       !audited_ && !world_.violation() && world_.now() < end;)
    world_.run_for(100 * kMillisecond);
  if (!audited_ || !*audited_)
    world_.violate("nothing outlives its owner",
                   audited_ ? audited_->error().to_string() : "the audit did not end");
}

}  // namespace aspen::lab
