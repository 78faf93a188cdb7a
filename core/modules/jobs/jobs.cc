#include "core/modules/jobs/jobs.h"

#include "core/base/defaults_gen.h"
#include "core/base/log.h"
#include "core/crypto/tag_rules.h"
#include "core/kv/limits.h"
#include "core/module/access.h"
#include "core/module/tasks.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/coord/limits.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/holdup.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/owned.h"
#include "core/modules/jobs/policy.h"
#include "core/modules/jobs/worker.h"
#include "core/rt/semaphore.h"
#include "core/rt/timeout.h"

namespace aspen::jobs {
namespace {

constexpr DurationNs kJobsDrainTime = 2 * kSecond;  // for unsent results, when the node closes

Error failure_of(const board::JobRef& reference, const board::JobRow& job, size_t failed) {
  const std::string id = reference.to_string();
  if (job.status == board::Status::cancelled) {
    const std::string caveat =
        job.error.substr(std::min(job.error.find(board::kCaveatMark), job.error.size()));
    const bool has_cause = job.error.starts_with(fmt::format("{},", board::kCancelledCause));
    const std::string rest = has_cause ? job.error.substr(board::kCancelledCause.size()) : caveat;
    return {Code::CANCELLED,
            fmt::format("job {} was cancelled{}", id, job.cancelling ? rest : ": " + job.error)};
  }
  const std::string attempts = failed > 1 ? fmt::format(" after {} attempts", failed) : "";
  return {code::REMOTE_ERROR, fmt::format("job {} failed{}: {}", id, attempts, job.error)};
}

// Requires: `operation` is a Submit that is within its limits.
Result<> add_headers(board::Operation& operation, const SubmitOptions& options) {
  if (options.headers.empty()) return {};
  auto& submit = std::get<board::Submit>(operation);
  submit.headers.emplace(options.headers);
  Result<> valid = module::check_headers(options.headers);
  if (valid && !board::Weight().add(operation)) {
    valid = fail(Code::LIMIT_EXCEEDED,
                 "{} jobs with {} bytes of headers each are too many for one call; split it",
                 submit.payloads.size(), module::header_bytes(options.headers));
  }
  if (valid || !options.headers_optional) return valid;
  submit.headers.reset();
  return {};
}

// Requires: `operation` is a Submit that is within its limits.
Result<> add_rights(board::Operation& operation, const SubmitOptions& options,
                    const module::Context& context) {
  auto& submit = std::get<board::Submit>(operation);
  ASPEN_TRY(std::optional<board::Rights> rights,
            choose_rights(stated_rights(options), submit.policy, context));
  if (!rights) return {};
  submit.set_rights(*std::move(rights));
  if (board::Weight().add(operation)) return {};
  return fail(Code::LIMIT_EXCEEDED,
              "{} jobs with {} bytes of rights each are too many for one call; split it",
              submit.payloads.size(), submit.rights->bytes());
}

}  // namespace

struct Jobs::State {
  template <typename T>
  struct Running {
    std::shared_ptr<T> part;
    rt::Join<> task;
    bool closed = false;
  };

  explicit State(rt::Region& region) : result_waits(region, kResultWaitsMax, "waits for job results") {}

