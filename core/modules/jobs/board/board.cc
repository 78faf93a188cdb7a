// The life cycle of jobs: submission, dependencies, retries and timers.
#include "core/modules/jobs/board/board.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/kv_service/named_store.h"
#include "core/module/access.h"
#include "core/module/object_name.h"
#include "core/module/steps/limits.h"
#include "core/modules/queue/retry_time.h"
#include "core/rt/backoff.h"

namespace aspen::coord::board {
namespace {

bool lanes_match_counts(const State& state) {
  uint64_t jobs = 0, ready = 0;
  for (const Lane& lane : state.lanes) {
    jobs += lane.jobs;
    ready += lane.ready.size;
  }
  return ready == state.count(Status::ready) && jobs == ready + state.count(Status::blocked) +
                                                            state.count(Status::delayed) +
                                                            state.count(Status::running);
}

DurationNs backoff_after(const JobRow& job) {
  const DurationNs first = job.policy.backoff;
  return rt::Backoff(first, std::max(first, kBackoffMax)).peek(std::max(job.failures, 1U) - 1);
}

std::string dependency_error(const std::string& dependency, Status status) {
  return fmt::format("its dependency {} {}", dependency,
                     status == Status::failed ? "failed" : "was cancelled");
}

// The error is cut first, because it is also among the job's failures.
std::string with_caveat(const std::string& error, const std::string& caveat) {
  const std::string end = marked(kCaveatMark, caveat);
  return std::string(cut_text(error, kTextBytesMax - std::min(end.size(), kTextBytesMax / 2))) + end;
}

}  // namespace

struct Board::Sibling {
  explicit Sibling(Object of) : object(std::move(of)) {}
  Object object;
  Board board{object};
};

Board::Board(Object& object) : object_(object), kind_(module::ObjectName(object.name()).name) {}
Board::~Board() = default;

Result<> Board::load() {
  std::optional<Bytes> erased;
  if (object_.state().empty()) {
    ASPEN_TRY(erased, object_.get(key(Table::erased)));
  }
  ASPEN_TRY(state_, State::decode(erased ? *erased : object_.state()));
  // A named store numbers its jobs within its range of revisions, so no two stores have a job of the same id.
  if (state_.last_id == 0 && object_.index() >= node::kNamedRevisionsBegin)
    state_.last_id = object_.index() - (object_.index() % node::kNamedRevisionsApart);
  if (object_.state().empty() && keeps_by_space()) ASPEN_CHECK(continue_ids());
  ASPEN_TRY(history_, module::history_of(object_));
  state_.last_number = std::max(state_.last_number, history_.first_revision);
  return {};
}

Result<> Board::save() {
  ASPEN_TEST_ASSERT(lanes_match_counts(state_));
  for (const auto& [kind, sibling] : siblings_) {
    ASPEN_CHECK(sibling->board.save());
    ASPEN_CHECK(sibling->object.save());
  }
  for (const auto& [id, worker] : workers_) ASPEN_CHECK(object_.grant(id, codec::encode(worker)));
  if (object_.waiters() == 0 || state_.count(Status::ready) == 0) state_.unserved = false;
  ASPEN_TRY(const bool overfull, is_overfull());
  const WallNs due = std::min(first_time(state_.timers), first_expiry());
  object_.set_due(state_.unserved || overfull ? object_.now() : (due == kNever ? 0 : due));
  // Ids are never used twice, so the state of a kind that had a job stays.
  const bool had_job = state_.last_id % node::kNamedRevisionsApart > 0;
  bool needed = had_job || state_.workers > 0 || state_.schedules > 0 || state_.paused() ||
                (state_.timers.size > 0 && knows_descendants());
  if (!needed) {
    ASPEN_TRY(const std::optional<Bytes> settings, object_.get(key(Table::configured)));
    needed = settings.has_value();
  }
  object_.state() = needed ? codec::encode(state_) : Bytes();
  return {};
}

Result<JobRow> Board::require(uint64_t id) {
  ASPEN_TRY(std::optional<JobRow> job, find(id));
  if (!job) return fail(Code::CORRUPT, "job {} is missing", name(id));
  return *std::move(job);
}

Result<> Board::store(const JobRow& job) {
  ASPEN_TEST_ASSERT((job.status == Status::running) == (job.token != 0));
  ASPEN_TEST_ASSERT(job.ended() || (job.status == Status::ready) == (job.position != 0));
  ASPEN_TEST_ASSERT(job.status != Status::delayed || job.timer != 0);  // nothing else would wake it
  return object_.put(key(Table::job, sortable(job.id)), codec::encode(job));
}

// A sibling never reaches back: what it has to tell other kinds waits for its own timer.
Result<Board*> Board::board_of(const std::string& kind) {
  if (kind == kind_) return this;
  std::unique_ptr<Sibling>& sibling = siblings_[kind];
  if (sibling == nullptr) {
    sibling = std::make_unique<Sibling>(object_.sibling(object_name(kind)));
    ASPEN_CHECK(sibling->object.load(Kind::job_board));
    ASPEN_CHECK(sibling->board.load());
  }
  return &sibling->board;
}

bool Board::has_room() const {
  const size_t rows = object_.changed_rows() + (3 * siblings_.size());
  return rows < lab_limit("jobs-entry-rows", kEntryRowsMax, 16) && bytes_ < kPayloadBytesMax;
}

Result<> Board::push(Line& line, Table table, const Bytes& rest, BytesView value) {
  line.add(rest);
  return object_.put(key(table, rest), value);
}

Result<> Board::remove(Line& line, Table table, const Bytes& rest) {
  ASPEN_TEST_ASSERT(line.size > 0 && rest >= line.front);
  --line.size;
  return object_.erase(key(table, rest));
}

Result<std::vector<kv::KeyRecord>> Board::peek(Line& line, Table table, uint64_t count) {
  const Bytes prefix = key(table);
  ASPEN_TRY(auto rows, object_.scan(prefix + line.front, prefix_end(prefix),
                                    static_cast<uint32_t>(std::min(count, line.size))));
  if (rows.empty()) return fail(Code::CORRUPT, "an index of job kind {} has lost rows", kind_);
  for (kv::KeyRecord& row : rows) row.key.erase(0, prefix.size());
  line.front = rows.front().key;
  return rows;
}

Result<Lane*> Board::ready_lane(const JobRow& job) {
  ASPEN_TRY(const std::optional<RunRow> run, read_run(job));
  if (!run) return state_.find_lane(job.policy);
  const Policy ordered{job.policy.rank + Lane::kOrderedRank, job.policy.tags};
  state_.join_lane(ordered, 0);
  return state_.find_lane(ordered);
}

Result<> Board::check_space(const Policy& policy, size_t count) {
  uint64_t jobs = 0, lanes = 0;
  for (const Lane& lane : state_.lanes) {
    jobs += lane.jobs;
    if (!lane.ordered()) ++lanes;
  }
  if (jobs + count > grown_limit(kUnfinishedJobsMax, object_.capacity(), kStoredJobBytes) ||
      state_.unfinished_bytes >= grown_limit(kUnfinishedBytesMax, object_.capacity())) {
    return fail(Code::LIMIT_EXCEEDED,
                "job kind {} is full: it has {} unfinished jobs with {} bytes; add workers or cancel jobs",
                kind_, jobs, state_.unfinished_bytes);
  }
  if (state_.find_lane(policy) == nullptr && lanes >= kLanesMax) {
    return fail(Code::LIMIT_EXCEEDED,
                "the unfinished jobs of kind {} have {} combinations of priority and tags; use one of those",
                kind_, kLanesMax);
  }
  return {};
}

Result<Outcome> Board::add_jobs(const Submit& submit, WallNs tick) {
  if (submit.payloads.empty()) return Outcome();
  if (!submit.dedup_id.empty()) {
    if (submit.payloads.size() > 1)
      return Outcome{
          Error(Code::INVALID_ARGUMENT, "a deduplication id names one job; submit them one by one")};
    ASPEN_TRY(const uint64_t seen, find_duplicate(submit.dedup_id));
    if (seen != 0) return Outcome{.first_id = seen};
    ASPEN_TRY(const std::optional<Object::Space> space, object_.space());
    if (const Result<> fits = check_id_space(submit.dedup_id, space); !fits) return Outcome{fits.error()};
  }
  if (const Result<> space = check_space(submit.policy, submit.payloads.size()); !space)
    return Outcome{space.error()};
  if (submit.headers) {
    if (const Result<> valid = module::check_headers(*submit.headers); !valid) return Outcome{valid.error()};
  }
  if (submit.rights && !asks_for_rights(submit.policy) && !knows_descendants())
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
  state_.last_id = last_id();
  const uint64_t first = state_.last_id + 1;
  if (!submit.dedup_id.empty()) ASPEN_CHECK(object_.put(key(Table::dedup, submit.dedup_id), sortable(first)));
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
    if (!payload.empty()) ASPEN_CHECK(object_.put(key(Table::payload, sortable(job.id)), payload));
    ASPEN_CHECK(store_input(job, submit));
    if (submit.rights) ASPEN_CHECK(store_rights(job, submit));
    ASPEN_CHECK(add_dependencies(job, submit.after));
    if (!job.ended() && job.dependencies == 0) ASPEN_CHECK(enqueue(job, job.not_before));
    if (job.status <= Status::delayed) ASPEN_CHECK(record_author(key(Table::job, sortable(job.id))));
    ASPEN_CHECK(store(job));
  }
  return Outcome{.first_id = first};
}

