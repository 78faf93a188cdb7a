// How scopes end: by finish(), by close(), at their deadline, or with a scope around them.
#include "core/base/assert.h"
#include "core/modules/scope/scope.h"

namespace aspen::scope {
namespace {

constexpr size_t kDaemonsEndedAtOnce = 64;

}  // namespace

// Each scope has leases of its own, and an inner one must not outlast the loss of an outer one's.
void Scopes::watch(const std::shared_ptr<Scope>& scope) {
  if (scope->watcher) return;
  scope->watcher = context_.background.spawn("scope watch", [this, scope](rt::Cx& cx) -> rt::Task<Result<>> {
    while (cx.now() < scope->deadline && !scope->has_lost_lease()) {
      ASPEN_CO_CHECK(
          co_await cx.sleep(std::min(scope->deadline - cx.now(), rt::renewal_period(scope->ttl / 4))));
    }
    for (std::vector left{scope.get()}; cx.now() < scope->deadline && !left.empty();) {
      Scope& one = *left.back();
      left.pop_back();
      one.is_fenced = true;
      for (const auto& inner : one.inner) left.push_back(inner.get());
    }
    scope->shut();
    if (ASPEN_MUTANT("scope-ignores-deadline") || tasks_.cancelled()) co_return Result<>();
    tasks_.spawn("scope end", [this, scope](rt::Cx& task) -> rt::Task<Result<>> {
      // A handler that does not return must not keep the rest alive.
      if (co_await module::within(task, module::kInnerTime,
                                  [&](rt::Cx& ending) { return end(ending, scope); }))
        co_return Result<>();
      co_return co_await abandon(task, scope);
    });
    co_return Result<>();
  });
}

rt::Task<Result<>> Scopes::finish(rt::Cx& cx, uint64_t id) {
  if (!scopes_.contains(id)) co_return Result<>();
  co_return co_await end(cx, scopes_.at(id));
}

// Jobs come before daemons, because their compensations may need those.
rt::Task<Result<>> Scopes::end(rt::Cx& cx, std::shared_ptr<Scope> scope) {
  scope->shut();
  ASPEN_CO_CHECK(co_await scope->wait_idle(cx));
  const Use use(*scope);
  for (; !scope->inner.empty(); scope->inner.pop_back())
    ASPEN_CO_CHECK(co_await end(cx, scope->inner.back()));
  // An inner scope that was closed is ended by the cluster.
  if (scope->has_had_inner)
    ASPEN_CO_CHECK(co_await daemon::await_work(cx, *context_.store, module::work_below(scope->own.path)));
  ASPEN_CO_CHECK(co_await end_jobs(cx, *scope));
  co_await daemon::end_supervised_jobs(cx, daemons_.services(),
                                       {scope->daemons.begin(), scope->daemons.end()});
  ASPEN_CO_CHECK(co_await end_daemons(cx, *scope));
  ASPEN_TEST_ASSERT(scope->jobs.empty() && scope->daemons.empty());
  std::ignore = co_await let_go(cx, *scope);
  co_return Result<>();
}

rt::Task<Result<>> Scopes::end_jobs(rt::Cx& cx, Scope& scope) {
  for (jobs::OwnedJob& job : scope.jobs) {
    if (scope.deadline <= cx.now()) std::ignore = co_await jobs_.stop_job(cx, job.id(), scope.overdue);
    ASPEN_CO_CHECK(co_await job.cancel(cx, *context_.store));
  }
  for (; !scope.jobs.empty(); scope.jobs.pop_front()) {
    const Result<> ended = co_await scope.jobs.front().wait(cx, *context_.store);
    if (ended) continue;
    co_return std::unexpected(
        Error(ended.error().code, Applied::MAYBE,
              fmt::format("{}, waiting for the cancelled job {} to end: its handler has to return, its "
                          "children have to end, and a workflow needs a worker for its compensations",
                          ended.error().message, scope.jobs.front().id())));
  }
  co_return Result<>();
}

rt::Task<Result<>> Scopes::end_daemons(rt::Cx& cx, Scope& scope) {
  std::set<daemon::Scoped> waiting = scope.daemons;
  Result<> outcome;
  const auto work = [&](rt::Cx& task) -> rt::Task<Result<>> {
    while (!waiting.empty() && outcome) {
      const daemon::Scoped owned = waiting.extract(waiting.begin()).value();
      const Result<> ended = co_await daemon::end_scoped(task, daemons_.services(), owned);
      if (ended) scope.daemons.erase(owned);
      if (!ended) outcome = ended;
    }
    co_return Result<>();
  };
  rt::Region region(cx);
  for (size_t left = std::min(waiting.size(), kDaemonsEndedAtOnce); left > 0; --left)
    region.spawn("scope daemons", [&work](rt::Cx& task) { return work(task); });
  co_await region.close();
  if (outcome && !scope.daemons.empty()) ASPEN_CO_CHECK(cx.checkpoint());
  co_return outcome;
}

void Scopes::close(uint64_t id) {
  const auto entry = scopes_.extract(id);
  if (!entry) return;
  entry.mapped()->shut();
  tasks_.spawn("scope close", [scope = entry.mapped()](rt::Cx& cx) { return abandon(cx, scope); });
}

// Only a closing node cancels this. It has cancelled end() too, which still uses the scope until it returns.
rt::Task<Result<>> Scopes::abandon(rt::Cx& cx, std::shared_ptr<Scope> scope) {
  if (!co_await scope->wait_idle(cx)) {
    const rt::Cx::Mask mask(cx);
    std::ignore = co_await scope->wait_idle(cx);
  }
  co_return co_await let_go(cx, *scope);
}

// The cluster does the rest, as after a crash.
rt::Task<Result<>> Scopes::let_go(rt::Cx& cx, Scope& scope) {
  scope.has_let_go = true;
  if (scope.watcher) scope.watcher->cancel({rt::CancelKind::user, "the scope is closed"});
  for (const std::shared_ptr<Scope>& inner : std::exchange(scope.inner, {}))
    std::ignore = co_await abandon(cx, inner);
  scope.jobs.clear();
  scope.daemons.clear();
  if (!scope.renewer) co_return Result<>();
  std::exchange(scope.renewer, std::nullopt)->cancel({rt::CancelKind::user, "the scope is closed"});
  co_return co_await scope.lease.revoke(cx);
}

}  // namespace aspen::scope
