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

module::Ordered<> Jobs::signal(const std::string& id, const std::string& name, Bytes value, bool json) {
  const auto send = [&]() -> Result<module::Ordered<board::Outcome>> {
    ASPEN_TRY(const board::JobRef job, check_id(id));
    ASPEN_CHECK(context_.identity.membership.require(crypto::Permission::job, job.kind));
    ASPEN_CHECK(module::check_name("signal name", name));
    ASPEN_CHECK(check_readable("the signal's value", value, json));
    if (value.size() > board::kInlineResultBytesMax)
      return std::unexpected(board::signal_too_large(value.size()));
    ASPEN_TRY(const auto line, courier(job.kind));
    return line->submit(board::Signal{job.id, name, std::move(value), json});
  };
  auto sent = send();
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