Result<> Board::add_dependencies(JobRow& job, const std::set<JobRef>& after) {
  for (const JobRef& reference : after) {
    ASPEN_TRY(Board * board, board_of(reference.kind));
    ASPEN_TRY(JobRow dependency, board->require(reference.id));
    if (dependency.status == Status::succeeded) {
      ASPEN_CHECK(board->keep_for(dependency, {kind_, job.id}));
      continue;
    }
    if (dependency.ended()) {
      job.error = dependency_error(reference.to_string(), dependency.status);
      return end(job, Status::failed);
    }
    const Bytes row =
        board->key(Table::dependent, sortable(dependency.id) + sortable(dependency.dependents++));
    ASPEN_CHECK(board->object_.put(row, codec::encode(JobRef{kind_, job.id})));
    ASPEN_CHECK(board->store(dependency));
    if (!ASPEN_MUTANT("job-ignores-dependencies")) ++job.dependencies;
  }
  return {};
}

void Board::set_status(JobRow& job, Status status) {
  ASPEN_TEST_ASSERT(job.status != Status::succeeded && state_.count(job.status) > 0);
  --state_.counts[static_cast<size_t>(std::exchange(job.status, status))];
  ++state_.counts[static_cast<size_t>(status)];
  ++state_.totals[static_cast<size_t>(status)];
}

