// The part of Jobs that talks to workflows, and that their handlers call.
#include "core/module/access.h"
#include "core/module/tasks.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/policy.h"
#include "core/modules/jobs/runs/run.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {
namespace {

module::Ordered<StepState> worker_has_ended() {
  return module::ready<StepState>(StepState{.stop = true});
}

// For at most kHolderRecheckTime, because a holder also takes signals again when it continues as a new run.
rt::Task<Result<>> await_holder(rt::Cx& cx, module::SystemStore& store, board::JobRef holder) {
  const Bytes key = board::row_key(holder.kind, board::Table::job, coord::sortable(holder.id));
  for (uint64_t revision = 0;;) {
    ASPEN_CO_TRY(const kv::GetReply got, co_await store.wait(cx, key, revision));
    if (!got.record) co_return Result<>();
    ASPEN_CO_TRY(const board::JobRow job, codec::decode<board::JobRow>(got.record->value, "job"));
    if (job.ended()) co_return Result<>();
    revision = got.revision;
  }
}

// Until the row is gone.
rt::Task<Result<>> await_erasure(rt::Cx& cx, module::SystemStore& store, Bytes key) {
  for (uint64_t revision = 0;;) {
    ASPEN_CO_TRY(const kv::GetReply got, co_await store.wait(cx, key, revision));
    if (!got.record) co_return Result<>();
    revision = got.revision;
  }
}

// The answer erases the request's mark. The job's end does not, so it looks at the job now and then.
rt::Task<Result<board::Mail>> await_answer(rt::Cx& cx, module::SystemStore& store, board::JobRef job,
                                           uint64_t number) {
  const auto key = [&job](const Bytes& rest) { return board::row_key(job.kind, board::Table::flow, rest); };
  const Bytes mark_key = key(board::request_key(job.id, number));
  const Bytes answer_key = key(board::answer_prefix(job.id) + coord::sortable(number));
  const Bytes job_key = board::row_key(job.kind, board::Table::job, coord::sortable(job.id));
  for (bool has_ended = false;;) {
    const TimeNs recheck_at = cx.after(kHolderRecheckTime);
    const auto wait = [&](rt::Cx& task) { return await_erasure(task, store, mark_key); };
    Result<> erased;
    if (!has_ended) erased = co_await module::within(cx, kHolderRecheckTime, wait);
    if (erased) {
      ASPEN_CO_TRY(const kv::GetReply answer, co_await store.get(cx, {answer_key}));
      if (answer.record) co_return codec::decode<board::Mail>(answer.record->value, "answer");
      if (has_ended) co_return fail(Code::CANCELLED, "the job has ended");
      ASPEN_CO_TRY(const kv::GetReply mark, co_await store.get(cx, {mark_key}));
      if (!mark.record) co_return fail(Code::NOT_FOUND, "the job or its answer is no longer kept");
    }
    ASPEN_CO_CHECK(co_await cx.sleep_until(recheck_at));
    ASPEN_CO_TRY(const kv::GetReply row, co_await store.get(cx, {job_key}));
    const auto state = codec::decode<board::JobRow>(row.record.value_or(kv::Record()).value, "job");
    has_ended = !state || state->ended();
  }
}

}  // namespace

Result<module::Ordered<board::Outcome>> Jobs::submit_addressed(const std::string& kind,
                                                               board::Operation operation,
                                                               const SubmitOptions& options) {
  if (options.owner != nullptr)
    return aspen::fail(Code::INVALID_ARGUMENT,
                       "a scope's job has no active id or signal; use node.jobs.submit");
  if (!options.active_id.empty()) ASPEN_CHECK(module::check_name("active id", options.active_id));
  if (!options.signal_name.empty()) ASPEN_CHECK(module::check_name("signal name", options.signal_name));
  ASPEN_CHECK(check_readable("the signal's value", options.signal_value, options.signal_json));
  if (options.signal_value.size() > board::kInlineResultBytesMax)
    return std::unexpected(board::signal_too_large(options.signal_value.size()));
  auto& submit = std::get<board::Submit>(operation);
  if (!submit.headers) submit.headers.emplace();
  submit.address.emplace(options.active_id, options.signal_name,
                         Value{options.signal_value, options.signal_json});
  ASPEN_TRY(const auto line, courier(kind));
  return [this, kind, operation,
          sent = line->submit(operation)](rt::Cx& cx) mutable -> rt::Task<Result<board::Outcome>> {
    ASPEN_CO_TRY(board::Outcome outcome, co_await sent(cx));
    while (outcome.changed) {
      const board::JobRef holder{kind, outcome.first_id};
      const Result<> ended = co_await module::within(
          cx, kHolderRecheckTime, [&](rt::Cx& task) { return await_holder(task, *context_.store, holder); });
      Result<> ready;
      if (ended) ready = cx.checkpoint();
      if (!ended) ready = co_await cx.sleep(kRetryPause);
      if (!ready) {
        co_return std::unexpected(
            Error(ready.error().code, Applied::NO,
                  fmt::format("job {} has the active id, and is still ending; wait longer, or terminate it",
                              holder.to_string())));
      }
      ASPEN_CO_TRY(outcome, co_await run(cx, kind, operation));
    }
    co_return outcome;
  };
}

