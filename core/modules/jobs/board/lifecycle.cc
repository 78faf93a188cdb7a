#include "core/modules/jobs/board/lifecycle.h"

#include "core/base/assert.h"
#include "core/base/mutant.h"
#include "core/modules/jobs/board/board.h"
#include "core/modules/queue/retry_time.h"
#include "core/rt/backoff.h"

namespace aspen::coord::board {
namespace {

DurationNs backoff_after(const JobRow& job) {
  const DurationNs first = job.policy.backoff;
  return rt::Backoff(first, std::max(first, kBackoffMax)).peek(std::max(job.failures, 1U) - 1);
}

// The error is cut first, because it is also among the job's failures.
std::string with_caveat(const std::string& error, const std::string& caveat) {
  const std::string end = marked(kCaveatMark, caveat);
  return std::string(cut_text(error, kTextBytesMax - std::min(end.size(), kTextBytesMax / 2))) + end;
}

}  // namespace

std::string dependency_error(const std::string& dependency, Status status) {
  return fmt::format("its dependency {} {}", dependency,
                     status == Status::failed ? "failed" : "was cancelled");
}

Result<Lane*> Lifecycle::ready_lane(const JobRow& job) {
  ASPEN_TRY(const std::optional<RunRow> run, board_.flows.read_run(job));
  if (!run) return state_.find_lane(job.policy);
  const Policy ordered{job.policy.rank + Lane::kOrderedRank, job.policy.tags};
  state_.join_lane(ordered, 0);
  return state_.find_lane(ordered);
}

void Lifecycle::set_status(JobRow& job, Status status) {
  ASPEN_TEST_ASSERT(job.status != Status::succeeded && state_.count(job.status) > 0);
  --state_.counts[static_cast<size_t>(std::exchange(job.status, status))];
  ++state_.counts[static_cast<size_t>(status)];
  ++state_.totals[static_cast<size_t>(status)];
}

Result<> Lifecycle::set_timer(JobRow& job, WallNs time) {
  if (job.timer != 0) ASPEN_CHECK(tables_.remove(state_.timers, Table::timer, timed(job.timer, job.id)));
  job.timer = time;
  return time == 0 ? Result<>() : tables_.push(state_.timers, Table::timer, timed(time, job.id));
}

Result<> Lifecycle::leave_lane(JobRow& job) {
  if (job.position == 0) return {};
  ASPEN_TRY(Lane * lane, ready_lane(job));
  return tables_.remove(lane->ready, Table::ready,
                        sortable(lane->number) + sortable(std::exchange(job.position, 0)));
}

Result<> Lifecycle::enqueue(JobRow& job, WallNs not_before) {
  ASPEN_TRY(const FlowRow flow, board_.flows.stop_waiting(job));
  if (flow.restarting) not_before = object_.now() + 1;  // its timer deletes the old steps
  job.not_before = not_before;
  const bool waits = not_before > object_.now();
  set_status(job, waits ? Status::delayed : Status::ready);
  ASPEN_CHECK(set_timer(job, waits ? not_before : 0));
  if (waits) return {};
  ASPEN_TRY(Lane * lane, ready_lane(job));
  job.position = ++state_.last_number;
  state_.unserved = true;
  const Bytes since = tables_.keeps_by_space() ? sortable(static_cast<uint64_t>(object_.now())) : Bytes();
  return tables_.push(lane->ready, Table::ready, sortable(lane->number) + sortable(job.position),
                      sortable(job.id) + since);
}

Result<> Lifecycle::resume(JobRow& job) {
  if (job.attempt > 0 || job.not_before > object_.now()) return enqueue(job, job.not_before);
  const Bytes row = tables_.key(Table::job, sortable(job.id));
  ASPEN_TRY(const bool revoked, board_.authors.has_revoked_author(row));
  if (!revoked) {
    ASPEN_CHECK(board_.authors.erase_author(row));
    return enqueue(job, job.not_before);
  }
  job.error = kRevokedCause;
  ASPEN_CHECK(set_timer(job, 0));
  return end(job, Status::cancelled);
}

Result<> Lifecycle::fail_attempt(JobRow& job, const std::string& error, bool retries, bool backs_off,
                                 BytesView trace) {
  if (job.cancelling && !job.compensating) return give_up(job);
  ASPEN_CHECK(board_.details.add_failure(job, error, trace));
  if (!job.compensating) job.error = error;
  if (!job.policy.states_attempts()) {
    ASPEN_TRY(const Configure settings, tables_.configured());
    job.policy.attempts_max =
        std::max(kAttemptsDefault, attempts_within(settings.retry_for, job.policy.backoff, kBackoffMax));
  }
  uint32_t tries = 0;
  if (job.compensating || !backs_off) {  // only a lost worker is retried without a back-off
    ASPEN_TRY(tries, board_.flows.step_tries(job));
  }
  if (++job.failures < std::max(job.policy.attempts_max, tries) && retries)
    return enqueue(job, object_.now() + (backs_off ? backoff_after(job) : 0));
  if (!job.compensating && retries && !backs_off) {
    ASPEN_TRY(const bool pauses, pause_after_loss(job, error));
    if (pauses) return {};
  }
  if (!job.compensating) return give_up(job);
  job.error = fmt::format("compensation failed: {}{}{}", error, kCompensationCause, job.error);
  return end(job, Status::failed);
}

Result<> Lifecycle::give_up(JobRow& job) {
  if (job.cancelling && !(tables_.ends_runs() && job.error.starts_with(kCancelledCause)))
    job.error = kCancelledCause;
  if (job.uncompensated == 0) return end(job, job.cancelling ? Status::cancelled : Status::failed);
  job.compensating = true;
  job.failures = 0;
  return enqueue(job, 0);
}

Result<> Lifecycle::end(JobRow& job, Status status) {
  ASPEN_TEST_ASSERT(!job.ended() && job.position == 0 && state_.unfinished_bytes >= job.payload_bytes);
  if (job.status <= Status::delayed)
    ASPEN_CHECK(board_.authors.erase_author(tables_.key(Table::job, sortable(job.id))));
  ASPEN_TRY(const FlowRow flow, board_.flows.stop_waiting(job));
  if (status != Status::succeeded) {
    ASPEN_TRY(const std::optional<RunRow> run, board_.flows.read_run(job));
    if (run && !run->caveat.empty()) job.error = with_caveat(job.error, run->caveat);
  }
  ASPEN_CHECK(board_.active_ids.release_active_id(job));
  ASPEN_CHECK(board_.holds.release_own_hold(job));
  set_status(job, status);
  job.finished = object_.now();
  state_.unfinished_bytes -= job.payload_bytes;
  if (--state_.find_lane(job.policy)->jobs == 0)
    std::erase_if(state_.lanes, [](const Lane& lane) { return lane.jobs == 0 && lane.ready.size == 0; });
  object_.signal(tables_.key(Table::job, sortable(job.id)));
  return job.dependents > 0 || flow.children > 0 ? set_timer(job, object_.now()) : notify_dependents(job);
}

// The retention begins when all have been notified.
Result<> Lifecycle::notify_dependents(JobRow& job) {
  for (; job.notified < job.dependents; ++job.notified) {
    if (!tables_.has_room()) return set_timer(job, object_.now());
    const Bytes row = tables_.key(Table::dependent, sortable(job.id) + sortable(job.notified));
    ASPEN_TRY(const auto dependent, tables_.read<JobRef>(row));
    if (!dependent) continue;
    ASPEN_CHECK(object_.erase(row));
    ASPEN_CHECK(board_.retention.keep_for(job, *dependent));
    ASPEN_TRY(Board * board, board_.board_of(dependent->kind));
    ASPEN_CHECK(board->children.on_child_ended(dependent->id, tables_.name(job.id), job));
    ASPEN_CHECK(board->lifecycle.on_dependency_ended(dependent->id, tables_.name(job.id), job.status));
  }
  ASPEN_CHECK(set_timer(job, 0));
  return board_.retention.start_keeping(job);
}

Result<> Lifecycle::on_dependency_ended(uint64_t id, const std::string& dependency, Status status) {
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(id));
  if (!job || job->status != Status::blocked) return {};
  if (status != Status::succeeded) {
    job->error = dependency_error(dependency, status);
    ASPEN_CHECK(end(*job, Status::failed));
  } else if (--job->dependencies == 0) {
    ASPEN_CHECK(resume(*job));
  }
  return tables_.store(*job);
}

