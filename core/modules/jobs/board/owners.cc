// Jobs that end with a claim, and so with its lease. See Own in protocol.h.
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

}  // namespace

Result<Outcome> Board::own(ClaimId id, const OwnInScope* scope) {
  ASPEN_TRY(const auto claim, object_.find(id));
  if (claim) return fail(Code::ALREADY_EXISTS, "this claim on job kind {} exists already", kind_);
  // The others are for workers.
  if (object_.claims() >= kClaimsMax / 2)
    return fail(Code::LIMIT_EXCEEDED, "job kind {} has {} workers and jobs in scopes; close some scopes",
                kind_, object_.claims());
  const JobRef next{kind_, last_id() + 1};
  ASPEN_CHECK(object_.grant(
      id, scope != nullptr ? codec::encode(ScopedJob{next.id, *scope, id}) : codec::encode(next)));
  if (scope != nullptr && module::is_inner_scope(scope->path))
    ASPEN_CHECK(object_.sibling({}).put(module::scope_work_key(scope->path, name_of(id)), {}));
  return Outcome{.first_id = next.id};
}

Result<bool> Board::disown(const Claim& claim) {
  if (Result<ScopedJob> scoped = codec::decode<ScopedJob>(claim.data, "claim")) {
    scoped->released = object_.now();
    ASPEN_CHECK(wind_down(*scoped));
    return true;
  }
  const Result<JobRef> job = codec::decode<JobRef>(claim.data, "claim");
  if (job && !ASPEN_MUTANT("scope-job-outlives-owner")) ASPEN_CHECK(run(Cancel{job->id}));
  return job.has_value();
}

// It looks again by a timer, until the inner work has ended and then the job itself.
Result<> Board::wind_down(const ScopedJob& scoped) {
  const std::string& path = scoped.scope.path;
  const DurationNs waited = object_.now() - scoped.released;
  ASPEN_TRY(const std::optional<JobRow> job, find(scoped.id));
  const module::Span below = module::work_below(path);
  ASPEN_TRY(const auto inner, object_.scan(below.start, below.end, 1));
  bool waits = job && !job->ended() && !inner.empty() && waited < module::kInnerTime &&
               !ASPEN_MUTANT("scope-job-ends-before-inner");
  if (!waits && !ASPEN_MUTANT("scope-job-outlives-owner")) {
    ASPEN_TRY(const Outcome stopped, run(Stop{scoped.id, scoped.scope.cause}));
    waits = stopped.changed && module::is_inner_scope(path) && waited < 2 * module::kInnerTime;
  }
  if (!waits) return forget_scoped(scoped);
  const WallNs next = object_.now() + std::clamp(waited / 4, kLookPauseMin, kLookPauseMax);
  return push(state_.timers, Table::timer, timed(next, 0) + kScopeTimerMark + name_of(scoped.claim),
              codec::encode(scoped));
}

Result<> Board::forget_scoped(const ScopedJob& scoped) {
  if (!module::is_inner_scope(scoped.scope.path)) return {};
  return object_.sibling({}).erase(module::scope_work_key(scoped.scope.path, name_of(scoped.claim)));
}

Result<ScopedJob> Board::take_scope_timer(const kv::KeyRecord& timer) {
  ASPEN_CHECK(remove(state_.timers, Table::timer, timer.key));
  return codec::decode<ScopedJob>(timer.record.value, "timer of a scope");
}

// A cancelled job has no result, so that field keeps the token of the attempt that it had.
Result<Outcome> Board::run(const Stop& stop) {
  ASPEN_TRY(std::optional<JobRow> job, find(stop.id));
  if (!job) return Outcome{.first_id = stop.id};
  if (!job->ended() && !job->cancelling && !job->compensating) {
    job->error = fmt::format("{}, because {}", kCancelledCause, stop.cause);
    job->result = {job->token != 0 ? sortable(job->token) : Bytes()};
    ASPEN_CHECK(cancel(*job));
  }
  if (!job->ended()) return Outcome{.changed = true};
  bool runs = false;
  if (job->status == Status::cancelled && job->result.data.size() == sizeof(uint64_t)) {
    ASPEN_TRY(const WorkerRow* worker, find_worker(job->worker));
    runs = worker != nullptr && worker->revoked.contains(from_sortable(job->result.data));
  }
  return Outcome{.first_id = stop.id, .changed = runs};
}

}  // namespace aspen::coord::board
