#include "core/modules/scope/scopes.h"

#include "core/base/buggify.h"
#include "core/kv/limits.h"
#include "core/modules/coord/limits.h"
#include "core/modules/fleet/groups.h"
#include "core/modules/scope/scope.h"

namespace aspen::scope {
namespace {

// Beyond so many jobs, each submission looks at two earlier ones and forgets them if they have ended.
constexpr size_t kUncheckedJobsMax = 64;
constexpr DurationNs kOldClusterTime = 10 * kSecond;
constexpr DurationNs kRenewalPause = 20 * kMillisecond;
constexpr const char* kLeaseEnded =
    "the scope's lease expired or could not be renewed in time, which ends what it started; open a new scope";

std::unexpected<Error> lease_ended() {
  return fail(code::FENCED, "{}", kLeaseEnded);
}

}  // namespace

rt::Task<Result<>> Scopes::start(rt::Cx& /*cx*/) {
  keeper_.start();
  co_return Result<>();
}

rt::Task<Result<>> Scopes::stop(rt::Cx& cx) {
  keeper_.stop();
  tasks_.cancel();
  const auto scopes = std::exchange(scopes_, {});
  for (const auto& [id, scope] : scopes) std::ignore = co_await abandon(cx, scope);
  co_return Result<>();
}

rt::Task<Result<uint64_t>> Scopes::open(rt::Cx& cx, ScopeOptions options) {
  if (options.lease == 0) options.lease = coord::kTtlDefault;
  if (options.lease < limits::kLeaseTtlMin || options.lease > limits::kLeaseTtlMax)
    co_return fail(Code::INVALID_ARGUMENT, "the scope's lease is {} ms; it must be 100 ms to 365 days",
                   options.lease / kMillisecond);
  co_return add(cx, options, nullptr);
}

rt::Task<Result<uint64_t>> Scopes::open_inner(rt::Cx& cx, uint64_t id, ScopeOptions options) {
  ASPEN_CO_TRY(const std::shared_ptr<Scope> outer, find_open(id));
  if (outer->depth == module::kScopeDepthMax)
    co_return fail(Code::LIMIT_EXCEEDED, "scopes nest at most {} deep", module::kScopeDepthMax);
  options.lease = outer->ttl;
  co_return add(cx, options, outer);
}

Result<uint64_t> Scopes::add(rt::Cx& cx, const ScopeOptions& options, const std::shared_ptr<Scope>& outer) {
  if (!options.name.empty()) ASPEN_CHECK(module::check_name("scope name", options.name));
  if (options.deadline < 0 || options.deadline > limits::kLeaseTtlMax)
    return fail(Code::INVALID_ARGUMENT, "the scope's deadline must be within 365 days from now");
  if (scopes_.size() >= kScopesMax)
    return fail(Code::LIMIT_EXCEEDED, "this node has {} scopes; close some", kScopesMax);
  // Before cluster version 7, only the lease ends the work of a dead owner.
  const DurationNs ttl_max = options.deadline != 0 ? std::max(options.deadline, coord::kTtlDefault) : kNever;
  const auto scope = std::make_shared<Scope>(*context_.store, std::min(options.lease, ttl_max));
  const std::string id = fmt::format("{:016x}", cx.env().random_u64());
  const std::string label =
      "the scope " + (options.name.empty() ? id.substr(0, 8) : fmt::format("{:?}", options.name));
  scope->own = {outer ? outer->own.path + '/' + id : id,
                std::string(jobs::board::cut_text(label, jobs::board::kCauseBytesMax / 2)) + " has ended"};
  if (options.deadline != 0) scope->deadline = cx.after(options.deadline);
  scope->overdue = fmt::format("the deadline of {} has passed", label);
  if (outer) {
    scope->outer = outer;
    scope->depth = outer->depth + 1;
    if (outer->deadline < scope->deadline && !ASPEN_MUTANT("scope-outlasts-outer")) {
      scope->deadline = outer->deadline;
      scope->overdue = outer->overdue;
    }
    std::erase_if(outer->inner, [](const auto& one) { return one->has_let_go; });
    if (!ASPEN_MUTANT("scope-outlasts-outer")) outer->inner.push_back(scope);
    outer->has_had_inner = true;
    watch(outer);
  }
  // Also for an inherited deadline, or the scope would wait for the slow handlers of its siblings.
  if (options.deadline != 0 || (scope->deadline != kNever && !ASPEN_MUTANT("scope-awaits-siblings")))
    watch(scope);
  scopes_[++last_id_] = scope;
  return last_id_;
}

Result<std::shared_ptr<Scopes::Scope>> Scopes::find_open(uint64_t id) const {
  const auto found = scopes_.find(id);
  if (found != scopes_.end() && found->second->deadline <= context_.executor.now())
    return fail(Code::DEADLINE_EXCEEDED, "{}", found->second->overdue);
  if (found != scopes_.end() && found->second->is_fenced) return lease_ended();
  if (found == scopes_.end() || found->second->closed)
    return fail(Code::INVALID_ARGUMENT, "the scope is closed; open a new one");
  const Scope& scope = *found->second;
  if (scope.has_lost_lease()) return lease_ended();
  if (scope.jobs.size() + scope.daemons.size() + scope.users >= kItemsMax)
    return fail(Code::LIMIT_EXCEEDED, "the scope has {} jobs and daemons; use several scopes", kItemsMax);
  return found->second;
}

// Follows the storing of new work. If the deadline or a lease around it ended first, the cluster may be
// ending the other work already, without waiting for the new work.
rt::Task<Result<>> Scopes::confirm(rt::Cx& cx, std::shared_ptr<Scope> scope) {
  for (std::shared_ptr<Scope> one = scope; one && !ASPEN_MUTANT("scope-confirms-late-work");) {
    if (scope->deadline <= cx.now())
      co_return std::unexpected(Error(Code::DEADLINE_EXCEEDED, Applied::MAYBE, scope->overdue));
    if (one->is_fenced || one->has_lost_lease())
      co_return std::unexpected(Error(code::FENCED, Applied::MAYBE, kLeaseEnded));
    if (one->lease_id == 0 || one->lease.holds(one->lease_id, cx.now())) {
      one = one->outer.lock();
    } else if (const Result<> slept = co_await cx.sleep(kRenewalPause); !slept) {
      co_return std::unexpected(Error(slept.error().code, Applied::MAYBE, slept.error().message));
    }
  }
  co_return Result<>();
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
  ASPEN_CO_TRY(const jobs::board::Request ownership, co_await ownership_of(cx, *scope));
  // Below cluster version 6, the job is cancelled in no order and without a cause.
  const jobs::board::Request plain = jobs::board::Own();
  for (bool is_old = cx.now() < old_until_, has_asked = false;; is_old = has_asked = true) {
    ASPEN_CO_TRY(std::unique_ptr<coord::Hold> owner, co_await client_.hold(cx, scope->ttl));
    options.owner = owner.get();
    options.scope = is_old ? &plain : &ownership;
    auto sent = jobs_.submit(kind, std::vector<Bytes>(1, payload), json, options);
    const Result<std::vector<jobs::Submitted>> submitted = co_await sent(cx);
    const Code refusal = submitted ? Code() : submitted.error().code;
    if (!is_old && (refusal == Code::UNSUPPORTED || refusal == Code::INVALID_ARGUMENT)) continue;
    ASPEN_CO_CHECK(submitted);
    if (has_asked) old_until_ = cx.after(kOldClusterTime);
    ASPEN_CO_TRY(jobs::board::JobRef job, jobs::board::JobRef::parse(submitted->at(0).id));
    const Result<> confirmed = co_await confirm(cx, scope);
    scope->jobs.emplace_back(std::move(job), std::move(owner));
    ASPEN_CO_CHECK(confirmed);
    co_return submitted->at(0);
  }
}

rt::Task<Result<DurationNs>> Scopes::time_left(rt::Cx& cx, const Scope& scope) const {
  // Also without a deadline: from that version on, a job's owners wait for its descendants.
  ASPEN_CO_TRY(const bool is_kept, co_await context_.store->has_version(cx, kv::kClusterVersionDescendants));
  co_return is_kept&& scope.deadline != kNever ? std::max<DurationNs>(scope.deadline - cx.now(), 1) : 0;
}

rt::Task<Result<jobs::board::Request>> Scopes::ownership_of(rt::Cx& cx, const Scope& scope) const {
  ASPEN_CO_TRY(const DurationNs left, co_await time_left(cx, scope));
  if (left == 0) co_return scope.own;
  const std::string cause(jobs::board::cut_text(scope.overdue, jobs::board::kCauseBytesMax));
  co_return jobs::board::OwnUntil{scope.own, left, cause};
}

rt::Task<Result<kv::LeaseId>> Scopes::lease_of(rt::Cx& cx, std::shared_ptr<Scope> scope) {
  if (!scope->renewer) {
    scope->renewer =
        context_.background.spawn("scope lease", [scope](rt::Cx& task) { return scope->lease.keep(task); });
  }
  if (scope->lease_id == 0) {
    ASPEN_CO_TRY(const kv::LeaseId granted, co_await scope->lease.get(cx));
    if (scope->lease_id == 0) scope->lease_id = granted;
  }
  co_return scope->lease_id;
}

rt::Task<Result<>> Scopes::spawn_with(rt::Cx& cx, uint64_t id, std::string kind, std::string name,
                                      daemon::SpawnOptions options) {
  ASPEN_CO_TRY(const std::shared_ptr<Scope> scope, find_open(id));
  const Use use(*scope);
  ASPEN_CO_CHECK(daemon::check_daemon(context_.identity.membership, name));
  ASPEN_CO_TRY(const kv::LeaseId lease, co_await lease_of(cx, scope));
  const daemon::Scoped owned{name, scope->tag()};
  ASPEN_CO_TRY(const DurationNs left, co_await time_left(cx, *scope));
  daemon::Edit mark;
  owned.claim(mark, lease, left);
  const Result<uint64_t> marked = co_await mark.commit(cx, *context_.store);
  if (!marked && marked.error().code == Code::NOT_FOUND) co_return lease_ended();
  ASPEN_CO_CHECK(marked);
  scope->daemons.insert(owned);
  std::vector<std::string>& tags = options.policy.placement.tags;
  tags.insert(tags.begin(), owned.tag);
  ASPEN_CO_CHECK(co_await daemons_.spawn_with(cx, std::move(kind), std::move(name), std::move(options)));
  co_return co_await confirm(cx, scope);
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

rt::Task<Result<daemon::GroupInfo>> Scopes::create(rt::Cx& cx, uint64_t id, daemon::Group group,
                                                   std::string parent, uint64_t parent_life) {
  ASPEN_CO_TRY(const std::shared_ptr<Scope> scope, find_open(id));
  const Use use(*scope);
  ASPEN_CO_CHECK(daemon::check_daemon(context_.identity.membership, group.name));
  ASPEN_CO_TRY(const kv::LeaseId lease, co_await lease_of(cx, scope));
  const daemon::Scoped owned{group.name, scope->tag(), true};
  ASPEN_CO_TRY(const DurationNs left, co_await time_left(cx, *scope));
  scope->daemons.insert(owned);
  group.on_creation = [&owned, lease, left](daemon::Edit& edit) { owned.claim(edit, lease, left); };
  Result<daemon::GroupInfo> made =
      co_await fleet_.create(cx, std::move(group), std::move(parent), parent_life);
  if (!made && scope->has_lost_lease()) co_return lease_ended();
  if (made) ASPEN_CO_CHECK(co_await confirm(cx, scope));
  co_return made;
}

rt::Task<Result<daemon::GroupInfo>> Scopes::supervise(rt::Cx& cx, uint64_t id, std::string name,
                                                      std::vector<std::string> children,
                                                      std::vector<std::string> kinds,
                                                      daemon::SupervisorOptions options) {
  ASPEN_CO_TRY(daemon::GroupSpec spec, daemon::supervisor_spec(children, kinds, options));
  co_return co_await create(cx, id, {std::move(name), std::move(spec)});
}

rt::Task<Result<daemon::GroupInfo>> Scopes::replica_group(rt::Cx& cx, uint64_t id, std::string kind,
                                                          std::string name, uint32_t size,
                                                          daemon::GroupOptions options) {
  ASPEN_CO_TRY(daemon::Group group,
               daemon::sized_group(daemon::GroupKind::replica, kind, name, size, options));
  co_return co_await create(cx, id, std::move(group));
}

rt::Task<Result<daemon::GroupInfo>> Scopes::standby_group(rt::Cx& cx, uint64_t id, std::string kind,
                                                          std::string name, uint32_t size,
                                                          daemon::GroupOptions options) {
  ASPEN_CO_TRY(daemon::Group group,
               daemon::sized_group(daemon::GroupKind::standby, kind, name, size, options));
  co_return co_await create(cx, id, std::move(group));
}

rt::Task<Result<daemon::GroupInfo>> Scopes::fork_group(rt::Cx& cx, uint64_t id, std::string parent,
                                                       std::string name, uint32_t size,
                                                       daemon::GroupOptions options) {
  ASPEN_CO_TRY(daemon::Group group, daemon::sized_group(daemon::GroupKind::fork, "", name, size, options));
  co_return co_await create(cx, id, std::move(group), std::move(parent), options.parent_life);
}

}  // namespace aspen::scope
