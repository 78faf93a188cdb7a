#include "core/modules/jobs/board/submissions.h"

#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/module/steps/limits.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

Result<> check_address(const Submit& submit) {
  const Address& address = *submit.address;
  if (submit.payloads.size() != 1)
    return fail(Code::INVALID_ARGUMENT, "an active id or a signal is for one job; submit them one by one");
  if (!address.active_id.empty() && !submit.dedup_id.empty())
    return fail(Code::INVALID_ARGUMENT, "a job has an active id or a deduplication id; give only one");
  if (address.value.data.size() > kInlineResultBytesMax)
    return std::unexpected(signal_too_large(address.value.data.size()));
  if (!address.active_id.empty()) ASPEN_CHECK(module::check_name("active id", address.active_id));
  return address.signal.empty() ? Result<>() : module::check_name("signal name", address.signal);
}

}  // namespace

Result<> Submissions::check_space(const Policy& policy, size_t count) {
  uint64_t jobs = 0, lanes = 0;
  for (const Lane& lane : state_.lanes) {
    jobs += lane.jobs;
    if (!lane.ordered()) ++lanes;
  }
  if (jobs + count > grown_limit(kUnfinishedJobsMax, object_.capacity(), kStoredJobBytes) ||
      state_.unfinished_bytes >= grown_limit(kUnfinishedBytesMax, object_.capacity())) {
    return fail(Code::LIMIT_EXCEEDED,
                "job kind {} is full: it has {} unfinished jobs with {} bytes; add workers or cancel jobs",
                tables_.kind, jobs, state_.unfinished_bytes);
  }
  if (state_.find_lane(policy) == nullptr && lanes >= kLanesMax) {
    return fail(Code::LIMIT_EXCEEDED,
                "the unfinished jobs of kind {} have {} combinations of priority and tags; use one of those",
                tables_.kind, kLanesMax);
  }
  return {};
}

Result<Outcome> Submissions::add_jobs(const Submit& submit, WallNs tick) {
  if (submit.payloads.empty()) return Outcome();
  if (!submit.dedup_id.empty()) {
    if (submit.payloads.size() > 1)
      return Outcome{
          Error(Code::INVALID_ARGUMENT, "a deduplication id names one job; submit them one by one")};
    ASPEN_TRY(const uint64_t seen, board_.retention.find_duplicate(submit.dedup_id));
    if (seen != 0) return Outcome{.first_id = seen};
    ASPEN_TRY(const std::optional<Object::Space> space, object_.space());
    if (const Result<> fits = board_.retention.check_id_space(submit.dedup_id, space); !fits)
      return Outcome{fits.error()};
  }
  if (const Result<> space = check_space(submit.policy, submit.payloads.size()); !space)
    return Outcome{space.error()};
  if (submit.headers) {
    if (const Result<> valid = module::check_headers(*submit.headers); !valid) return Outcome{valid.error()};
  }
  if (submit.rights && !asks_for_rights(submit.policy) && !tables_.knows_descendants())
    return Outcome{Error(Code::PROTOCOL, "a job with rights must require a worker that enforces them")};
  for (const JobRef& dependency : submit.after) {
    ASPEN_CHECK(module::check_name("job kind", dependency.kind));
    ASPEN_TRY(const auto row, object_.get(row_key(dependency.kind, Table::job, sortable(dependency.id))));
    if (row) continue;
    return Outcome{
        Error(Code::NOT_FOUND,
              fmt::format("the dependency {} does not exist, or its retention has ended or was cut short",
                          dependency.to_string()))};
  }

  state_.join_lane(submit.policy, submit.payloads.size());
  state_.last_id = tables_.last_id();
  const uint64_t first = state_.last_id + 1;
  if (!submit.dedup_id.empty())
    ASPEN_CHECK(object_.put(tables_.key(Table::dedup, submit.dedup_id), sortable(first)));
  for (const Bytes& payload : submit.payloads) {
    JobRow job{.id = ++state_.last_id,
               .policy = submit.policy,
               .json = submit.json,
               .payload_bytes = payload.size(),
               .dedup_id = submit.dedup_id,
               .submitted = object_.now(),
               .tick = tick,
               .not_before = object_.now() + submit.delay};
    ++state_.counts[static_cast<size_t>(Status::blocked)];
    state_.unfinished_bytes += payload.size();
    if (!payload.empty()) ASPEN_CHECK(object_.put(tables_.key(Table::payload, sortable(job.id)), payload));
    ASPEN_CHECK(board_.details.store_input(job, submit));
    if (submit.rights) ASPEN_CHECK(board_.rights.store_rights(job, submit));
    ASPEN_CHECK(add_dependencies(job, submit.after));
    if (!job.ended() && job.dependencies == 0) ASPEN_CHECK(board_.lifecycle.enqueue(job, job.not_before));
    if (job.status <= Status::delayed)
      ASPEN_CHECK(board_.authors.record_author(tables_.key(Table::job, sortable(job.id))));
    ASPEN_CHECK(tables_.store(job));
  }
  return Outcome{.first_id = first};
}

