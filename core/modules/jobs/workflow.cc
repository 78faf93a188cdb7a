// The steps of a workflow's attempt: reads and writes the store for the decisions of replay.h.
#include "core/base/utf8.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {

module::Ordered<StepState> Worker::begin_step(uint64_t token, const std::string& name, board::StepRole role) {
  const bool compensates = role == board::StepRole::compensation;  // then `name` is a step's key
  if (!options_.workflow) {
    return module::ready<StepState>(
        aspen::fail(Code::INVALID_ARGUMENT, "only a workflow has steps; start the worker as a workflow"));
  }
  if (name.empty() || name.size() > board::kLabelBytesMax * (compensates ? 2 : 1)) {
    return module::ready<StepState>(aspen::fail(Code::INVALID_ARGUMENT,
                                                "the step name {} must have 1 to {} bytes",
                                                quoted(name, board::kLabelBytesMax), board::kLabelBytesMax));
  }
  Attempt* attempt = find(token);
  if (attempt == nullptr) return module::ready<StepState>(StepState{.stop = true});
  return [self = shared_from_this(), token, key = attempt->replay.begin(name, role), role](rt::Cx& cx) {
    return self->look_up_step(cx, token, key, role);
  };
}

rt::Task<Result<StepState>> Worker::look_up_step(rt::Cx& cx, uint64_t token, std::string key,
                                                 board::StepRole role) {
  std::optional<Value> recorded;
  for (Attempt* attempt = find(token); attempt != nullptr && attempt->delivery.has_steps;
       attempt = find(token)) {
    const Bytes row =
        board::row_key(kind_, board::Table::step, coord::sortable(attempt->delivery.receipt.id) + key);
    const Result<kv::GetReply> got = co_await services_.context.store->get(cx, {row});
    if (!got && got.error().retryable()) {
      ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause));
      continue;
    }
    ASPEN_CO_CHECK(Result<kv::GetReply>(got));
    if (!got->record) break;
    ASPEN_CO_TRY(board::StepRow step, codec::decode<board::StepRow>(got->record->value, "step"));
    recorded = std::move(step.value);
    break;
  }
  Attempt* attempt = find(token);
  if (attempt != nullptr && hold_ != nullptr && hold_->lost()) revoke(token);  // the process was paused
  if (attempt == nullptr) co_return StepState{.stop = true};
  co_return attempt->replay.decide(std::move(key), role, std::move(recorded), attempt->revoked);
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
  const CallPtr call = courier_->send(board::Record{attempt->delivery.receipt, key, *role, std::move(value)});
  return [self = shared_from_this(), call](rt::Cx& cx) { return self->await_recorded(cx, call); };
}

module::Ordered<StepState> Worker::sleep(uint64_t token, DurationNs duration) {
  if (duration > board::kDurationMax)
    return module::ready<StepState>(
        aspen::fail(Code::INVALID_ARGUMENT, "a workflow sleeps for at most 3650 days"));
  return [self = shared_from_this(), token, duration,
          begun = begin_step(token, "\tsleep", board::StepRole::plain)](
             rt::Cx& cx) mutable -> rt::Task<Result<StepState>> {
    ASPEN_CO_TRY(StepState step, co_await begun(cx));
    if (step.stop || step.recorded) co_return step;
    self->finish(token, {.ending = board::Ending::sleep, .text = step.key, .delay = duration});
    co_return StepState{.stop = true};
  };
}

module::Ordered<Compensation> Worker::unwind(uint64_t token, const std::string& compensated) {
  module::Ordered<> recorded =
      compensated.empty() ? module::ready<void>({}) : record_step(token, Replay::undo_key(compensated), {});
  return [self = shared_from_this(), token, done = compensated,
          recorded = std::move(recorded)](rt::Cx& cx) mutable -> rt::Task<Result<Compensation>> {
    ASPEN_CO_CHECK(co_await recorded(cx));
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
    // This fails a revoked attempt, and the board fails one whose replay missed a step.
    self->succeed(token, {});
    co_return Compensation();
  };
}

}  // namespace aspen::jobs
