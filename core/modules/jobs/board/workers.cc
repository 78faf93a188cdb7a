#include "core/modules/jobs/board/workers.h"

#include "core/base/assert.h"
#include "core/base/mutant.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

constexpr uint32_t kFirstWaiters = 4;  // are read before the whole line is

bool is_waiter(const Claim& claim) {
  return claim.waiting || claim.provisional;
}

bool has_capacity(const WorkerRow& worker) {
  return worker.held.size() < kBatchJobsMax && worker.revoked.size() < kBatchJobsMax;
}

Outcome fenced(const std::string& job) {
  return {Error(
      code::FENCED,
      fmt::format("this attempt of job {} is over: it was cancelled, timed out or lost its lease", job))};
}

}  // namespace

Result<> Workers::save() {
  for (const auto& [id, worker] : workers_) ASPEN_CHECK(object_.grant(id, codec::encode(worker)));
  return {};
}

Result<> Workers::open(ClaimId id, const Open& offer) {
  ASPEN_TRY(const auto claim, object_.find(id));
  if (claim) return fail(Code::ALREADY_EXISTS, "the worker of job kind {} exists already", tables_.kind);
  if (2 * state_.workers >= kClaimsPerKindMax)
    return fail(Code::LIMIT_EXCEEDED, "job kind {} has {} workers; close some", tables_.kind, state_.workers);
  ++state_.workers;
  return object_.grant(id, codec::encode(WorkerRow{offer}));
}

Result<WorkerRow*> Workers::find_worker(ClaimId id) {
  if (const auto found = workers_.find(id); found != workers_.end()) return &found->second;
  ASPEN_TRY(const auto claim, object_.find(id));
  if (!claim || is_waiter(*claim)) return nullptr;
  ASPEN_TRY(WorkerRow worker, codec::decode<WorkerRow>(claim->data, "worker"));
  return &(workers_[id] = std::move(worker));
}

Result<std::optional<JobRow>> Workers::find_running(Receipt receipt) {
  ASPEN_TRY(std::optional<JobRow> job, tables_.find(receipt.id));
  if (job && (job->token == 0 || (job->token != receipt.token && !ASPEN_MUTANT("job-accepts-stale-attempt"))))
    job.reset();
  return job;
}

Result<> Workers::abandon(const Claim& claim) {
  if (is_waiter(claim)) return release_handed(claim);
  ASPEN_TRY(const WorkerRow worker, codec::decode<WorkerRow>(claim.data, "worker"));
  --state_.workers;
  ASPEN_CHECK(remove_waiter({claim.id.lease, worker.waiter}, false));
  for (const uint64_t id : worker.held) {
    ASPEN_TRY(JobRow job, tables_.require(id));
    ASPEN_TEST_ASSERT(job.status == Status::running && job.worker == claim.id);
    ASPEN_CHECK(end_attempt(job));
    // A run that has failures but no error was paused. A rollback wakes it, perhaps for a worker it has
    // killed.
    const bool was_paused = job.workflow && job.error.empty() && tables_.ends_runs();
    if (was_paused && !ASPEN_MUTANT("run-fails-in-rollback")) job.failures = 0;
    ASPEN_CHECK(board_.lifecycle.fail_attempt(job, std::string(kWorkerLostCause), true, false));
    ASPEN_CHECK(tables_.store(job));
  }
  if (worker.revoked.empty() || !tables_.knows_descendants()) return {};
  return board_.holds.release({.tokens = {worker.revoked.begin(), worker.revoked.end()}});
}

Result<> Workers::remove_waiter(ClaimId id, bool releases) {
  ASPEN_TRY(const auto claim, object_.find(id));
  if (!claim || !is_waiter(*claim)) return {};
  ASPEN_CHECK(object_.remove(id));
  return releases ? release_handed(*claim) : Result<>();
}

// Once the lease has ended, the worker may have run the jobs, so their attempts count.
Result<> Workers::release_handed(const Claim& claim) {
  ASPEN_TRY(const bool lives, object_.alive(claim.id.lease));
  if (!claim.provisional || !lives) return {};
  ASPEN_TRY(const Grant grant, codec::decode<Grant>(claim.data, "grant"));
  for (const Delivery& delivery : grant.deliveries)
    ASPEN_CHECK(run(Finish{grant.worker, delivery.receipt, Ending::release}));
  return {};
}

// The highest priority, and among equals the lane that has waited longest.
Lane* Workers::best_lane(const WorkerRow& worker) {
  if (state_.paused()) return nullptr;
  const auto age = [](const Lane& lane) { return BytesView(lane.ready.front).substr(sizeof(uint64_t)); };
  Lane* best = nullptr;
  for (Lane& lane : state_.lanes) {
    if (lane.ready.size == 0 || !std::ranges::includes(worker.offer.tags, lane.tags)) continue;
    if (lane.ordered() && !worker.offer.has(kTurnsTag) && !ASPEN_MUTANT("workflow-old-worker-gets-run"))
      continue;
    if (best == nullptr || lane.priority() > best->priority() ||
        (lane.priority() == best->priority() && age(lane) < age(*best)))
      best = &lane;
  }
  return best;
}