Result<> Submissions::add_dependencies(JobRow& job, const std::set<JobRef>& after) {
  for (const JobRef& reference : after) {
    ASPEN_TRY(Board * board, board_.board_of(reference.kind));
    ASPEN_TRY(JobRow dependency, board->tables.require(reference.id));
    if (dependency.status == Status::succeeded) {
      ASPEN_CHECK(board->retention.keep_for(dependency, {tables_.kind, job.id}));
      continue;
    }
    if (dependency.ended()) {
      job.error = dependency_error(reference.to_string(), dependency.status);
      return board_.lifecycle.end(job, Status::failed);
    }
    const Bytes row =
        board->tables.key(Table::dependent, sortable(dependency.id) + sortable(dependency.dependents++));
    ASPEN_CHECK(board->tables.object.put(row, codec::encode(JobRef{tables_.kind, job.id})));
    ASPEN_CHECK(board->tables.store(dependency));
    if (!ASPEN_MUTANT("job-ignores-dependencies")) ++job.dependencies;
  }
  return {};
}

// A new job refuses no signal that check_address lets pass, unless a failed dependency has ended it.
Result<Outcome> Submissions::address(const Submit& submit) {
  if (const Result<> valid = check_address(submit); !valid) return Outcome{valid.error()};
  const Address& address = *submit.address;
  std::optional<Bytes> holder;
  if (!address.active_id.empty()) {
    ASPEN_TRY(holder, object_.get(tables_.key(Table::active, address.active_id)));
  }
  Outcome found;
  if (holder) {
    found.first_id = from_sortable(*holder);
  } else {
    ASPEN_TRY(found, add_jobs(submit, 0));
    if (found.refusal) return found;
  }
  ASPEN_TRY(const std::optional<JobRow> row, tables_.find(found.first_id));
  JobRow job = row.value_or(JobRow());  // a deduplication id can outlast its job
  if (holder) {
    ASPEN_TRY(const bool closed, board_.flows.is_closed(job));
    found.changed =
        (closed || job.cancelling || job.compensating) && !ASPEN_MUTANT("job-signals-ending-holder");
    if (found.changed) return found;
  } else if (job.ended() && submit.dedup_id.empty()) {
    return found;
  } else if (!address.active_id.empty()) {
    job.extra_bytes += kExtraRowBytes + (2 * address.active_id.size());
    ASPEN_CHECK(object_.put(tables_.key(Table::active_id, sortable(job.id)), address.active_id));
    ASPEN_CHECK(board_.active_ids.claim_active_id(job));
    ASPEN_CHECK(tables_.store(job));
  }
  if (address.signal.empty()) return found;
  ASPEN_TRY(Outcome sent, board_.workflows.run(Signal{found.first_id, address.signal, address.value.data,
                                                      address.value.json}));
  return sent.refusal ? sent : found;
}

}  // namespace aspen::coord::board
