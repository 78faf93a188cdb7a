#include "core/modules/scope/scopes.h"

#include <deque>

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/kv/limits.h"
#include "core/module/lease.h"
#include "core/modules/coord/limits.h"
#include "core/modules/daemon/placement/edit.h"
#include "core/modules/fleet/scoped.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/owned.h"
#include "core/rt/idle_time.h"

namespace aspen::scope {
namespace {

// Beyond so many jobs, each submission looks at two earlier ones and forgets them if they have ended.
constexpr size_t kUncheckedJobsMax = 64;
constexpr size_t kDaemonsEndedAtOnce = 64;

std::unexpected<Error> lease_ended() {
  return fail(code::FENCED,
              "the scope's lease expired or could not be renewed in time, which ends what it started; "
              "open a new scope");
}

}  // namespace

struct Scopes::Scope {
  Scope(module::SystemStore& store, DurationNs lease_ttl, std::string own_tag)
      : ttl(lease_ttl),
        tag(std::move(own_tag)),
        lease(store, {lease_ttl, rt::renewal_period(lease_ttl / 4)}) {}

  rt::Task<Result<>> wait_idle(rt::Cx& cx) {
    while (users > 0) ASPEN_CO_CHECK(co_await idle.wait(cx));
    co_return Result<>();
  }

  const DurationNs ttl;
  const std::string tag;
  module::Lease lease;  // of its daemons, from the first one on
  std::optional<rt::Join<>> renewer;
  kv::LeaseId lease_id = 0;
  std::deque<jobs::OwnedJob> jobs;
  std::set<std::string> daemons;
  size_t users = 0;  // operations in progress
  bool closed = false;
  rt::Notify idle;
};

class Scopes::Use {
 public:
  explicit Use(Scope& scope) : scope_(scope) { ++scope_.users; }
  ~Use() {
    if (--scope_.users == 0) scope_.idle.notify_all();
  }
  Use(const Use&) = delete;
  Use& operator=(const Use&) = delete;

