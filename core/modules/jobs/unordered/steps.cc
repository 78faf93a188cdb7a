// The steps of an unordered run: reads and writes the store for the decisions of replay.h.
#include "core/base/printable.h"
#include "core/base/utf8.h"
#include "core/module/tasks.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/runs/commands.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {

Result<> Worker::check_step(std::string_view name, size_t size_max) const {
  if (!options_.workflow)
    return aspen::fail(Code::INVALID_ARGUMENT, "only a workflow has steps; start the worker as a workflow");
  if (!name.empty() && name.size() <= size_max) return {};
  return aspen::fail(Code::INVALID_ARGUMENT, "the step name {} must have 1 to {} bytes",
                     quoted(name, board::kLabelBytesMax), board::kLabelBytesMax);
}

module::Ordered<StepState> Worker::begin_step(uint64_t token, const std::string& name, board::StepRole role) {
  const bool compensates = role == board::StepRole::compensation;  // then `name` is a step's key
  if (Result<> valid = check_step(name, board::kLabelBytesMax * (compensates ? 2 : 1)); !valid)
    return module::ready<StepState>(forward_error(std::move(valid)));
  return count_step(token, name, role);
}

module::Ordered<StepState> Worker::count_step(uint64_t token, const std::string& name, board::StepRole role) {
  Attempt* attempt = find(token);
  if (attempt == nullptr) return module::ready<StepState>(StepState{.stop = true});
  return [self = shared_from_this(), token, key = attempt->replay.begin(name, role), role](rt::Cx& cx) {
    return self->look_up_step(cx, token, key, role);
  };
}

// Only this attempt can add steps, so the pages need not be of one revision.
rt::Task<Result<>> Worker::load_steps(rt::Cx& cx, uint64_t token) {
  while (find(token) != nullptr && find(token)->loading) ASPEN_CO_CHECK(co_await replayed_.wait(cx));
  if (find(token) == nullptr || !find(token)->delivery.has_steps) co_return Result<>();
  find(token)->loading = true;
  const Bytes prefix =
      board::row_key(kind_, board::Table::step, coord::sortable(find(token)->delivery.receipt.id));
  const auto add = [this, token](Bytes key, BytesView row) -> Result<> {
    ASPEN_TRY(board::StepRow step, codec::decode<board::StepRow>(row, "step"));
    if (Attempt* attempt = find(token)) attempt->replay.load(std::move(key), std::move(step.value));
    return {};
  };
  Result<> loaded;
  for (bool again = true; again;) {
    loaded = co_await scan_rows(cx, *services_.context.store, prefix, add);
    again = !loaded && loaded.error().retryable() && find(token) != nullptr;
    if (again) again = (co_await cx.sleep(kRetryPause)).has_value();
  }
  if (Attempt* attempt = find(token)) {
    attempt->loading = false;
    attempt->delivery.has_steps = !loaded;
    if (loaded) attempt->replay.end_loading();
  }
  replayed_.notify_all();
  co_return loaded;
}

rt::Task<Result<StepState>> Worker::look_up_step(rt::Cx& cx, uint64_t token, std::string key,
                                                 board::StepRole role) {
  ASPEN_CO_CHECK(co_await load_steps(cx, token));
  Attempt* attempt = find(token);
  size_t ahead = 0;
  // A parallel branch may yet reach the steps that are ahead.
  for (TimeNs until = 0;
       attempt != nullptr && attempt->rules.strict && role != board::StepRole::compensation &&
       !attempt->revoked && !attempt->parting && attempt->replay.overtakes(key);
       attempt = find(token)) {
    if (std::exchange(ahead, attempt->replay.ahead().size()) != attempt->replay.ahead().size())
      until = cx.after(kBranchTime);
    if (cx.now() < until) {
      ASPEN_CO_CHECK(co_await module::wait_until(cx, replayed_, until));
    } else {
      pause_run(token, changed_code(fmt::format("the code comes to {}, which is new, before {}",
                                                Replay::describe(key),
                                                Replay::describe(*attempt->replay.ahead().rbegin()))));
    }
  }
  check_lease(token);
  if (attempt == nullptr || attempt->parting) co_return StepState{.stop = true};
  replayed_.notify_all();
  co_return attempt->replay.decide(std::move(key), role, attempt->revoked);
}

// Without these records, a replay would take a step that failed or was slower than another for a new one.
void Worker::record_open_steps(Attempt& attempt) {
  if (!attempt.rules.strict) return;
  for (std::string& key : attempt.replay.leave_open())
    courier_->send(board::Record{attempt.delivery.receipt, std::move(key)});
}

