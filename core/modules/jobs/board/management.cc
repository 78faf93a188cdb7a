// What an operator does to a kind and its jobs: retry, terminate, pause, configure and purge.
#include "core/base/mutant.h"
#include "core/modules/jobs/board/board.h"
#include "core/modules/jobs/board/retried.h"

namespace aspen::coord::board {
namespace {

// A ticket has every right of the tickets that were made from it. Paths need only the permission `job`.
bool may_retry(const std::optional<module::Author>& author, const RightsRow& job) {
  if (job.rights.allow.empty() && job.rights.secrets.empty()) return true;
  return author && std::ranges::mismatch(author->tickets, job.submitter.tickets).in1 == author->tickets.end();
}

}  // namespace

Result<std::string> Board::find_obstacle(const JobRow& job) {
  if (job.status == Status::succeeded) return "it has succeeded; submit a new job";
  if (!job.ended())
    return fmt::format("it is {}; only a failed or cancelled job can be",
                       kStatusNames[static_cast<size_t>(job.status)]);
  if (job.status == Status::cancelled && job.error.starts_with(kTerminatedMark))
    return "it was terminated; submit a new job";
  ASPEN_TRY(const std::optional<RunRow> run, read_run(job));
  if (job.compensating && job.uncompensated == 0 && (!run || run->undone))
    return "its steps were compensated; submit a new job";
  if (job.attempt > 0 || (job.status == Status::cancelled && job.dependencies == 0)) return "";
  // It ended while it waited for its dependencies.
  ASPEN_TRY(const InputRow input, read_input(job));
  if (input.after.empty()) return "an earlier release did not keep its dependencies; submit a new job";
  for (const JobRef& reference : input.after) {
    ASPEN_TRY(const auto dependency,
              read<JobRow>(row_key(reference.kind, Table::job, sortable(reference.id))));
    if (!dependency)
      return fmt::format("its dependency {} is no longer retained; submit a new job", reference.to_string());
    if (dependency->status != Status::succeeded)
      return fmt::format("its dependency {} has not succeeded; retry that, and wait for it",
                         reference.to_string());
  }
  return "";
}

Result<Outcome> Board::run(const Retry& retry) {
  ASPEN_TRY(std::optional<JobRow> job, find(retry.id));
  if (!job) return Outcome{no_such_job({kind_, retry.id})};
  ASPEN_TRY(const std::optional<RightsRow> rights, read_rights(*job));
  const bool states_rights = rights && asks_for_rights(job->policy);
  if (states_rights) bytes_ += kExtraRowBytes + rights->rights.bytes();
  if (states_rights && !may_retry(author_, *rights) && !ASPEN_MUTANT("job-retry-borrows-rights")) {
    return Outcome{Error(Code::PERMISSION_DENIED,
                         fmt::format("job {} has its submitter's rights; retry it with that ticket or one "
                                     "that it was made from, or submit a new job",
                                     name(retry.id)))};
  }
  ASPEN_TRY(const FlowRow flow, read_flow(*job));
  if (flow.diverged) {
    ASPEN_CHECK(enqueue(*job, 0));
    ASPEN_CHECK(store(*job));
    return Outcome();
  }
  ASPEN_TRY(std::string obstacle, find_obstacle(*job));
  if (rights && knows_descendants() && !job->compensating) {
    ASPEN_TRY(const bool is_revoked, has_revoked(rights->submitter));
    if (is_revoked) obstacle = "it has the rights of a ticket that was revoked; submit a new job";
  }
  ASPEN_TRY(const std::optional<Bytes> expiry, find_expiry(*job));
  // While its dependents are being notified it has a timer instead. The remaining ones go on waiting for it.
  if (obstacle.empty() && !expiry && job->timer == 0)
    obstacle = "an earlier release ended it; submit a new job";
  // The deletion of a large workflow begins with its steps.
  if (obstacle.empty() && job->deleting()) obstacle = "it is being deleted; submit a new job";
  if (!obstacle.empty()) {
    return Outcome{
        Error(Code::INVALID_ARGUMENT, fmt::format("job {} cannot be retried: {}", name(retry.id), obstacle))};
  }
  if (const Result<> space = check_space(job->policy, 1); !space) return Outcome{space.error()};
  ASPEN_TRY(const uint64_t holder, claim_active_id(*job));
  if (holder != 0) {
    return Outcome{
        Error(Code::INVALID_ARGUMENT,
              fmt::format("job {} cannot be retried: job {} has its active id; wait for that to end",
                          name(retry.id), name(holder)))};
  }

  if (expiry) ASPEN_CHECK(stop_keeping(*job, *expiry));
  if (ends_runs() && !ASPEN_MUTANT("job-retry-hides-exit")) {
    const Bytes row = retried_key(kind_, job->id), ended = codec::encode(*job);
    ASPEN_TRY(const std::optional<Bytes> earlier, object_.get(row));
    if (!earlier) job->extra_bytes += kExtraRowBytes + ended.size();
    ASPEN_CHECK(object_.put(row, ended));
  }
  state_.join_lane(job->policy, 1);
  state_.unfinished_bytes += job->payload_bytes;
  job->finished = 0;
  job->failures = job->dependencies = 0;
  job->progress = {};
  ASPEN_TRY(std::optional<RunRow> run, read_run(*job));
  if (run) {
    job->error.resize(std::min(job->error.size(), job->error.rfind(kCaveatMark)));
    EntriesRow row{object_.now(), job->attempt, job->started};
    ASPEN_CHECK(
        append(*job, *run, {.changes = {{{.kind = EntryKind::retried}}}, .caveat = run->caveat}, row));
  }
  if (job->uncompensated == 0) job->compensating = false;  // it found nothing to compensate
  if (!job->compensating) {
    job->cancelling = false;
  } else if (const size_t cause = job->error.find(kCompensationCause); cause != std::string::npos) {
    job->error.erase(0, cause + kCompensationCause.size());  // it resumes the compensation that failed
  }
  ASPEN_CHECK(enqueue(*job, 0));
  ASPEN_CHECK(store(*job));
  return Outcome();
}

Result<Outcome> Board::run(const Terminate& terminate) {
  ASPEN_TRY(std::optional<JobRow> job, find(terminate.id));
  if (!job) return Outcome{no_such_job({kind_, terminate.id})};
  if (job->ended()) return Outcome();
  if (job->status == Status::running) ASPEN_CHECK(revoke(*job));
  ASPEN_CHECK(job->status == Status::running ? end_attempt(*job) : leave_lane(*job));
  job->cancelling = false;  // so that its result has the reason
  job->error = marked(kTerminatedMark, terminate.reason.empty() ? "" : ": " + terminate.reason);
  ASPEN_TRY(const std::optional<RunRow> run, read_run(*job));
  if (job->uncompensated > 0 && (!run || run->caveat.empty()))
    job->error += marked(kCaveatMark, fmt::format("{} of its steps", job->uncompensated));
  ASPEN_CHECK(end(*job, Status::cancelled));
  ASPEN_CHECK(store(*job));
  return Outcome{.changed = true};
}

Result<Outcome> Board::run(const Pause& pause) {
  const bool changed = state_.paused() != pause.paused;
  state_.set_paused(pause.paused);
  state_.unserved = true;
  return Outcome{.changed = changed};
}

Result<Configure> Board::configured() {
  ASPEN_TRY(const std::optional<Configure> stored, read<Configure>(key(Table::configured)));
  return stored.value_or(Configure{});
}

Result<Outcome> Board::run(const Configure& given) {
  ASPEN_TRY(Configure stored, configured());
  if (given.retry_for != 0) stored.retry_for = given.retry_for;
  if (given.failed_retention != 0) stored.failed_retention = given.failed_retention;
  ASPEN_CHECK(object_.put(key(Table::configured), codec::encode(stored)));
  return Outcome();
}

Result<Outcome> Board::run(const Purge& request) {
  Outcome outcome;
  // Without ids: what is left of jobs that were deleted early.
  for (bool more = request.ids.empty() && request.finished_by > 0 && keeps_by_space(); more;) {
    if (!has_room()) return Outcome{.changed = true};
    ASPEN_TRY(more, purge_first_remains(request.finished_by));
  }
  for (const uint64_t id : request.ids) {
    ASPEN_TRY(const std::optional<JobRow> job, find(id));
    if (!job || !job->ended() || job->finished > request.finished_by) continue;
    ASPEN_TRY(const std::optional<Bytes> expiry, find_expiry(*job));
    if (!expiry) continue;
    for (const uint64_t kept = state_.expiries.size; state_.expiries.size == kept;) {
      if (!has_room()) return Outcome{.first_id = outcome.first_id, .changed = true};
      ASPEN_CHECK(purge(*expiry));
    }
    ++outcome.first_id;
  }
  return outcome;
}

}  // namespace aspen::coord::board
