#include "core/modules/jobs/board/management.h"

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

Result<std::string> Management::find_obstacle(const JobRow& job) {
  if (job.status == Status::succeeded) return "it has succeeded; submit a new job";
  if (!job.ended())
    return fmt::format("it is {}; only a failed or cancelled job can be",
                       kStatusNames[static_cast<size_t>(job.status)]);
  if (job.status == Status::cancelled && job.error.starts_with(kTerminatedMark))
    return "it was terminated; submit a new job";
  ASPEN_TRY(const std::optional<RunRow> run, board_.flows.read_run(job));
  if (job.compensating && job.uncompensated == 0 && (!run || run->undone))
    return "its steps were compensated; submit a new job";
  if (job.attempt > 0 || (job.status == Status::cancelled && job.dependencies == 0)) return "";
  // It ended while it waited for its dependencies.
  ASPEN_TRY(const InputRow input, board_.details.read_input(job));
  if (input.after.empty()) return "an earlier release did not keep its dependencies; submit a new job";
  for (const JobRef& reference : input.after) {
    ASPEN_TRY(const auto dependency,
              tables_.read<JobRow>(row_key(reference.kind, Table::job, sortable(reference.id))));
    if (!dependency)
      return fmt::format("its dependency {} is no longer retained; submit a new job", reference.to_string());
    if (dependency->status != Status::succeeded)
      return fmt::format("its dependency {} has not succeeded; retry that, and wait for it",
                         reference.to_string());
  }
  return "";
}

Result<Outcome> Management::run(const Retry& retry) {
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(retry.id));
  if (!job) return Outcome{no_such_job({tables_.kind, retry.id})};
  ASPEN_TRY(const std::optional<RightsRow> rights, board_.rights.read_rights(*job));
  const bool states_rights = rights && asks_for_rights(job->policy);
  if (states_rights) tables_.bytes += kExtraRowBytes + rights->rights.bytes();
  if (states_rights && !may_retry(board_.authors.current(), *rights) &&
      !ASPEN_MUTANT("job-retry-borrows-rights")) {
    return Outcome{Error(Code::PERMISSION_DENIED,
                         fmt::format("job {} has its submitter's rights; retry it with that ticket or one "
                                     "that it was made from, or submit a new job",
                                     tables_.name(retry.id)))};
  }
  ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(*job));
  if (flow.diverged) {
    ASPEN_CHECK(board_.lifecycle.enqueue(*job, 0));
    ASPEN_CHECK(tables_.store(*job));
    return Outcome();
  }
  ASPEN_TRY(std::string obstacle, find_obstacle(*job));
  if (rights && tables_.knows_descendants() && !job->compensating) {
    ASPEN_TRY(const bool is_revoked, board_.rights.has_revoked(rights->submitter));
    if (is_revoked) obstacle = "it has the rights of a ticket that was revoked; submit a new job";
  }
  ASPEN_TRY(const std::optional<Bytes> expiry, board_.retention.find_expiry(*job));
  // While its dependents are being notified it has a timer instead. The remaining ones go on waiting for it.
  if (obstacle.empty() && !expiry && job->timer == 0)
    obstacle = "an earlier release ended it; submit a new job";
  // The deletion of a large workflow begins with its steps.
  if (obstacle.empty() && job->deleting()) obstacle = "it is being deleted; submit a new job";
  if (!obstacle.empty()) {
    return Outcome{Error(Code::INVALID_ARGUMENT,
                         fmt::format("job {} cannot be retried: {}", tables_.name(retry.id), obstacle))};
  }
  if (const Result<> space = board_.submissions.check_space(job->policy, 1); !space)
    return Outcome{space.error()};
  ASPEN_TRY(const uint64_t holder, board_.active_ids.claim_active_id(*job));
  if (holder != 0) {
    return Outcome{
        Error(Code::INVALID_ARGUMENT,
              fmt::format("job {} cannot be retried: job {} has its active id; wait for that to end",
                          tables_.name(retry.id), tables_.name(holder)))};
  }

  if (expiry) ASPEN_CHECK(board_.retention.stop_keeping(*job, *expiry));
  if (tables_.ends_runs() && !ASPEN_MUTANT("job-retry-hides-exit")) {
    const Bytes row = retried_key(tables_.kind, job->id), ended = codec::encode(*job);
    ASPEN_TRY(const std::optional<Bytes> earlier, object_.get(row));
    if (!earlier) job->extra_bytes += kExtraRowBytes + ended.size();
    ASPEN_CHECK(object_.put(row, ended));
  }
  state_.join_lane(job->policy, 1);
  state_.unfinished_bytes += job->payload_bytes;
  job->finished = 0;
  job->failures = job->dependencies = 0;
  job->progress = {};
  ASPEN_TRY(std::optional<RunRow> run, board_.flows.read_run(*job));
  if (run) {
    job->error.resize(std::min(job->error.size(), job->error.rfind(kCaveatMark)));
    EntriesRow row{object_.now(), job->attempt, job->started};
    ASPEN_CHECK(board_.runs.append(
        *job, *run, {.changes = {{{.kind = EntryKind::retried}}}, .caveat = run->caveat}, row));
  }
  if (job->uncompensated == 0) job->compensating = false;  // it found nothing to compensate
  if (!job->compensating) {
    job->cancelling = false;
  } else if (const size_t cause = job->error.find(kCompensationCause); cause != std::string::npos) {
    job->error.erase(0, cause + kCompensationCause.size());  // it resumes the compensation that failed
  }
  ASPEN_CHECK(board_.lifecycle.enqueue(*job, 0));
  ASPEN_CHECK(tables_.store(*job));
  return Outcome();
}

Result<Outcome> Management::run(const Terminate& terminate) {
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(terminate.id));
  if (!job) return Outcome{no_such_job({tables_.kind, terminate.id})};
  if (job->ended()) return Outcome();
  if (job->status == Status::running) ASPEN_CHECK(board_.workers.revoke(*job));
  ASPEN_CHECK(job->status == Status::running ? board_.workers.end_attempt(*job)
                                             : board_.lifecycle.leave_lane(*job));
  job->cancelling = false;  // so that its result has the reason
  job->error = marked(kTerminatedMark, terminate.reason.empty() ? "" : ": " + terminate.reason);
  ASPEN_TRY(const std::optional<RunRow> run, board_.flows.read_run(*job));
  if (job->uncompensated > 0 && (!run || run->caveat.empty()))
    job->error += marked(kCaveatMark, fmt::format("{} of its steps", job->uncompensated));
  ASPEN_CHECK(board_.lifecycle.end(*job, Status::cancelled));
  ASPEN_CHECK(tables_.store(*job));
  return Outcome{.changed = true};
}

Result<Outcome> Management::run(const Pause& pause) {
  const bool changed = state_.paused() != pause.paused;
  state_.set_paused(pause.paused);
  state_.unserved = true;
  return Outcome{.changed = changed};
}

Result<Outcome> Management::run(const Configure& given) {
  ASPEN_TRY(Configure stored, tables_.configured());
  if (given.retry_for != 0) stored.retry_for = given.retry_for;
  if (given.failed_retention != 0) stored.failed_retention = given.failed_retention;
  ASPEN_CHECK(object_.put(tables_.key(Table::configured), codec::encode(stored)));
  return Outcome();
}

}  // namespace aspen::coord::board