  std::map<std::string, Running<Courier>> couriers;
  std::map<uint64_t, Running<Worker>> workers;
  uint64_t last_worker = 0;
  WorkerCounters counters;
  rt::Semaphore result_waits;
  std::optional<rt::Join<>> sampler;
  bool stopped = false;
};

Jobs::Jobs(const module::Context& context, coord::Client& client, blob::Blobs& blobs, Options options)
    : context_(context),
      client_(client),
      blobs_(blobs),
      options_(std::move(options)),
      state_(std::make_unique<State>(context.background)) {}

Jobs::~Jobs() = default;

rt::Task<Result<>> Jobs::start(rt::Cx& /*cx*/) {
  if (!options_.has_replica) co_return Result<>();
  state_->sampler = context_.background.spawn("job sampler", [this](rt::Cx& task) { return sample(task); });
  co_return Result<>();
}

rt::Task<Result<>> Jobs::stop(rt::Cx& cx) {
  state_->stopped = true;
  const rt::CancelReason reason{rt::CancelKind::shutdown, "the node is closing"};
  if (state_->sampler) state_->sampler->cancel(reason);
  auto workers = std::exchange(state_->workers, {});
  auto couriers = state_->couriers;
  DurationNs patience = kJobsDrainTime;
  for (auto& [id, worker] : workers) {
    if (worker.part->running() > 0) patience = kHandBackTime;
    worker.part->close();  // all of them first, so that none gets another's jobs
  }
  for (auto& [id, worker] : workers) worker.part->hand_back();
  std::ignore = co_await rt::timeout(cx, patience, [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (const auto& [id, worker] : workers) ASPEN_CO_CHECK(co_await worker.part->wait_drained(task));
    for (const auto& [kind, courier] : couriers) ASPEN_CO_CHECK(co_await courier.part->drain(task));
    co_return Result<>();
  });
  for (auto& [id, worker] : workers) worker.task.cancel(reason);
  for (auto& [kind, courier] : couriers) courier.task.cancel(reason);
  co_return Result<>();
}

void Jobs::list_activities(module::Activities& into) {
  for (const auto& [id, worker] : state_->workers) worker.part->list_handlers(into);
}

module::Counters Jobs::status() const {
  module::Counters counters = sampled_.read(context_.executor.env().wall_now());
  counters["workers"] = state_->workers.size();
  counters["handlers_running"] = 0;
  for (const auto& [id, worker] : state_->workers) counters["handlers_running"] += worker.part->running();
  counters["attempts_total"] = state_->counters.attempts;
  counters["attempt_failures_total"] = state_->counters.failures;
  counters["handed_back_total"] = state_->counters.handed_back;
  counters["diverged_total"] = state_->counters.diverged;
  counters["worker_restarts_total"] = state_->counters.restarts;
  return counters;
}

Result<> Jobs::check_kind(std::string_view kind) const {
  return client_.check_or_admin(coord::Kind::job_board, board::object_name(kind));
}

Result<board::JobRef> Jobs::check_id(std::string_view id) const {
  ASPEN_TRY(board::JobRef job, board::JobRef::parse(id));
  ASPEN_CHECK(check_kind(job.kind));
  return job;
}

Result<std::shared_ptr<Courier>> Jobs::courier(const std::string& kind) {
  if (state_->stopped) return std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closing"));
  auto& couriers = state_->couriers;
  if (const auto found = couriers.find(kind); found != couriers.end()) return found->second.part;
  ASPEN_CHECK(check_kind(kind));
  if (couriers.size() >= kKindsInUseMax)
    return aspen::fail(Code::OVERLOADED, "this node uses {} job kinds at once; try again later",
                       kKindsInUseMax);
  auto made = std::make_shared<Courier>(client_, kind);
  auto task = context_.background.spawn("job courier", [this, kind, made](rt::Cx& cx) -> rt::Task<Result<>> {
    const Result<> ended = co_await Courier::run(cx, made, state_->couriers.size() > kKindsInUseMax / 8);
    state_->couriers.erase(kind);
    co_return ended;
  });
  couriers[kind] = {made, std::move(task)};
  return made;
}

rt::Task<Result<board::Outcome>> Jobs::run(rt::Cx& cx, std::string kind, board::Operation operation) {
  ASPEN_CO_TRY(const auto line, courier(kind));
  auto sent = line->submit(std::move(operation));
  co_return co_await sent(cx);
}

rt::Task<Result<>> Jobs::run_alone(rt::Cx& cx, std::string kind, board::Operation operation) {
  ASPEN_CO_CHECK(courier(kind));  // checks the name and the permission
  board::Batch batch{.atomic = true};
  batch.operations.push_back(std::move(operation));
  ASPEN_CO_CHECK(co_await client_.run(cx, board::make_step(kind, std::move(batch))));
  co_return Result<>();
}

rt::Task<Result<bool>> Jobs::configure_kind(rt::Cx& cx, std::string kind, board::Configure settings) {
  ASPEN_CO_CHECK(check_duration("time for retries", settings.retry_for));
  ASPEN_CO_CHECK(check_duration("retention of failed jobs", settings.failed_retention));
  if (settings.retry_for == 0 && settings.failed_retention == 0) co_return false;
  const Result<> stored = co_await run_alone(cx, kind, settings);
  // An App has `retry_for` by default, and must start during an upgrade too.
  if (stored) co_return true;
  if (stored.error().code != Code::UNSUPPORTED || settings.failed_retention != 0)
    co_return std::unexpected(stored.error());
  aspen::log(LogLevel::warn, "job kind {} ignores retry_for: {}", kind, stored.error().message);
  co_return false;
}

module::Ordered<std::vector<Submitted>> Jobs::submit(const std::string& kind, std::vector<Bytes> payloads,
                                                     bool json, const SubmitOptions& options) {
  const size_t count = payloads.size();
  const auto send = [&]() -> Result<module::Ordered<board::Outcome>> {
    for (const Bytes& payload : payloads) ASPEN_CHECK(check_readable("the payload", payload, json));
    board::Submit submit{std::move(payloads), json, {}, options.delay, options.dedup_id};
    ASPEN_TRY(submit.policy, policy_of(options, context_.defaults));
    ASPEN_CHECK(check_duration("delay", options.delay));
    if (!options.dedup_id.empty()) ASPEN_CHECK(module::check_name("deduplication id", options.dedup_id));
    for (const std::string& id : options.after) {
      ASPEN_TRY(board::JobRef dependency, check_id(id));
      submit.after.insert(std::move(dependency));
    }
    const size_t dependencies = submit.after.size();
    board::Operation operation = std::move(submit);
    board::Weight weight;
    const bool fits = weight.add(operation);
    ASPEN_CHECK(check_payload(weight.bytes));
    if (!fits || count > board::kBatchJobsMax || dependencies > board::kDependenciesMax) {
      return aspen::fail(
          Code::LIMIT_EXCEEDED,
          "cannot submit {} jobs with {} dependencies each; one call takes at most {} jobs, or {} "
          "dependencies in all",
          count, dependencies, board::kBatchJobsMax, board::kDependenciesMax);
    }
    ASPEN_CHECK(add_headers(operation, options));
    ASPEN_CHECK(add_rights(operation, options, context_));
    if (!options.active_id.empty() || !options.signal_name.empty())
      return submit_addressed(kind, std::move(operation), options);
    if (options.owner != nullptr)
      return submit_owned(*options.owner, options.scope, kind, std::move(operation));
    ASPEN_TRY(const auto line, courier(kind));
    return line->submit(std::move(operation), options.headers_optional);
  };
  auto sent = send();
  if (!sent) return module::ready<std::vector<Submitted>>(forward_error(std::move(sent)));
  return
      [kind, count, sent = *std::move(sent)](rt::Cx& cx) mutable -> rt::Task<Result<std::vector<Submitted>>> {
        ASPEN_CO_TRY(const board::Outcome outcome, co_await sent(cx));
        std::vector<Submitted> jobs;
        for (size_t i = 0; i < count; ++i)
          jobs.push_back({board::JobRef{kind, outcome.first_id + i}.to_string()});
        co_return jobs;
      };
}

rt::Task<Result<Value>> Jobs::result(rt::Cx& cx, std::string id) {
  ASPEN_CO_TRY(const board::JobRef reference, check_id(id));
  const Bytes key = board::row_key(reference.kind, board::Table::job, coord::sortable(reference.id));
  // An id is never used twice and a succeeded job never changes, so the leader's row needs no round of
  // heartbeats. Its absence does, and so does a failure, which a retry ends: that leader may have been
  // replaced.
  Result<kv::GetReply> first = co_await context_.store->wait(cx, key, 0);
  if (first ? !first->record : first.error().code == Code::PERMISSION_DENIED)
    first = co_await context_.store->get(cx, {key});
  ASPEN_CO_TRY(kv::GetReply got, std::move(first));
  for (bool confirmed = false;;) {
    if (!got.record) co_return std::unexpected(board::no_such_job(reference));
    ASPEN_CO_TRY(board::JobRow job, codec::decode<board::JobRow>(got.record->value, "job"));
    if (job.status == board::Status::succeeded) {
      if (job.blob.empty()) co_return std::move(job.result);
      ASPEN_CO_TRY(job.result.data, co_await read_result_blob(cx, context_, blobs_, reference, job.blob));
      co_return std::move(job.result);
    }
    if (job.ended() && confirmed) {
      size_t failed = job.attempt;
      // A workflow also starts after each wait, and to compensate.
      if (job.workflow && job.status == board::Status::failed && failed > 1) {
        const Result<std::vector<Failure>> kept = co_await failures(cx, id);
        failed = kept && job.attempt <= board::kFailuresMax ? kept->size() : 0;
      }
      co_return std::unexpected(failure_of(reference, job, failed));
    }
    confirmed = job.ended();
    if (confirmed) {
      ASPEN_CO_TRY(got, co_await context_.store->get(cx, {key}));
      continue;
    }
    const auto turn = co_await state_->result_waits.acquire(cx);
    Result<kv::GetReply> changed = turn ? Result<kv::GetReply>() : std::unexpected(turn.error());
    if (turn) changed = co_await context_.store->wait(cx, key, got.revision);
    if (!changed && coord::is_overdue(cx, changed.error())) {
      const Result<std::string> holdup = co_await client_.explain(
          cx,
          [store = context_.store, reference](rt::Cx& task) { return find_holdup(task, *store, reference); });
      co_return aspen::fail(
          changed.error().code, "job {} did not finish before the deadline: {}", id,
          holdup ? *holdup
                 : fmt::format("it was {} when last seen; {}",
                               board::kStatusNames[static_cast<size_t>(job.status)], holdup.error().message));
    }
    ASPEN_CO_TRY(got, std::move(changed));
  }
}

rt::Task<Result<Cancelled>> Jobs::cancel(rt::Cx& cx, std::string id) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  ASPEN_CO_TRY(const board::Outcome outcome, co_await run(cx, job.kind, board::Cancel{job.id}));
  co_return Cancelled{outcome.changed};
}