Result<> Board::set_timer(JobRow& job, WallNs time) {
  if (job.timer != 0) ASPEN_CHECK(remove(state_.timers, Table::timer, timed(job.timer, job.id)));
  job.timer = time;
  return time == 0 ? Result<>() : push(state_.timers, Table::timer, timed(time, job.id));
}

Result<> Board::leave_lane(JobRow& job) {
  if (job.position == 0) return {};
  ASPEN_TRY(Lane * lane, ready_lane(job));
  return remove(lane->ready, Table::ready, sortable(lane->number) + sortable(std::exchange(job.position, 0)));
}

Result<> Board::enqueue(JobRow& job, WallNs not_before) {
  ASPEN_TRY(const FlowRow flow, stop_waiting(job));
  if (flow.restarting) not_before = object_.now() + 1;  // its timer deletes the old steps
  job.not_before = not_before;
  const bool waits = not_before > object_.now();
  set_status(job, waits ? Status::delayed : Status::ready);
  ASPEN_CHECK(set_timer(job, waits ? not_before : 0));
  if (waits) return {};
  ASPEN_TRY(Lane * lane, ready_lane(job));
  job.position = ++state_.last_number;
  state_.unserved = true;
  const Bytes since = keeps_by_space() ? sortable(static_cast<uint64_t>(object_.now())) : Bytes();
  return push(lane->ready, Table::ready, sortable(lane->number) + sortable(job.position),
              sortable(job.id) + since);
}

Result<> Board::resume(JobRow& job) {
  if (job.attempt > 0 || job.not_before > object_.now()) return enqueue(job, job.not_before);
  const Bytes row = key(Table::job, sortable(job.id));
  ASPEN_TRY(const bool revoked, has_revoked_author(row));
  if (!revoked) {
    ASPEN_CHECK(erase_author(row));
    return enqueue(job, job.not_before);
  }
  job.error = kRevokedCause;
  ASPEN_CHECK(set_timer(job, 0));
  return end(job, Status::cancelled);
}

