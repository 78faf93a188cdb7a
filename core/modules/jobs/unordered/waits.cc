// What an unordered run waits for: a time, a signal or a child.
#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/modules/jobs/job_scan.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/policy.h"
#include "core/modules/jobs/worker.h"
#include "core/rt/backoff.h"

namespace aspen::jobs {

module::Ordered<StepState> Worker::own_step(uint64_t token, const std::string& name, Result<> valid,
                                            OwnStep then) {
  if (valid) valid = check_step(name, board::kTextBytesMax / 2);
  if (!valid) return module::ready<StepState>(forward_error(std::move(valid)));
  return [self = shared_from_this(), token, then = std::move(then),
          begun = count_step(token, name, board::StepRole::plain)](
             rt::Cx& cx) mutable -> rt::Task<Result<StepState>> {
    ASPEN_CO_TRY(StepState step, co_await begun(cx));
    if (step.stop || step.skipped) co_return step;
    Attempt* attempt = self->find(token);
    if (attempt == nullptr) co_return StepState{.stop = true};
    attempt->replay.end(step.key);  // the board records it
    co_return co_await then(cx, std::move(step));
  };
}

rt::Task<Result<StepState>> Worker::make_step(rt::Cx& cx, uint64_t token, board::Operation operation) {
  for (rt::Backoff backoff(kRetryPause, kQuotaPauseMax);;) {
    Attempt* attempt = find(token);
    if (attempt == nullptr || attempt->revoked) co_return StepState{.stop = true};
    record_open_steps(*attempt);
    const CallPtr call = courier_->send(operation);
    Result<board::Outcome> outcome = co_await call->wait(cx);
    if (outcome && outcome->deliveries.empty()) co_return StepState();
    if (outcome) {
      Value& value = outcome->deliveries[0].payload;
      co_return StepState{.recorded = true, .data = std::move(value.data), .json = value.json};
    }
    const Error error = outcome.error();
    if (error.code == Code::UNSUPPORTED) await_upgrade(token, error);
    if (error.code == code::FENCED || error.code == Code::UNSUPPORTED) co_return StepState{.stop = true};
    if (!is_transient(error, Repeat::record)) co_return std::unexpected(error);
    ASPEN_CO_CHECK(cx.checkpoint());
    ASPEN_CO_CHECK(co_await pause_for_quota(cx, error, backoff.next()));
  }
}

module::Ordered<StepState> Worker::sleep(uint64_t token, DurationNs duration) {
  Result<> valid;
  if (duration > board::kDurationMax)
    valid = aspen::fail(Code::INVALID_ARGUMENT, "a workflow sleeps for at most 3650 days");
  return own_step(token, std::string(board::kSleepName), std::move(valid),
                  [this, token, duration](rt::Cx& /*cx*/, StepState step) -> rt::Task<Result<StepState>> {
                    if (step.recorded) co_return step;
                    suspend(token, std::move(step.key), duration, {});
                    co_return StepState{.stop = true};
                  });
}

rt::Task<Result<std::optional<board::Mail>>> Worker::receive(rt::Cx& cx, uint64_t token, StepState step,
                                                             std::string mailbox, DurationNs timeout) {
  const std::string key = step.key;
  if (!step.recorded) {
    board::Receive request{find(token)->delivery.receipt, key, mailbox};
    ASPEN_CO_TRY(step, co_await make_step(cx, token, std::move(request)));
  }
  if (step.recorded) {
    ASPEN_CO_TRY(board::Mail mail, codec::decode<board::Mail>(step.data, "mail"));
    co_return std::optional(std::move(mail));
  }
  if (!step.stop)
    suspend(token, board::marked(board::kOpenMark, key), timeout, codec::encode(board::Awaiting{mailbox}));
  co_return std::optional<board::Mail>();
}

module::Ordered<StepState> Worker::wait(uint64_t token, const std::string& name, DurationNs timeout) {
  Result<> valid = module::check_name("signal name", name);
  if (valid) valid = check_duration("timeout", timeout);
  return own_step(
      token, board::marked(board::kSignalName, name), std::move(valid),
      [this, token, name, timeout](rt::Cx& cx, StepState step) -> rt::Task<Result<StepState>> {
        ASPEN_CO_TRY(auto mail, co_await receive(cx, token, std::move(step), name, timeout));
        if (!mail) co_return StepState{.stop = true};
        if (mail->timed_out) {
          co_return aspen::fail(Code::DEADLINE_EXCEEDED, "the signal {} did not arrive within {} s", name,
                                in_seconds(timeout));
        }
        co_return StepState{.recorded = true, .data = std::move(mail->value.data), .json = mail->value.json};
      });
}

module::Ordered<StepState> Worker::start_child(uint64_t token, const std::string& kind, Value payload,
                                               const HookOptions& options) {
  board::Spawn spawn{.kind = kind, .payload = std::move(payload)};
  const auto check = [&]() -> Result<> {
    ASPEN_CHECK(module::check_name("job kind", kind));
    ASPEN_CHECK(services_.context.identity.membership.require(crypto::Permission::job, kind));
    ASPEN_TRY(spawn.policy, check_policy(options, defaults_));
    if (stated_rights(options))
      return aspen::fail(Code::UNSUPPORTED, "only an ordered run gives rights to a child; start a new run");
    ASPEN_CHECK(check_readable("the payload", spawn.payload.data, spawn.payload.json));
    return check_payload(spawn.payload.data.size());
  };
  Result<> valid = check();
  return own_step(token, board::marked(board::kChildName, kind), std::move(valid),
                  [this, token, spawn = std::move(spawn)](
                      rt::Cx& cx, StepState step) mutable -> rt::Task<Result<StepState>> {
                    if (step.recorded) co_return step;
                    spawn.receipt = find(token)->delivery.receipt;
                    spawn.key = std::move(step.key);
                    co_return co_await make_step(cx, token, std::move(spawn));
                  });
}

// The blob's pin ends with the child's retention, so its content becomes a step.
rt::Task<Result<StepState>> Worker::copy_result(rt::Cx& cx, uint64_t token, std::string child,
                                                board::Mail mail) {
  module::Ordered<StepState> begun =
      count_step(token, board::marked(board::kBlobName, child), board::StepRole::plain);
  ASPEN_CO_TRY(StepState step, co_await begun(cx));
  if (step.stop || step.recorded) co_return step;
  ASPEN_CO_TRY(board::JobRef reference, board::JobRef::parse(child));
  ASPEN_CO_TRY(step.data, co_await read_result_blob(cx, services_.context, services_.blobs,
                                                    std::move(reference), mail.blob));
  step.json = mail.value.json;
  step.recorded = true;
  module::Ordered<> recorded = record_step(token, step.key, {step.data, step.json});
  ASPEN_CO_CHECK(co_await recorded(cx));
  co_return step;
}

module::Ordered<StepState> Worker::join_child(uint64_t token, const std::string& child) {
  return own_step(
      token, board::marked(board::kJoinName, child), {},
      [this, token, child](rt::Cx& cx, StepState step) -> rt::Task<Result<StepState>> {
        ASPEN_CO_CHECK(board::JobRef::parse(child));
        ASPEN_CO_TRY(auto mail, co_await receive(cx, token, std::move(step), board::child_mailbox(child), 0));
        if (!mail) co_return StepState{.stop = true};
        if (!mail->error.empty()) co_return aspen::fail(code::REMOTE_ERROR, "{}", mail->error);
        if (!mail->blob.empty()) co_return co_await copy_result(cx, token, child, *std::move(mail));
        co_return StepState{.recorded = true, .data = std::move(mail->value.data), .json = mail->value.json};
      });
}

module::Ordered<StepState> Worker::continue_as_new(uint64_t token, Value payload) {
  Result<> valid;
  if (payload.data.size() > board::kContinuedBytesMax) {
    valid = aspen::fail(Code::LIMIT_EXCEEDED,
                        "the new run's payload is {} bytes; at most {}; pass a blob's digest instead",
                        payload.data.size(), board::kContinuedBytesMax);
  }
  return own_step(token, std::string(board::kContinueName), std::move(valid),
                  [this, token, next = board::Continued{std::move(payload)}](
                      rt::Cx& cx, StepState /*step*/) -> rt::Task<Result<StepState>> {
                    // An older cluster refuses this, and would take the suspension for a sleep.
                    ASPEN_CO_TRY(const StepState probed, co_await make_step(cx, token, board::Purge{}));
                    if (!probed.stop) suspend(token, {}, 0, codec::encode(next));
                    co_return StepState{.stop = true};
                  });
}

}  // namespace aspen::jobs