rt::Task<Result<uint64_t>> Jobs::work(rt::Cx& cx, std::string kind, WorkerOptions options) {
  if (options.concurrency == 0) options.concurrency = 1;
  options.turns = options.turns && options.workflow;
  if (options.lease == 0) options.lease = coord::kTtlDefault;
  if (options.defaults.empty() && options_.defaults != Defaults())
    options.defaults = options_.defaults.release();
  if (!options.defaults.empty()) ASPEN_CO_CHECK(Defaults::of(options.defaults));
  ASPEN_CO_CHECK(check_value(defaults::kReplayChecks, options.replay_checks));
  ASPEN_CO_CHECK(check_value(defaults::kOnError, options.on_error));
  ASPEN_CO_CHECK(check_value(defaults::kStepPolicy, options.step_policy));
  ASPEN_CO_CHECK(check_policy(options.steps()));
  ASPEN_CO_CHECK(crypto::parse_allow(options.allow));
  if (options.confines && options.workflow)
    co_return aspen::fail(Code::INVALID_ARGUMENT, "a workflow cannot be confined; leave out `confines`");
  if (options.requires_rights && !options.confines)
    co_return aspen::fail(Code::INVALID_ARGUMENT, "only a worker that `confines` can require rights");
  if (options.strict && options.lenient)
    co_return aspen::fail(Code::INVALID_ARGUMENT, "the worker is both strict and lenient; set one of them");
  if (options.concurrency > board::kBatchJobsMax)
    co_return aspen::fail(Code::LIMIT_EXCEEDED, "the concurrency is {}; at most {}", options.concurrency,
                          board::kBatchJobsMax);
  if (options.lease < limits::kLeaseTtlMin || options.lease > limits::kLeaseTtlMax) {
    co_return aspen::fail(Code::INVALID_ARGUMENT,
                          "the worker's lease is {} ms; it must be 100 ms to 365 days",
                          options.lease / kMillisecond);
  }
  options.tags.insert(options.tags.end(), options_.tags.begin(), options_.tags.end());
  const crypto::TagRules& rules = context_.identity.membership.tags;
  for (const std::string& tag : crypto::required_tags(rules)) {
    if (std::ranges::count(options.tags, tag) == 0) options.tags.push_back(tag);
  }
  ASPEN_CO_CHECK(check_tags(options.tags, board::kWorkerTagsMax));
  ASPEN_CO_CHECK(crypto::check_claim(rules, std::set<std::string>(options.tags.begin(), options.tags.end())));
  const board::Configure settings{options.retry_for, options.failed_retention};
  ASPEN_CO_TRY(const bool is_stored, co_await configure_kind(cx, kind, settings));
  if (!is_stored) options.retry_for = 0;
  if (state_->workers.size() >= kWorkersMax)
    co_return aspen::fail(Code::LIMIT_EXCEEDED, "this node has {} job workers; close some", kWorkersMax);
  ASPEN_CO_TRY(auto line, courier(kind));
  auto worker = std::make_shared<Worker>(
      Worker::Services{context_, client_, blobs_, state_->counters, options_.actors, options_.tickets},
      std::move(line), std::move(kind), std::move(options));
  // An outage can outlast the lease. The worker holds nothing yet, so it takes another.
  Result<> opened = co_await worker->open(cx);
  while (!opened && opened.error().code == code::FENCED) {
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
    opened = co_await worker->open(cx);
  }
  ASPEN_CO_CHECK(opened);
  const uint64_t id = ++state_->last_worker;
  auto task = context_.background.spawn("job worker", [this, id, worker](rt::Cx& own) -> rt::Task<Result<>> {
    const Result<> ended = co_await worker->run(own);
    // One that failed stays until it is closed, to report why.
    if (const auto found = state_->workers.find(id); found != state_->workers.end() && found->second.closed)
      state_->workers.erase(found);
    co_return ended;
  });
  state_->workers[id] = {std::move(worker), std::move(task)};
  co_return id;
}