Result<> Board::fail_attempt(JobRow& job, const std::string& error, bool retries, bool backs_off,
                             BytesView trace) {
  if (job.cancelling && !job.compensating) return give_up(job);
  ASPEN_CHECK(add_failure(job, error, trace));
  if (!job.compensating) job.error = error;
  if (!job.policy.states_attempts()) {
    ASPEN_TRY(const Configure settings, configured());
    job.policy.attempts_max =
        std::max(kAttemptsDefault, attempts_within(settings.retry_for, job.policy.backoff, kBackoffMax));
  }
  uint32_t tries = 0;
  if (job.compensating || !backs_off) {  // only a lost worker is retried without a back-off
    ASPEN_TRY(tries, step_tries(job));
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

Result<> Board::give_up(JobRow& job) {
  if (job.cancelling && !(ends_runs() && job.error.starts_with(kCancelledCause))) job.error = kCancelledCause;
  if (job.uncompensated == 0) return end(job, job.cancelling ? Status::cancelled : Status::failed);
  job.compensating = true;
  job.failures = 0;
  return enqueue(job, 0);
}

Result<> Board::end(JobRow& job, Status status) {
  ASPEN_TEST_ASSERT(!job.ended() && job.position == 0 && state_.unfinished_bytes >= job.payload_bytes);
  if (job.status <= Status::delayed) ASPEN_CHECK(erase_author(key(Table::job, sortable(job.id))));
  ASPEN_TRY(const FlowRow flow, stop_waiting(job));
  if (status != Status::succeeded) {
    ASPEN_TRY(const std::optional<RunRow> run, read_run(job));
    if (run && !run->caveat.empty()) job.error = with_caveat(job.error, run->caveat);
  }
  ASPEN_CHECK(release_active_id(job));
  ASPEN_CHECK(release_own_hold(job));
  set_status(job, status);
  job.finished = object_.now();
  state_.unfinished_bytes -= job.payload_bytes;
  if (--state_.find_lane(job.policy)->jobs == 0)
    std::erase_if(state_.lanes, [](const Lane& lane) { return lane.jobs == 0 && lane.ready.size == 0; });
  object_.signal(key(Table::job, sortable(job.id)));
  return job.dependents > 0 || flow.children > 0 ? set_timer(job, object_.now()) : notify_dependents(job);
}

// The retention begins when all have been notified.
Result<> Board::notify_dependents(JobRow& job) {
  for (; job.notified < job.dependents; ++job.notified) {
    if (!has_room()) return set_timer(job, object_.now());
    const Bytes row = key(Table::dependent, sortable(job.id) + sortable(job.notified));
    ASPEN_TRY(const auto dependent, read<JobRef>(row));
    if (!dependent) continue;
    ASPEN_CHECK(object_.erase(row));
    ASPEN_CHECK(keep_for(job, *dependent));
    ASPEN_TRY(Board * board, board_of(dependent->kind));
    ASPEN_CHECK(board->on_child_ended(dependent->id, name(job.id), job));
    ASPEN_CHECK(board->on_dependency_ended(dependent->id, name(job.id), job.status));
  }
  ASPEN_CHECK(set_timer(job, 0));
  return start_keeping(job);
}

Result<> Board::on_dependency_ended(uint64_t id, const std::string& dependency, Status status) {
  ASPEN_TRY(std::optional<JobRow> job, find(id));
  if (!job || job->status != Status::blocked) return {};
  if (status != Status::succeeded) {
    job->error = dependency_error(dependency, status);
    ASPEN_CHECK(end(*job, Status::failed));
  } else if (--job->dependencies == 0) {
    ASPEN_CHECK(resume(*job));
  }
  return store(*job);
}

Result<Outcome> Board::run(const Cancel& request) {
  ASPEN_TRY(std::optional<JobRow> job, find(request.id));
  if (!job) return Outcome{no_such_job({kind_, request.id})};
  if (job->ended() || job->cancelling || job->compensating) return Outcome();
  if (ends_runs() && job->error.starts_with(kCancelledCause)) job->error.clear();  // of before a retry
  ASPEN_CHECK(cancel(*job));
  return Outcome{.changed = true};
}

Result<> Board::cancel(JobRow& job) {
  job.cancelling = true;
  const bool runs = job.status == Status::running;
  if (runs) ASPEN_CHECK(revoke(job));
  // A workflow keeps its attempt, so that the step in progress is recorded and can be compensated.
  if (!runs || !job.workflow) {
    ASPEN_CHECK(runs ? end_attempt(job) : leave_lane(job));
    ASPEN_CHECK(give_up(job));
  }
  return store(job);
}

Result<> Board::fire(uint64_t id) {
  ASPEN_TRY(JobRow job, require(id));
  if (job.ended()) {
    ASPEN_TRY(const bool childless, cancel_children(job));
    if (childless) ASPEN_CHECK(notify_dependents(job));
  } else if (job.status == Status::running) {
    ASPEN_CHECK(revoke(job));
    ASPEN_CHECK(end_attempt(job));
    ASPEN_CHECK(fail_attempt(job, fmt::format("it timed out after {} s", in_seconds(job.policy.timeout)),
                             true, true));
  } else {
    ASPEN_CHECK(clear_old_run(job));
    ASPEN_CHECK(resume(job));
  }
  return store(job);
}

Result<> Board::maintain() {
  while (has_room() && first_time(state_.timers) <= object_.now()) {
    ASPEN_TRY(const auto first, peek(state_.timers, Table::timer, 1));
    if (first_time(state_.timers) > object_.now()) break;
    const uint64_t id = from_sortable(BytesView(first[0].key).substr(sizeof(uint64_t)));
    const std::string schedule = first[0].key.substr(2 * sizeof(uint64_t));
    if (schedule.starts_with(kScopeTimerMark)) {
      ASPEN_CHECK(fire_owners_timer(first[0], false));
    } else {
      ASPEN_CHECK(id != 0 ? fire(id) : fire_schedule(schedule));
    }
  }
  ASPEN_CHECK(serve_waiters());
  return purge_due();
}

}  // namespace aspen::coord::board