module::Ordered<> Worker::record_step(uint64_t token, const std::string& key, Value value) {
  Attempt* attempt = find(token);
  if (attempt == nullptr)
    return module::ready<void>(aspen::fail(code::FENCED, "the attempt has been answered"));
  if (value.data.size() > board::kPayloadBytesMax) {
    return module::ready<void>(aspen::fail(
        Code::LIMIT_EXCEEDED, "the step's value is {} bytes; at most {}; return a blob's digest instead",
        value.data.size(), board::kPayloadBytesMax));
  }
  const std::optional<board::StepRole> role = attempt->replay.end(key);
  if (!role) {
    return module::ready<void>(aspen::fail(Code::INVALID_ARGUMENT,
                                           "step {} has not begun, or is recorded already",
                                           quoted(key, board::kLabelBytesMax)));
  }
  if (*role == board::StepRole::compensation) value = {};
  record_open_steps(*attempt);
  const CallPtr call = courier_->send(board::Record{attempt->delivery.receipt, key, *role, std::move(value)});
  return [self = shared_from_this(), call](rt::Cx& cx) { return self->await_recorded(cx, call); };
}

bool Worker::parts_instead_of_success(uint64_t token) {
  const Attempt* attempt = find(token);
  if (attempt->rules.strict && !attempt->parting && !attempt->delivery.compensating &&
      !attempt->replay.ahead().empty())
    pause_run(token,
              changed_code("the code ends before " + Replay::describe(*attempt->replay.ahead().rbegin())));
  return find(token) == nullptr || part(token);
}

void Worker::rename_step(uint64_t token, std::string former, std::string name) {
  if (Attempt* attempt = find(token)) attempt->replay.rename(std::move(former), std::move(name));
}

rt::Task<Result<StepState>> Worker::version(rt::Cx& cx, uint64_t token, std::string name) {
  ASPEN_CO_CHECK(check_step(name, board::kLabelBytesMax));
  ASPEN_CO_CHECK(co_await load_steps(cx, token));
  Attempt* attempt = find(token);
  if (attempt == nullptr || attempt->parting) co_return StepState{.stop = true};
  std::optional<Value> record;
  const bool is_new = attempt->replay.version(name, record);
  if (record) {
    record_open_steps(*attempt);
    const CallPtr call =
        courier_->send(board::Record{attempt->delivery.receipt, board::marked(board::kVersionMark, name),
                                     board::StepRole::plain, *std::move(record)});
    const Result<> recorded = co_await await_recorded(cx, call);
    if (!recorded) {
      // The function must not go on as if it were recorded.
      fail(token, "its version could not be recorded: " + recorded.error().message, false);
      co_return StepState{.stop = true};
    }
  }
  co_return StepState{.recorded = is_new};
}

rt::Task<Result<>> Worker::check_compensated(rt::Cx& cx, uint64_t token) {
  if (find(token) == nullptr || !find(token)->rules.strict) co_return Result<>();
  const Bytes key =
      board::row_key(kind_, board::Table::job, coord::sortable(find(token)->delivery.receipt.id));
  ASPEN_CO_TRY(const kv::GetReply got, co_await services_.context.store->get(cx, {key}));
  const Attempt* attempt = find(token);
  if (!got.record || attempt == nullptr || attempt->revoked) co_return Result<>();
  ASPEN_CO_TRY(const board::JobRow job, codec::decode<board::JobRow>(got.record->value, "job"));
  if (job.uncompensated == 0) co_return Result<>();
  const std::set<std::string>& ahead = attempt->replay.ahead();
  pause_run(token, changed_code(ahead.empty() ? std::string("a step has lost its compensation")
                                              : "a compensation is due, and the code ends before " +
                                                    Replay::describe(*ahead.rbegin())));
  co_return Result<>();
}

module::Ordered<Compensation> Worker::unwind(uint64_t token, const std::string& compensated) {
  module::Ordered<> recorded =
      compensated.empty() ? module::ready<void>({}) : record_step(token, Replay::undo_key(compensated), {});
  return [self = shared_from_this(), token, done = compensated,
          recorded = std::move(recorded)](rt::Cx& cx) mutable -> rt::Task<Result<Compensation>> {
    ASPEN_CO_CHECK(co_await recorded(cx));
    ASPEN_CO_CHECK(co_await self->load_steps(cx, token));
    for (Attempt* attempt = self->find(token); attempt != nullptr; attempt = self->find(token)) {
      if (!attempt->delivery.compensating) co_return Compensation();
      attempt->replay.compensated(done);
      Compensation next = attempt->replay.next_compensation();
      if (next.key.empty()) break;
      ASPEN_CO_TRY(const StepState step, co_await self->look_up_step(cx, token, Replay::undo_key(next.key),
                                                                     board::StepRole::compensation));
      if (step.stop) break;
      if (!step.recorded) co_return next;
      done = std::move(next.key);
    }
    ASPEN_CO_CHECK(co_await self->check_compensated(cx, token));
    // This fails a revoked attempt, and the board fails one whose replay missed a step.
    self->succeed(token, {});
    co_return Compensation();
  };
}

}  // namespace aspen::jobs