Worker* Jobs::find_worker(uint64_t worker) const {
  const auto found = state_->workers.find(worker);
  return found != state_->workers.end() ? found->second.part.get() : nullptr;
}

rt::Task<Result<std::vector<Request>>> Jobs::next_requests(rt::Cx& cx, uint64_t worker) {
  if (find_worker(worker) == nullptr) co_return std::vector<Request>();
  const std::shared_ptr<Worker> kept = find_worker(worker)->shared_from_this();
  co_return co_await kept->next(cx);
}

void Jobs::succeed(uint64_t worker, uint64_t token, Bytes result, bool json) {
  if (const Result<> readable = check_readable("the result", result, json); !readable)
    return fail(worker, token, readable.error().message, true);
  if (Worker* found = find_worker(worker)) found->succeed(token, {std::move(result), json});
}

void Jobs::fail(uint64_t worker, uint64_t token, std::string error, bool permanent) {
  if (Worker* found = find_worker(worker)) found->fail(token, std::move(error), permanent);
}

void Jobs::fail_traced(uint64_t worker, uint64_t token, std::string error, const std::string& trace,
                       bool logged, bool permanent) {
  if (Worker* found = find_worker(worker)) found->fail(token, std::move(error), permanent, trace, logged);
}

void Jobs::release(uint64_t worker, uint64_t token) {
  if (Worker* found = find_worker(worker)) found->release(token);
}

