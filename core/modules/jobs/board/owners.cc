#include "core/modules/jobs/board/owners.h"

#include "core/base/mutant.h"
#include "core/module/steps/limits.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

constexpr DurationNs kLookPauseMin = 20 * kMillisecond;
constexpr DurationNs kLookPauseMax = 2 * kSecond;

Bytes name_of(ClaimId claim) {
  return sortable(claim.lease) + sortable(claim.number);
}

Bytes timer_of(WallNs time, ClaimId claim) {
  return timed(time, 0) + kScopeTimerMark + name_of(claim);
}

}  // namespace

Result<Outcome> Owners::own(ClaimId id, const OwnInScope* scope) {
  ASPEN_TRY(const auto claim, object_.find(id));
  if (claim) return fail(Code::ALREADY_EXISTS, "this claim on job kind {} exists already", tables_.kind);
  // The others are for workers.
  if (object_.claims() >= kClaimsMax / 2)
    return fail(Code::LIMIT_EXCEEDED, "job kind {} has {} workers and jobs in scopes; close some scopes",
                tables_.kind, object_.claims());
  const JobRef next{tables_.kind, tables_.last_id() + 1};
  ASPEN_CHECK(object_.grant(
      id, scope != nullptr ? codec::encode(ScopedJob{next.id, *scope, id}) : codec::encode(next)));
  if (scope != nullptr && tables_.knows_descendants()) {
    ASPEN_CHECK(object_.sibling({}).put(module::jobs_in(scope->path).start + name_of(id), {}));
  } else if (scope != nullptr && module::is_inner_scope(scope->path)) {
    ASPEN_CHECK(object_.sibling({}).put(module::scope_work_key(scope->path, name_of(id)), {}));
  }
  return Outcome{.first_id = next.id};
}

Result<Outcome> Owners::own(ClaimId id, const OwnUntil& request) {
  ASPEN_TRY(Outcome outcome, own(id, &request.scope));
  if (ASPEN_MUTANT("scope-deadline-needs-owner")) return outcome;
  const WallNs deadline = object_.now() + request.time_left;
  ASPEN_CHECK(object_.grant(id, codec::encode(ScopedJob{outcome.first_id, request.scope, id, 0, deadline})));
  const ScopedJob overdue{outcome.first_id, {request.scope.path, request.overdue}, id, deadline};
  ASPEN_CHECK(tables_.push(state_.timers, Table::timer, timer_of(deadline, id), codec::encode(overdue)));
  return outcome;
}

Result<bool> Owners::disown(const Claim& claim) {
  if (Result<ScopedJob> scoped = codec::decode<ScopedJob>(claim.data, "claim")) {
    if (scoped->deadline) {
      const Bytes timer = timer_of(*scoped->deadline, scoped->claim);
      ASPEN_TRY(const std::optional<Bytes> pending, object_.get(tables_.key(Table::timer, timer)));
      if (!pending || *scoped->deadline <= object_.now()) return true;  // that timer ends the job
      ASPEN_CHECK(tables_.remove(state_.timers, Table::timer, timer));
    }
    scoped->released = object_.now();
    ASPEN_CHECK(wind_down(*scoped));
    return true;
  }
  const Result<JobRef> job = codec::decode<JobRef>(claim.data, "claim");
  if (job && !ASPEN_MUTANT("scope-job-outlives-owner")) ASPEN_CHECK(board_.lifecycle.run(Cancel{job->id}));
  return job.has_value();
}

// It looks again by a timer, until the inner work has ended and then the job itself.
Result<> Owners::wind_down(const ScopedJob& scoped) {
  const std::string& path = scoped.scope.path;
  const DurationNs waited = object_.now() - scoped.released;
  ASPEN_TRY(const std::optional<JobRow> job, tables_.find(scoped.id));
  const module::Span below = module::work_below(path);
  ASPEN_TRY(const auto inner, object_.scan(below.start, below.end, 1));
  bool waits = job && !job->ended() && !inner.empty() && waited < module::kInnerTime &&
               !ASPEN_MUTANT("scope-job-ends-before-inner");
  if (!waits && !ASPEN_MUTANT("scope-job-outlives-owner")) {
    ASPEN_TRY(const Outcome stopped, run(Stop{scoped.id, scoped.scope.cause}));
    const bool is_awaited = module::is_inner_scope(path) || tables_.knows_descendants();
    waits = stopped.changed && is_awaited && waited < 2 * module::kInnerTime;
  }
  if (!waits) return forget_scoped(scoped);
  const WallNs next = object_.now() + std::clamp(waited / 4, kLookPauseMin, kLookPauseMax);
  return tables_.push(state_.timers, Table::timer, timer_of(next, scoped.claim), codec::encode(scoped));
}

Result<> Owners::forget_scoped(const ScopedJob& scoped) {
  if (tables_.knows_descendants())
    ASPEN_CHECK(object_.sibling({}).erase(module::jobs_in(scoped.scope.path).start + name_of(scoped.claim)));
  if (!module::is_inner_scope(scoped.scope.path)) return {};
  return object_.sibling({}).erase(module::scope_work_key(scoped.scope.path, name_of(scoped.claim)));
}

Result<> Owners::fire_owners_timer(const kv::KeyRecord& timer, bool erasing) {
  ASPEN_CHECK(tables_.remove(state_.timers, Table::timer, timer.key));
  ASPEN_TRY(OwnersTimer due, codec::decode<OwnersTimer>(timer.record.value, "timer of a scope"));
  if (auto* releases = std::get_if<Releases>(&due)) return board_.holds.release(std::move(*releases));
  auto& scoped = std::get<ScopedJob>(due);
  if (erasing) return forget_scoped(scoped);
  // Only the pauses count as waiting, so a leap of the cluster's time cuts no wait short.
  if (tables_.knows_descendants() && !ASPEN_MUTANT("scope-leap-ends-wait"))
    scoped.released += object_.now() - static_cast<WallNs>(from_sortable(timer.key));
  return wind_down(scoped);
}

// A cancelled job has no result, so that field keeps the token of the attempt that it had.
Result<Outcome> Owners::run(const Stop& stop) {
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(stop.id));
  if (job && !job->ended() && !job->cancelling && !job->compensating) {
    job->error = fmt::format("{}, because {}", kCancelledCause, stop.cause);
    job->result = {job->token != 0 ? sortable(job->token) : Bytes()};
    ASPEN_CHECK(board_.lifecycle.cancel(*job));
  }
  if (job && !job->ended()) return Outcome{.changed = true};
  ASPEN_TRY(const std::optional<Bytes> held, object_.get(holds_key({tables_.kind, stop.id})));
  bool runs = held.has_value();
  if (!tables_.knows_descendants() && job && job->status == Status::cancelled &&
      job->result.data.size() == sizeof(uint64_t)) {
    ASPEN_TRY(const WorkerRow* worker, board_.workers.find_worker(job->worker));
    runs = worker != nullptr && worker->revoked.contains(from_sortable(job->result.data));
  }
  return Outcome{.first_id = stop.id, .changed = runs};
}

}  // namespace aspen::coord::board