 private:
  Scope& scope_;
};

rt::Task<Result<>> Scopes::stop(rt::Cx& cx) {
  tasks_.cancel();
  const auto scopes = std::exchange(scopes_, {});
  for (const auto& [id, scope] : scopes) std::ignore = co_await let_go(cx, *scope);
  co_return Result<>();
}

rt::Task<Result<uint64_t>> Scopes::open(rt::Cx& cx, DurationNs lease) {
  if (lease == 0) lease = coord::kTtlDefault;
  if (lease < limits::kLeaseTtlMin || lease > limits::kLeaseTtlMax)
    co_return fail(Code::INVALID_ARGUMENT, "the scope's lease is {} ms; it must be 100 ms to 365 days",
                   lease / kMillisecond);
  if (scopes_.size() >= kScopesMax)
    co_return fail(Code::LIMIT_EXCEEDED, "this node has {} scopes; close some", kScopesMax);
  std::string tag = fmt::format("{}{:016x}", daemon::kScopeTag, cx.env().random_u64());
  scopes_[++last_id_] = std::make_shared<Scope>(*context_.store, lease, std::move(tag));
  co_return last_id_;
}

Result<std::shared_ptr<Scopes::Scope>> Scopes::find_open(uint64_t id) const {
  const auto found = scopes_.find(id);
  if (found == scopes_.end() || found->second->closed)
    return fail(Code::INVALID_ARGUMENT, "the scope is closed; open a new one");
  const Scope& scope = *found->second;
  if ((!scope.jobs.empty() && scope.jobs.back().lost()) ||
      (scope.lease_id != 0 && scope.lease.id() != scope.lease_id))
    return lease_ended();
  if (scope.jobs.size() + scope.daemons.size() + scope.users >= kItemsMax)
    return fail(Code::LIMIT_EXCEEDED, "the scope has {} jobs and daemons; use several scopes", kItemsMax);
  return found->second;
}

rt::Task<Result<>> Scopes::forget_ended(rt::Cx& cx, Scope& scope) const {
  const size_t unchecked_max = lab_limit("scope-unchecked-jobs", kUncheckedJobsMax, 0);
  for (int i = 0; i < 2 && scope.jobs.size() > unchecked_max; ++i) {
    jobs::OwnedJob job = std::move(scope.jobs.front());
    scope.jobs.pop_front();
    const Result<bool> ended = co_await job.has_ended(cx, *context_.store);
    if (!ended.value_or(false)) scope.jobs.push_back(std::move(job));
    ASPEN_CO_CHECK(ended);
  }
  co_return Result<>();
}

rt::Task<Result<jobs::Submitted>> Scopes::submit(rt::Cx& cx, uint64_t id, std::string kind, Bytes payload,
                                                 bool json, jobs::SubmitOptions options) {
  if (!options.dedup_id.empty())
    co_return fail(Code::INVALID_ARGUMENT,
                   "a job in a scope takes no deduplication id, because that could name another owner's job");
  // Before the limit is checked, so that a full scope recovers.
  if (const auto found = scopes_.find(id); found != scopes_.end() && !found->second->closed) {
    const std::shared_ptr<Scope> kept = found->second;
    const Use use(*kept);
    ASPEN_CO_CHECK(co_await forget_ended(cx, *kept));
  }
  ASPEN_CO_TRY(const std::shared_ptr<Scope> scope, find_open(id));
  const Use use(*scope);
  ASPEN_CO_CHECK(client_.check(coord::Kind::job_board, jobs::board::object_name(kind)));
  ASPEN_CO_TRY(std::unique_ptr<coord::Hold> owner, co_await client_.hold(cx, scope->ttl));
  options.owner = owner.get();
  std::vector<Bytes> payloads;
  payloads.push_back(std::move(payload));
  auto sent = jobs_.submit(kind, std::move(payloads), json, options);
  ASPEN_CO_TRY(const std::vector<jobs::Submitted> submitted, co_await sent(cx));
  ASPEN_CO_TRY(jobs::board::JobRef job, jobs::board::JobRef::parse(submitted.at(0).id));
  scope->jobs.emplace_back(std::move(job), std::move(owner));
  co_return submitted.at(0);
}

rt::Task<Result<>> Scopes::spawn_with(rt::Cx& cx, uint64_t id, std::string kind, std::string name,
                                      daemon::SpawnOptions options) {
  ASPEN_CO_TRY(const std::shared_ptr<Scope> scope, find_open(id));
  const Use use(*scope);
  ASPEN_CO_CHECK(daemon::check_daemon(context_.identity.membership, name));
  if (!scope->renewer) {
    scope->renewer =
        context_.background.spawn("scope lease", [scope](rt::Cx& task) { return scope->lease.keep(task); });
  }
  if (scope->lease_id == 0) {
    ASPEN_CO_TRY(const kv::LeaseId granted, co_await scope->lease.get(cx));
    if (scope->lease_id == 0) scope->lease_id = granted;
  }
  daemon::Edit mark;
  mark.put(daemon::scope_mark_key(name, scope->tag), {}, scope->lease_id);
  const Result<uint64_t> marked = co_await mark.commit(cx, *context_.store);
  if (!marked && marked.error().code == Code::NOT_FOUND) co_return lease_ended();
  ASPEN_CO_CHECK(marked);
  scope->daemons.insert(name);
  std::vector<std::string>& tags = options.policy.placement.tags;
  tags.insert(tags.begin(), scope->tag);
  ASPEN_CO_CHECK(co_await daemons_.spawn_with(cx, std::move(kind), std::move(name), std::move(options)));
  co_return Result<>();
}

rt::Task<Result<>> Scopes::spawn_flat(rt::Cx& cx, uint64_t id, std::string kind, std::string name,
                                      std::optional<NodeId> on, bool is_volatile, uint32_t mailbox,
                                      bool reject_when_full, bool restart_on_error, uint32_t attempts_max,
                                      DurationNs checkpoint_interval, std::vector<Bytes> snapshot,
                                      std::string parent, std::vector<std::string> tags, std::string spread,
                                      std::string where, bool wait) {
  return spawn_with(
      cx, id, std::move(kind), std::move(name),
      {on,
       {is_volatile, mailbox, reject_when_full, restart_on_error, attempts_max, checkpoint_interval},
       {.placement = {std::move(tags), std::move(spread), std::move(where)}},
       std::move(snapshot),
       std::move(parent),
       wait});
}

rt::Task<Result<>> Scopes::end_daemons(rt::Cx& cx, Scope& scope) {
  std::set<std::string> waiting = scope.daemons;
  Result<> outcome;
  const auto work = [&](rt::Cx& task) -> rt::Task<Result<>> {
    while (!waiting.empty() && outcome) {
      const std::string name = waiting.extract(waiting.begin()).value();
      const Result<> ended = co_await daemon::end_scoped(task, daemons_.services(), name, scope.tag);
      if (ended) scope.daemons.erase(name);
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

// Jobs first, because their compensations may need the daemons.
rt::Task<Result<>> Scopes::finish(rt::Cx& cx, uint64_t id) {
  if (!scopes_.contains(id)) co_return Result<>();
  const std::shared_ptr<Scope> scope = scopes_.at(id);
  scope->closed = true;
  ASPEN_CO_CHECK(co_await scope->wait_idle(cx));
  const Use use(*scope);
  for (jobs::OwnedJob& job : scope->jobs) ASPEN_CO_CHECK(co_await job.cancel(cx, *context_.store));
  for (; !scope->jobs.empty(); scope->jobs.pop_front()) {
    const Result<> ended = co_await scope->jobs.front().wait(cx, *context_.store);
    if (ended) continue;
    co_return std::unexpected(Error(
        ended.error().code, Applied::MAYBE,
        fmt::format("{}, waiting for the cancelled job {} to end: its handler has to return, and a workflow "
                    "needs a worker for its compensations",
                    ended.error().message, scope->jobs.front().id())));
  }
  ASPEN_CO_CHECK(co_await end_daemons(cx, *scope));
  ASPEN_TEST_ASSERT(scope->jobs.empty() && scope->daemons.empty());
  std::ignore = co_await let_go(cx, *scope);
  co_return Result<>();
}

void Scopes::close(uint64_t id) {
  const auto entry = scopes_.extract(id);
  if (!entry) return;
  entry.mapped()->closed = true;
  tasks_.spawn("scope close", [scope = entry.mapped()](rt::Cx& cx) -> rt::Task<Result<>> {
    std::ignore = co_await scope->wait_idle(cx);  // when the node closes, all operations have ended
    co_return co_await let_go(cx, *scope);
  });
}

// The cluster does the rest, as after a crash.
rt::Task<Result<>> Scopes::let_go(rt::Cx& cx, Scope& scope) {
  scope.jobs.clear();
  if (!scope.renewer) co_return Result<>();
  std::exchange(scope.renewer, std::nullopt)->cancel({rt::CancelKind::user, "the scope is closed"});
  co_return co_await scope.lease.revoke(cx);
}

}  // namespace aspen::scope