rt::Task<Result<AttemptTicket>> Jobs::ticket(rt::Cx& cx, uint64_t worker, uint64_t token) {
  Worker* found = find_worker(worker);
  if (found == nullptr) co_return aspen::fail(code::FENCED, "the worker has ended");
  ASPEN_CO_TRY(const auto leased, found->ticket(token));
  ASPEN_CO_TRY(std::string text, co_await leased->issue(cx));
  co_return AttemptTicket{std::move(text)};
}

void Jobs::progress(uint64_t worker, uint64_t token, uint32_t percent, std::string note) {
  if (Worker* found = find_worker(worker)) found->progress(token, percent, std::move(note));
}

void Jobs::log(uint64_t worker, uint64_t token, const std::string& text) {
  if (Worker* found = find_worker(worker)) found->log(token, text);
}

module::Ordered<StepState> Jobs::begin_step(uint64_t worker, uint64_t token, const std::string& name,
                                            bool compensable) {
  Worker* found = find_worker(worker);
  if (found == nullptr) return module::ready<StepState>(StepState{.stop = true});
  return found->begin_step(token, name, compensable ? board::StepRole::compensable : board::StepRole::plain);
}

module::Ordered<StepState> Jobs::begin_compensation(uint64_t worker, uint64_t token, const std::string& key) {
  Worker* found = find_worker(worker);
  if (found == nullptr) return module::ready<StepState>(StepState{.stop = true});
  return found->begin_step(token, key, board::StepRole::compensation);
}