Result<Outcome> Lifecycle::run(const Cancel& request) {
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(request.id));
  if (!job) return Outcome{no_such_job({tables_.kind, request.id})};
  if (job->ended() || job->cancelling || job->compensating) return Outcome();
  if (tables_.ends_runs() && job->error.starts_with(kCancelledCause))
    job->error.clear();  // of before a retry
  ASPEN_CHECK(cancel(*job));
  return Outcome{.changed = true};
}

Result<> Lifecycle::cancel(JobRow& job) {
  job.cancelling = true;
  const bool runs = job.status == Status::running;
  if (runs) ASPEN_CHECK(board_.workers.revoke(job));
  // A workflow keeps its attempt, so that the step in progress is recorded and can be compensated.
  if (!runs || !job.workflow) {
    ASPEN_CHECK(runs ? board_.workers.end_attempt(job) : leave_lane(job));
    ASPEN_CHECK(give_up(job));
  }
  return tables_.store(job);
}

Result<> Lifecycle::fire(uint64_t id) {
  ASPEN_TRY(JobRow job, tables_.require(id));
  if (job.ended()) {
    ASPEN_TRY(const bool childless, board_.children.cancel_children(job));
    if (childless) ASPEN_CHECK(notify_dependents(job));
  } else if (job.status == Status::running) {
    ASPEN_CHECK(board_.workers.revoke(job));
    ASPEN_CHECK(board_.workers.end_attempt(job));
    ASPEN_CHECK(fail_attempt(job, fmt::format("it timed out after {} s", in_seconds(job.policy.timeout)),
                             true, true));
  } else {
    ASPEN_CHECK(board_.flows.clear_old_run(job));
    ASPEN_CHECK(resume(job));
  }
  return tables_.store(job);
}

// A release may crash its process, and its rollback must find the run as it was.
Result<bool> Lifecycle::pause_after_loss(JobRow& job, const std::string& error) {
  if (job.uncompensated == 0 || !tables_.ends_runs() || ASPEN_MUTANT("run-crash-compensates")) return false;
  ASPEN_TRY(const std::optional<Bytes> pauses, object_.get(tables_.key(Table::flow, pauses_key(job.id))));
  if (!pauses) return false;
  ASPEN_CHECK(enqueue(job, object_.now() + kPauseAfterLoss));
  ASPEN_CHECK(board_.flows.mark_diverged(
      job, fmt::format("{}{} attempts in a row were lost ({}); it may crash its process", kRaisedMark,
                       job.failures, error)));
  return true;
}

}  // namespace aspen::coord::board
