// Suspends, pauses and parks the attempts of workflows, for both replay engines.
#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/base/log.h"
#include "core/base/loss.h"
#include "core/base/printable.h"
#include "core/base/utf8.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/pause_observer.h"
#include "core/modules/jobs/runs/run.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {

void Worker::suspend(uint64_t token, std::string key, DurationNs delay, Bytes suspension) {
  Attempt* attempt = find(token);
  if (attempt == nullptr || attempt->parting) return;
  attempt->parting = board::Finish{.ending = board::Ending::sleep,
                                   .result = {std::move(suspension)},
                                   .text = std::move(key),
                                   .delay = delay};
  if (!attempt->replay.is_running()) part(token);
}

bool Worker::part(uint64_t token) {
  Attempt* attempt = find(token);
  if (attempt == nullptr || attempt->revoked || !attempt->parting) return false;
  record_open_steps(*attempt);
  finish(token, *std::move(attempt->parting));
  return true;
}

// To a cluster of an earlier release this is a sleep whose step is recorded already.
void Worker::pause_run(uint64_t token, const std::string& reason) {
  const Attempt* attempt = find(token);
  const std::string error = board::marked(
      reason.starts_with(board::kRaisedMark) ? board::kPausedMark : board::kDivergedMark, reason);
  announce_pause(attempt->delivery.receipt.id, attempt->rules, error);
  log(token, error);
  suspend(token, attempt->replay.any_recorded(), kDivergedPause, codec::encode(board::Diverged{reason}));
}

void Worker::announce_pause(uint64_t id, const RunRules& rules, const std::string& error) {
  ++services_.counters.diverged;
  const std::string message =
      fmt::format("job {} is {}", board::JobRef{kind_, id}.to_string(), printable_message(error));
  if (pause_observer && rules.pauses_on_error) pause_observer(message);
  const TimeNs now = services_.context.executor.now();
  if (now < paused_warn_at_) return;
  paused_warn_at_ = now + kDivergedPause;
  report_loss("{}", message);
}

// Only the job's row knows whether this is its last attempt. If that cannot be read, a pause is the safe
// choice.
void Worker::fail_or_pause(uint64_t token, board::Finish failure, FailureAction failure_action) {
  Attempt& attempt = *find(token);
  attempt.uploading = true;
  attempt.run->fence();
  const Bytes key = board::row_key(kind_, board::Table::job, coord::sortable(attempt.delivery.receipt.id));
  services_.context.background.spawn(
      "workflow failure",
      [self = shared_from_this(), this, token, key, failure = std::move(failure),
       failure_action](rt::Cx& cx) mutable -> rt::Task<Result<>> {
        const Result<kv::GetReply> got = co_await services_.context.store->get(cx, {key});
        ASPEN_CO_CHECK(cx.checkpoint());
        if (!attempts_.contains(token)) co_return Result<>();
        attempts_.at(token).uploading = false;
        const auto job = codec::decode<board::JobRow>(got && got->record ? got->record->value : "", "job");
        uint32_t attempts = job && failure_action != FailureAction::pause ? job->policy.attempts_max : 0;
        if (failure_action == FailureAction::pause_soon)
          attempts = std::min(attempts, board::kAttemptsDefault);
        if (job && job->failures + 1 < attempts) {
          finish(token, std::move(failure));
        } else {
          if (!attempts_.at(token).rules.pauses_on_error)
            warn_of_conflict(defaults_, defaults::kReplayErrors,
                             "a strict workflow whose replay raises is paused");
          pause_run(token,
                    fmt::format("{}{}; deploy other code, or cancel the job to compensate its steps",
                                board::kRaisedMark, board::cut_text(failure.text, kPauseErrorBytesMax)));
        }
        co_return Result<>();
      });
}

void Worker::warn_node(uint64_t id, const std::string& text) {
  const TimeNs now = services_.context.executor.now();
  if (now < diverged_warn_at_) return;
  diverged_warn_at_ = now + kDivergedPause;
  report_loss("job {} {}", board::JobRef{kind_, id}.to_string(), printable_message(text));
}

void Worker::warn(uint64_t token, const std::string& text) {
  if (const Attempt* attempt = find(token)) warn_node(attempt->delivery.receipt.id, "warns: " + text);
  log(token, text);
}

void Worker::await_upgrade(uint64_t token, const Error& refusal) {
  log(token, "it waits for an upgrade: " + refusal.message);
  suspend(token, std::string(board::kUpgradeKey), kUpgradePause, {});
}

void Worker::park(uint64_t token, const board::Parked& parked) {
  const Attempt& attempt = *find(token);
  // The branch goes on when the run wakes, unless the run waits for a signal that this branch would cause.
  const bool may_hang = std::ranges::count(parked.waits, "signal", &board::Wait::kind) > 0;
  if (parked_.size() >= kParkedKnownMax) parked_.erase(parked_.begin());
  parked_[token] = {
      {.id = attempt.delivery.receipt.id, .attempt = attempt.delivery.attempt, .delay = kDivergedPause},
      may_hang && attempt.rules.strict && attempt.rules.checks_all,
      attempt.rules};
  finish(token, {.ending = board::Ending::sleep, .result = {codec::encode(parked)}});
}

void Worker::accuse(uint64_t token, const std::string& place) {
  auto known = parked_.extract(token);
  if (!known) return;
  board::Accuse& accusation = known.mapped().accusation;
  accusation.reason =
      stray_problem(fmt::format("the code goes on at {}", board::cut_text(place, board::kLabelBytesMax)));
  if (!known.mapped().pauses) return warn_node(accusation.id, "may be stuck, because " + accusation.reason);
  announce_pause(accusation.id, known.mapped().rules, board::marked(board::kDivergedMark, accusation.reason));
  courier_->send(std::move(accusation));
}

}  // namespace aspen::jobs