Result<Outcome> Workers::deliver(const Take& take, WorkerRow& worker) {
  Outcome outcome;
  const auto wants = [&] {
    return outcome.deliveries.size() < take.count && has_capacity(worker) && tables_.bytes < kPayloadBytesMax;
  };
  for (Lane* lane = nullptr; wants() && (lane = best_lane(worker)) != nullptr;) {
    ASPEN_TRY(const auto rows,
              tables_.peek(lane->ready, Table::ready, take.count - outcome.deliveries.size()));
    for (const kv::KeyRecord& row : rows) {
      lane->ready.front = row.key;
      if (!wants()) break;
      ASPEN_TRY(JobRow job, tables_.require(from_sortable(row.record.value)));
      ASPEN_TEST_ASSERT(job.status == Status::ready);
      ASPEN_CHECK(board_.lifecycle.leave_lane(job));
      board_.lifecycle.set_status(job, Status::running);
      ++job.attempt;
      job.token = ++state_.last_number;
      job.worker = take.worker;
      job.node = worker.offer.node;
      ASPEN_TRY(std::optional<AttemptRights> rights, board_.rights.rights_for(job, worker.offer));
      // A workflow can replace its payload, and the new one would run with the submitter's rights.
      job.workflow = worker.offer.workflow && !(rights && asks_for_rights(job.policy));
      job.started = object_.now();
      if (job.policy.timeout != 0)
        ASPEN_CHECK(board_.lifecycle.set_timer(job, object_.now() + job.policy.timeout));
      ASPEN_CHECK(tables_.store(job));
      worker.held.insert(job.id);
      std::optional<Bytes> payload;
      if (job.payload_bytes > 0) {
        ASPEN_TRY(payload, object_.get(tables_.key(Table::payload, sortable(job.id))));
      }
      ASPEN_TRY(InputRow input, board_.details.read_input(job));
      if (worker.offer.label().empty()) input.headers.clear();
      tables_.bytes += job.payload_bytes + module::header_bytes(input.headers);
      ASPEN_TRY(const std::optional<Terms> terms, board_.flows.terms_for(job, worker.offer, lane->ordered()));
      outcome.deliveries.push_back({{job.id, job.token},
                                    {std::move(payload).value_or(""), job.json},
                                    job.attempt,
                                    job.steps > 0,
                                    job.compensating,
                                    job.tick,
                                    job.policy.retention,
                                    std::move(input.headers),
                                    terms,
                                    std::move(rights)});
    }
  }
  return outcome;
}

Result<Outcome> Workers::run(const Take& take) {
  ASPEN_TRY(WorkerRow * worker, find_worker(take.worker));
  ASPEN_TRY(const bool lives, object_.alive(take.worker.lease));
  if (worker == nullptr || !lives) return Outcome{Error(code::FENCED, "the worker's lease has ended")};
  if (worker->waiter != 0)
    ASPEN_CHECK(remove_waiter({take.worker.lease, std::exchange(worker->waiter, 0)}, false));
  if (best_lane(*worker) != nullptr || take.waiter == 0) return deliver(take, *worker);
  ASPEN_CHECK(object_.wait({take.worker.lease, take.waiter}, codec::encode(take)));
  worker->waiter = take.waiter;
  return Outcome{.position = object_.index()};
}

Result<Outcome> Workers::run(const Withdraw& withdraw) {
  ASPEN_CHECK(remove_waiter({withdraw.worker.lease, withdraw.waiter}, true));
  return Outcome();
}

Result<> Workers::serve_waiters() {
  for (const uint32_t limit : {kFirstWaiters, static_cast<uint32_t>(kClaimsPerKindMax)}) {
    if (!state_.unserved || state_.count(Status::ready) == 0 || state_.paused()) break;
    ASPEN_TRY(const std::vector<Claim> line, object_.line(limit));
    for (const Claim& claim : line) {
      if (state_.count(Status::ready) == 0) break;
      if (!tables_.has_room()) return {};
      ASPEN_TRY(const Take take, codec::decode<Take>(claim.data, "waiter"));
      const bool loaded = workers_.contains(take.worker);
      ASPEN_TRY(WorkerRow * worker, find_worker(take.worker));
      ASPEN_TRY(const bool lives, object_.alive(claim.id.lease));
      if (worker != nullptr && lives && best_lane(*worker) != nullptr) {
        ASPEN_TRY(Outcome outcome, deliver(take, *worker));
        Grant grant{take.worker, std::move(outcome.deliveries)};
        grant.details.detach(grant.deliveries);
        ASPEN_CHECK(object_.grant(claim.id, codec::encode(grant), true));
      } else if (!loaded) {
        workers_.erase(take.worker);  // unchanged, so it need not be saved
      }
    }
  }
  state_.unserved = false;
  return {};
}