module::Ordered<> Jobs::record_step(uint64_t worker, uint64_t token, const std::string& key, Bytes value,
                                    bool json) {
  Worker* found = find_worker(worker);
  if (found == nullptr) return module::ready<void>(aspen::fail(code::FENCED, "the worker has ended"));
  if (Result<> readable = check_readable("the step's result", value, json); !readable)
    return module::ready(std::move(readable));
  return found->record_step(token, key, {std::move(value), json});
}

module::Ordered<StepState> Jobs::sleep(uint64_t worker, uint64_t token, DurationNs duration) {
  Worker* found = find_worker(worker);
  return found != nullptr ? found->sleep(token, duration) : module::ready<StepState>(StepState{.stop = true});
}

module::Ordered<Compensation> Jobs::unwind(uint64_t worker, uint64_t token, const std::string& compensated) {
  if (Worker* found = find_worker(worker)) return found->unwind(token, compensated);
  if (compensated.empty()) return module::ready<Compensation>(Compensation());
  return module::ready<Compensation>(aspen::fail(code::FENCED, "the worker has ended"));
}

void Jobs::close_worker(uint64_t worker) {
  const auto found = state_->workers.find(worker);
  if (found == state_->workers.end()) return;
  found->second.closed = true;
  found->second.part->close();
  if (found->second.task.done()) state_->workers.erase(found);
}

void Jobs::hand_back(uint64_t worker) {
  close_worker(worker);
  if (Worker* found = find_worker(worker)) found->hand_back();
}

rt::Task<Result<Count>> Jobs::drain_worker(rt::Cx& cx, uint64_t worker, DurationNs grace) {
  close_worker(worker);
  if (find_worker(worker) == nullptr) co_return Count();
  const std::shared_ptr<Worker> kept = find_worker(worker)->shared_from_this();
  ASPEN_CO_TRY(const uint64_t handed_back, co_await kept->drain(cx, grace));
  co_return Count{handed_back};
}

}  // namespace aspen::jobs
