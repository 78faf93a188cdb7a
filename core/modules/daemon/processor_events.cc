// A Processor's inputs on their way through the program, and the check of a replay.
#include "core/base/codes.h"
#include "core/base/mutant.h"
#include "core/modules/daemon/event_headers.h"
#include "core/modules/daemon/processor.h"

namespace aspen::daemon {

void Processor::dispatch(Batch batch, bool logged, TimeNs now) {
  unsaved_.since = std::min(unsaved_.since, now);
  const bool idle = batch.processed + 1 == batch.first;
  for (uint64_t position = batch.first; Input & input : batch.inputs) {
    if (logged) {
      unsaved_.events += ASPEN_BUGGIFY("daemon-checkpoint-early") ? kCheckpointEvents / 4 : 1;
      unsaved_.bytes += input.cost();
    }
    queued_.push_back({position++, batch.epoch, batch.time, logged, idle, false, std::move(input)});
  }
}

// Without a version, a call may have been answered although its outcome was not stored.
bool Processor::is_replay(const Queued& item) const {
  if (is_copy(item) || history.has(item.position)) return true;
  if (item.epoch == owner_.epoch) return false;
  return item.position <= survived_ ||
         (before_.version == 0 && !before_.paused && item.began_at_once && item.input.wants_reply);
}

std::optional<Work> Processor::next(TimeNs now) {
  while (!queued_.empty() && queued_.front().position <= gate_) {
    if (queued_.front().position == 0) {
      if (held_) break;
      queued_.pop_front();
      return run_snapshot(now);
    }
    if (limits_lookahead_ && std::ssize(running_) * event_time_ >= kLookaheadTime) break;
    // An input that may bypass the program waits for the answers before it.
    const bool is_timer = queued_.front().input.kind == EventKind::timer;
    if ((is_timer || queued_.front().input.quarantined) && !running_.empty()) break;
    Queued item = std::move(queued_.front());
    queued_.pop_front();
    Input& input = item.input;
    const bool is_retried = input.source && input.source->sequence == 0;
    if (input.quarantined || (is_timer && !is_retried && !timers_.current(input))) {
      timers_.fire(input, item.time);
      std::vector<Effect> none;
      add_effects(item, history.take(item.position), {.kind = Outcome::Kind::skipped}, none, now);
      complete({.error = Error(code::REMOTE_ERROR, input.data)});
      continue;
    }
    Work work{.name = name_,
              .data = input.data,
              .channel = input.channel,
              .position = item.position,
              .missed = input.missed,
              .event = input.kind,
              .source = input.source ? input.source->daemon : "",
              .cause = input.source ? input.source->cause : "",
              .time = item.time,
              .replaying = is_replay(item),
              .headers = input.headers};
    if (standing_by_) survived(item.position);
    if (running_.empty()) working_since_ = now;
    running_.push_back(std::move(item));
    return work;
  }
  return {};
}

std::optional<Verdict> Processor::time_out(DurationNs limit) const {
  if (running_.empty() || busy_with() == 0) return {};
  const Queued& item = running_.front();
  const bool has_finished = is_copy(item) || history.has(item.position) || item.position <= survived_;
  if (has_finished && !ASPEN_MUTANT("daemon-replay-times-out")) return {};
  return Verdict{.kind = Verdict::Kind::crash,
                 .position = item.position,
                 .logged = item.logged,
                 .is_message = item.input.kind == EventKind::message,
                 .is_call = item.input.wants_reply,
                 .reason = fmt::format("it did not finish within the event timeout of {} s",
                                       static_cast<double>(limit) / kSecond)};
}

void Processor::excuse() {
  if (!running_.empty() && !crashes_on_error()) running_.front().excused = true;
}

bool Processor::tolerates(Difference difference, const Queued& item) const {
  if (difference == Difference::none || ASPEN_MUTANT("daemon-replay-unchecked")) return true;
  if (before_.accepted) return true;
  if (version_ != 0 || before_.version != 0) return false;
  return difference < Difference::stopped_raising || item.excused;
}

std::string Processor::explain(Difference difference, const Queued& item, const std::string& error) const {
  const std::string code = version_ == before_.version
                               ? ""
                               : fmt::format(" by version {} instead of {}", version_, before_.version);
  return fmt::format("event {} {} when it was replayed{} on node {}{}", item.position, to_string(difference),
                     code, owner_.host.short_string(),
                     error.empty() ? "" : " (" + error.substr(0, kReasonBytesMax / 2) + ")");
}

Verdict Processor::finish(Result<Bytes> result, std::vector<Effect> effects, TimeNs now) {
  const Queued item = std::move(running_.front());
  running_.pop_front();
  const DurationNs took = now - std::exchange(working_since_, now);
  if (item.logged) unsaved_.work_time += took;
  event_time_ += (took - event_time_) / 4;
  timers_.fire(item.input, item.time);
  if (result) {
    if (const Result<> set = timers_.apply(effects, item.time); !set) result = std::unexpected(set.error());
  }
  const bool had_effects = !effects.empty();
  if (!result) effects.clear();
  Verdict verdict{.position = item.position,
                  .logged = item.logged,
                  .is_new = item.epoch == owner_.epoch,
                  .raised = !result,
                  .is_message = item.input.kind == EventKind::message,
                  .is_call = item.input.wants_reply};
  const auto conclude = [&verdict](Verdict::Kind kind, std::string reason) {
    verdict.kind = kind;
    verdict.reason = std::move(reason);
    return std::move(verdict);
  };
  if (verdict.is_new) {
    counted.busy += took;
    ++counted.processed;
    counted.failed += result ? 0 : 1;
  }

  const std::string error = result ? "" : result.error().message;
  const std::optional<Outcome> first = history.take(item.position);
  Outcome outcome = settings().is_volatile ? Outcome{} : outcome_of(result, effects);
  const Difference difference = first ? compare(*first, outcome) : Difference::none;
  if (!tolerates(difference, item)) return conclude(Verdict::Kind::diverge, explain(difference, item, error));
  if (!result && crashes_on_error()) return conclude(Verdict::Kind::crash, error);
  if (difference != Difference::none && divergence_.position == 0 && !before_.accepted) {
    divergence_ = {item.position, explain(difference, item, error)};
    verdict.reason = "may have another state than before: " + divergence_.text;
  } else if (!result && !item.input.wants_reply && !first && !is_copy(item)) {
    verdict.reason = fmt::format("raised on event {}: {}", item.position, error);
  }

  if (!result && (!first || first->kind == Outcome::Kind::raised)) add_failed(item, error, had_effects);
  add_effects(item, first, std::move(outcome), effects, now);
  const auto asked = std::ranges::find(effects, EffectKind::exit, &Effect::kind);
  if (asked != effects.end() && difference != Difference::effects &&
      (item.position > from_.record.exit_position || verdict.is_new)) {
    verdict.reply = reply_of(std::move(result));
    return conclude(Verdict::Kind::exit, asked->name);
  }
  complete(reply_of(std::move(result)));
  return verdict;
}

// A caller gets the error, but those who wait for the event's outputs and timers do not.
void Processor::add_failed(const Queued& item, const std::string& error, bool had_effects) {
  if (item.input.wants_reply && !had_effects) return;
  if (item.epoch != owner_.epoch && ASPEN_MUTANT("daemon-replay-keeps-nothing")) return;
  const std::string reason = fmt::format("it raised, and its changes of state remain{}: {}",
                                         had_effects ? " without its outputs and timers" : "", error);
  failed_.push_back({.suspect = {item.position, 1},
                     .reason = reason,
                     .time = item.time,
                     .input = item.input,
                     .epoch = item.epoch});
  failed_bytes_ += item.input.cost() + reason.size();
}

void Processor::drop_failed(uint64_t through) {
  for (; !failed_.empty() && failed_.front().suspect.position <= through; failed_.pop_front())
    failed_bytes_ -= failed_.front().input.cost() + failed_.front().reason.size();
}

Reply Processor::reply_of(Result<Bytes> result) const {
  if (!result)
    return {.error = Error(code::REMOTE_ERROR,
                           fmt::format("{} raised: {}", label(name_), result.error().message))};
  if (result->size() <= kEventBytesMax) return {.data = std::move(*result)};
  return {.error = Error(Code::LIMIT_EXCEEDED, Applied::MAYBE,
                         fmt::format("the reply of {} is {} bytes; at most {}", label(name_), result->size(),
                                     kEventBytesMax))};
}

// A replayed input can only repeat the outputs of its first run, under their numbers. So whatever it does,
// receivers neither take an old output again nor mistake a new one for old.
void Processor::add_effects(const Queued& item, const std::optional<Outcome>& first, Outcome outcome,
                            std::vector<Effect>& effects, TimeNs now) {
  std::vector<Effect*> made;
  for (Effect& effect : effects) {
    if (is_output(effect)) made.push_back(&effect);
  }
  const auto add = [&](size_t index) {
    Effect& effect = *made[index];
    Cause cause{name_, from_.life, item.position, index, {effect.kind == EffectKind::publish, effect.name}};
    if (item.input.source)
      cause.parent = codec::decode<Cause>(item.input.source->cause, "cause").value_or(Cause{}).hash;
    outputs.add(std::move(cause), std::move(effect.data), settings().is_volatile ? item.epoch : 0,
                trace_context(item.input.headers));
  };
  if (first && !ASPEN_MUTANT("daemon-replay-renumbers-outputs")) {
    const std::map<uint64_t, size_t> pairs = match_outputs(*first, outcome);
    for (uint64_t sequence = first->sequence; sequence > first->sequence_before(); --sequence)
      counted.outputs_dropped += sequence > from_.record.delivered && !pairs.contains(sequence) ? 1 : 0;
    for (const auto& [sequence, index] : pairs) {
      outputs.continue_after(sequence - 1);
      add(index);
    }
    outputs.continue_after(first->sequence);
    miscounts_ = false;
    return;
  }
  if (miscounts_ && !is_copy(item) && !before_.unchecked)
    outputs.continue_after(std::max(outputs.last(), (item.position - 1) * kEffectsMax));
  for (size_t index = 0; index < made.size(); ++index) add(index);
  if (first || settings().is_volatile) return;
  miscounts_ = is_copy(item);
  if (miscounts_) return;
  // A caller's next event usually comes soon, and the outcome shares its write.
  DurationNs delay = kOutcomeDelay;
  if (!made.empty()) delay = item.input.wants_reply ? kOutcomeDelay / 10 : 0;
  if (version_ != 0 && item.input.wants_reply) delay = 0;
  outcome.sequence = outputs.last();
  history.add(item.position, std::move(outcome), now + delay);
}

void Processor::complete(Reply reply) {
  if (version_ != 0 && !ASPEN_MUTANT("daemon-replies-unrecorded"))
    inbox.show_through(history.stored_position());
  inbox.finish(std::move(reply));
}

void Processor::commit_outcomes() {
  history.commit();
  if (version_ != 0 && !ASPEN_MUTANT("daemon-replies-unrecorded"))
    inbox.show_through(history.stored_position());
}

}  // namespace aspen::daemon