Result<> Workers::revoke(const JobRow& job) {
  ASPEN_TRY(WorkerRow * worker, find_worker(job.worker));
  if (worker == nullptr) return {};
  if (worker->revoked.insert(job.token).second) ASPEN_CHECK(board_.holds.hold_for_handler(job));
  object_.signal(claim_key(job.worker, object_.name()));
  return {};
}

Result<> Workers::end_attempt(JobRow& job) {
  ASPEN_TRY(WorkerRow * worker, find_worker(job.worker));
  ASPEN_TEST_ASSERT(worker == nullptr || worker->held.contains(job.id));
  if (worker != nullptr) worker->held.erase(job.id);
  job.token = 0;
  return board_.lifecycle.set_timer(job, 0);
}

Result<Outcome> Workers::run(const Report& report) {
  ASPEN_TRY(std::optional<JobRow> job, find_running(report.receipt));
  if (!job) return fenced(tables_.name(report.receipt.id));
  if (report.progress) job->progress = *report.progress;
  ASPEN_CHECK(board_.details.add_lines(*job, report.lines, report.dropped));
  ASPEN_CHECK(tables_.store(*job));
  return Outcome();
}

Result<Outcome> Workers::run(const Record& record) {
  ASPEN_TRY(std::optional<JobRow> job, find_running(record.receipt));
  if (!job) return fenced(tables_.name(record.receipt.id));
  ASPEN_TRY(const bool added, board_.flows.add_step(*job, record));
  if (!added) return Outcome{too_many_steps()};
  ASPEN_CHECK(tables_.store(*job));
  return Outcome();
}

Result<Outcome> Workers::run(const Finish& finish) {
  std::optional<Suspension> suspension;
  if (finish.ending == Ending::sleep && !finish.result.data.empty() && tables_.keeps_details()) {
    Result<Suspension> decoded = codec::decode<Suspension>(finish.result.data, "suspension");
    if (!decoded) return Outcome{decoded.error()};
    if (std::holds_alternative<Parked>(*decoded) && !tables_.orders_runs())
      return Outcome{Error(Code::PROTOCOL, "only an ordered run is parked")};
    suspension = *std::move(decoded);
  } else if (finish.result.data.size() > kInlineResultBytesMax &&
             !(finish.ending == Ending::success && tables_.orders_runs())) {
    return Outcome{Error(Code::LIMIT_EXCEEDED, "a result of this size must be a blob")};
  }
  ASPEN_TRY(WorkerRow * worker, find_worker(finish.worker));
  if (worker != nullptr && worker->revoked.erase(finish.receipt.token) > 0)
    ASPEN_CHECK(board_.holds.on_handler_returned(finish.receipt.token));
  ASPEN_TRY(std::optional<JobRow> running, find_running(finish.receipt));
  if (!running) return fenced(tables_.name(finish.receipt.id));
  JobRow& job = *running;
  ASPEN_CHECK(end_attempt(job));
  bool releases = finish.ending == Ending::release;
  if (finish.ending == Ending::success && finish.delay > 0 && tables_.ends_runs()) {
    ASPEN_TRY(const FlowRow flow, board_.flows.read_flow(job));
    releases = std::cmp_greater_equal(flow.last_mail, finish.delay) && !ASPEN_MUTANT("run-ends-past-mail");
  }
  if (releases) --job.attempt;

  Result<> done;
  if (job.cancelling && !job.compensating) {
    done = board_.lifecycle.give_up(job);
  } else if (releases) {
    done = board_.lifecycle.enqueue(job, 0);
  } else if (suspension && job.workflow) {
    done =
        std::visit([&](const auto& how) { return board_.workflows.suspend(job, finish, how); }, *suspension);
  } else if (finish.ending == Ending::sleep) {
    ASPEN_TRY(const bool added, board_.flows.add_step(job, {.key = finish.text}));
    done = added ? board_.lifecycle.enqueue(job, object_.now() + finish.delay)
                 : board_.lifecycle.fail_attempt(job, too_many_steps().message, false, false);
  } else if (finish.ending != Ending::success) {
    done = board_.lifecycle.fail_attempt(job, finish.text, finish.ending == Ending::failure, true,
                                         finish.result.data);
  } else if (job.compensating && job.uncompensated > 0) {
    done = board_.lifecycle.fail_attempt(
        job, fmt::format("the replay did not reach {} of the recorded steps", job.uncompensated), true, true);
  } else if (job.compensating) {
    done = board_.lifecycle.give_up(job);
  } else {
    job.result = finish.result;
    job.blob = finish.text;
    job.error.clear();
    done = board_.lifecycle.end(job, Status::succeeded);
  }
  ASPEN_CHECK(std::move(done));
  ASPEN_CHECK(tables_.store(job));
  return Outcome();
}

}  // namespace aspen::coord::board