Result<module::Ordered<board::Outcome>> Jobs::send_signal(const std::string& id, board::Signal signal,
                                                          bool asks) {
  ASPEN_TRY(const board::JobRef job, check_id(id));
  ASPEN_CHECK(context_.identity.membership.require(crypto::Permission::job, job.kind));
  ASPEN_CHECK(module::check_name("signal name", signal.name));
  ASPEN_CHECK(check_readable("the signal's value", signal.data, signal.json));
  if (signal.data.size() > board::kInlineResultBytesMax)
    return std::unexpected(board::signal_too_large(signal.data.size()));
  ASPEN_TRY(const auto line, courier(job.kind));
  signal.id = job.id;
  return asks ? line->submit(board::Ask{std::move(signal)}) : line->submit(std::move(signal));
}

module::Ordered<Value> Jobs::request(const std::string& id, const std::string& name, Bytes value, bool json) {
  auto sent = send_signal(id, {0, name, std::move(value), json}, true);
  if (!sent) return module::ready<Value>(forward_error(std::move(sent)));
  return [this, id, name, sent = *std::move(sent)](rt::Cx& cx) mutable -> rt::Task<Result<Value>> {
    ASPEN_CO_TRY(const board::Outcome asked, co_await sent(cx));
    Result<board::Mail> answer =
        co_await await_answer(cx, *context_.store, board::JobRef::parse(id).value(), asked.first_id);
    if (answer && answer->error.empty()) co_return std::move(answer->value);
    if (answer)
      co_return aspen::fail(code::REMOTE_ERROR, "the request {} to job {} failed: {}", name, id,
                            answer->error);
    co_return std::unexpected(
        Error(answer.error().code, Applied::MAYBE,
              fmt::format("the request {} to job {} has no answer: {}", name, id, answer.error().message)));
  };
}

module::Ordered<> Jobs::signal(const std::string& id, const std::string& name, Bytes value, bool json) {
  auto sent = send_signal(id, {0, name, std::move(value), json}, false);
  if (!sent) return module::ready<void>(forward_error(std::move(sent)));
  return [sent = *std::move(sent)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await sent(cx));
    co_return Result<>();
  };
}

module::Ordered<StepState> Jobs::wait(uint64_t worker, uint64_t token, const std::string& name,
                                      DurationNs timeout) {
  Worker* found = find_worker(worker);
  return found != nullptr ? found->wait(token, name, timeout) : worker_has_ended();
}

module::Ordered<StepState> Jobs::start_child(uint64_t worker, uint64_t token, const std::string& kind,
                                             Bytes payload, bool json, const HookOptions& options) {
  Worker* found = find_worker(worker);
  if (found == nullptr) return worker_has_ended();
  return found->start_child(token, kind, {std::move(payload), json}, options);
}

module::Ordered<StepState> Jobs::join_child(uint64_t worker, uint64_t token, const std::string& child) {
  Worker* found = find_worker(worker);
  return found != nullptr ? found->join_child(token, child) : worker_has_ended();
}

module::Ordered<StepState> Jobs::continue_as_new(uint64_t worker, uint64_t token, Bytes payload, bool json) {
  if (Result<> readable = check_readable("the new run's payload", payload, json); !readable)
    return module::ready<StepState>(forward_error(std::move(readable)));
  Worker* found = find_worker(worker);
  return found != nullptr ? found->continue_as_new(token, {std::move(payload), json}) : worker_has_ended();
}

rt::Task<Result<StepState>> Jobs::version(rt::Cx& cx, uint64_t worker, uint64_t token, std::string name) {
  if (find_worker(worker) == nullptr) co_return StepState{.stop = true};
  const std::shared_ptr<Worker> kept = find_worker(worker)->shared_from_this();
  co_return co_await kept->version(cx, token, std::move(name));
}

void Jobs::rename(uint64_t worker, uint64_t token, std::string former, std::string name) {
  if (const std::shared_ptr<Run> run = find_run(worker, token))
    return run->rename(std::move(former), std::move(name));
  if (Worker* found = find_worker(worker)) found->rename_step(token, std::move(former), std::move(name));
}

rt::Task<Result<Value>> Jobs::result_in(rt::Cx& cx, uint64_t worker, uint64_t token, std::string id) {
  ASPEN_CO_TRY(const board::JobRef job, check_id(id));
  if (find_worker(worker) == nullptr || find_worker(worker)->kind() != job.kind)
    co_return co_await result(cx, std::move(id));
  const std::shared_ptr<Worker> kept = find_worker(worker)->shared_from_this();
  std::optional<Result<Value>> outcome;
  Result<> deadlock;
  rt::Region region(cx);
  kept->count_wait(token, 1);
  region.spawn("job result", module::Ordered<>([&](rt::Cx& task) -> rt::Task<Result<>> {
                 outcome = co_await result(task, id);
                 region.cancel({rt::CancelKind::user, "the wait has ended"});
                 co_return Result<>();
               }));
  region.spawn("job deadlock", module::Ordered<>([&](rt::Cx& task) -> rt::Task<Result<>> {
                 const Result<> ended = co_await kept->detect_deadlock(task, token, job);
                 if (task.cancelled()) co_return Result<>();
                 deadlock = ended;
                 region.cancel({rt::CancelKind::user, "the job cannot start"});
                 co_return Result<>();
               }));
  co_await region.close();
  kept->count_wait(token, -1);
  ASPEN_CO_CHECK(std::move(deadlock));
  if (outcome) co_return *std::move(outcome);
  ASPEN_CO_CHECK(cx.checkpoint());
  co_return aspen::fail(Code::OVERLOADED, "the node runs too many tasks");
}

}  // namespace aspen::jobs
