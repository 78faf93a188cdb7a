// The part of Turns that decides what follows the function's end: a retry, a pause, or compensations.
#include "core/base/mutant.h"
#include "core/modules/jobs/runs/turns.h"
#include "core/modules/jobs/unordered/replay.h"

namespace aspen::jobs {

void Turns::end(bool failed, uint64_t cause) {
  if (ended_) return;
  if (!failed) pass_optional_sleeps(false);
  ended_ = true;
  failed_ = failed;
  immediate_.clear();
  if (options_.reviews) return;
  if (!failed && options_.rules.pauses_on_branches && !failed_branches_.empty() &&
      !ASPEN_MUTANT("run-ignores-failed-branch"))
    pause_for_error(failed_branches_.begin()->second);
  if (failed && problem_.empty()) cause_ = judge(cause);
  if (failed) open_commands_.defer_calls();
  for (const auto& [number, issued] : open_commands_.all()) {
    Issued& one = *open_commands_.find(number);
    if (one.is_open() && (!one.is_work() || one.record == nullptr)) open_commands_.set_withdrawn(one, true);
    if (one.is_open() && one.record->tries > 0) dormant_.push_back(&one);
  }
}

Turns::Cause Turns::judge(uint64_t cause) {
  const Issued* one = open_commands_.find(cause);
  const bool is_recorded = one != nullptr && has_recorded_failure(*one);
  // A kind's `retry_for` also covers a step without a stated policy, while nothing depends on its failure.
  const bool tries_again =
      is_recorded && one->exhausted && options_.rules.retries_for_long && !is_acted_on(*one);
  reopen_for_retry(is_recorded ? one : nullptr, tries_again);
  if (cause == kPayloadCause) return Cause::payload;
  if (one == nullptr || one->record == nullptr) return Cause::own;
  if (one->command.kind == CommandKind::deadline) return Cause::command;
  if (has_value(*one)) return Cause::value;
  if (one->failure && one->failure->status == static_cast<uint32_t>(Code::LIMIT_EXCEEDED))
    return Cause::final;
  const bool is_step = one->command.kind == CommandKind::step;
  return is_recorded && !tries_again && (is_step || options_.rules.step_policy) ? Cause::final
                                                                                : Cause::command;
}

bool Turns::has_recorded_failure(const Issued& one) const {
  if (one.record == nullptr || !one.record->last_event || one.cancelled) return false;
  const Entry& event = scope_.events[*one.record->last_event].entry;
  return event.kind == EntryKind::outcome && event.status == static_cast<uint32_t>(code::REMOTE_ERROR);
}

// Otherwise a retry would get the same failure from the log, without having run the command.
void Turns::reopen_for_retry(const Issued* cause, bool is_now) {
  const auto mark = [this](const Issued& one, EntryKind kind) {
    if (one.record->kind || one.record->inherited) log_.require(open_commands_.append(one, {.kind = kind}));
  };
  const auto may_rerun = [this](const Issued& one) {
    return has_recorded_failure(one) &&
           (one.command.kind == CommandKind::step || options_.rules.reruns_children);
  };
  for (const auto& [number, one] : open_commands_.all()) {
    if (cause == nullptr || !may_rerun(*cause) || !may_rerun(one) || one.record->reopened) continue;
    if (&one != cause && is_acted_on(one)) continue;
    if (is_now && one.exhausted) {
      mark(one, EntryKind::reopen);
    } else if (one.command.kind == CommandKind::step) {
      if (!one.record->fatal) mark(one, EntryKind::fatal);
    } else if (!one.record->fatal) {
      log_.require(log_.append({{.kind = EntryKind::note,
                                 .key = std::string(board::kFatalKey),
                                 .scope = scope_name_,
                                 .text = one.key}}));
    }
  }
  for (const Issued* deadline : late_deadlines_) {
    if (interrupted_ && deadline->record->armed) mark(*deadline, EntryKind::reopen);
  }
}

FailureAction Turns::failure_action(bool permanent) const {
  const FailureAction plain =
      permanent || cause_ == Cause::final ? FailureAction::give_up : FailureAction::retry;
  if (options_.reviews || !scope_name_.empty() || !(ended_ || halted_)) return plain;
  const RunRules& rules = options_.rules;
  const bool is_behind = !ahead_.empty();  // the recorded run went on from here
  const bool pauses_replay = rules.strict && rules.pauses_replays;
  if (cause_ == Cause::value || cause_ == Cause::payload) {
    if (is_behind && (pauses_replay || rules.pauses_on_error)) return FailureAction::pause;
    return cause_ == Cause::value && rules.pauses_on_error ? FailureAction::pause : plain;
  }
  if (permanent || ASPEN_MUTANT("run-error-compensates")) return plain;
  if (cause_ != Cause::own)
    return rules.pauses_on_error && is_behind && !has_strays() ? FailureAction::pause : plain;
  if (rules.pauses_on_error) return FailureAction::pause_soon;
  const auto is_owed = [this](const auto& command) { return scope_.records.at(command.second).owed; };
  return pauses_replay && std::ranges::any_of(ahead_, is_owed) ? FailureAction::pause_at_last : plain;
}

std::vector<const Issued*> Turns::last_polls() const {
  std::vector<const Issued*> polls;
  if (!options_.rules.repeats_polls) return polls;
  size_t last_turn = 0;  // that has another command
  for (const auto& [number, one] : open_commands_.all()) {
    if (one.record == nullptr || !one.record->kind) continue;
    const bool is_empty_poll = one.command.is_poll() && one.record->last_event && !has_value(one);
    if (is_empty_poll) polls.push_back(&one);
    if (!is_empty_poll)
      last_turn = std::max<size_t>({last_turn, one.turn, one.record->last_event.value_or(0)});
  }
  std::erase_if(polls, [last_turn](const Issued* poll) { return *poll->record->last_event < last_turn; });
  return polls;
}

bool Turns::has_value(const Issued& one) const {
  const Record& record = *one.record;
  if (!record.last_event) return record.outcome && one.command.kind == CommandKind::step;
  const Entry& event = scope_.events[*record.last_event].entry;
  return event.kind == EntryKind::outcome && event.status == 0;
}

std::vector<Turns::Undo> Turns::compensations() const {
  std::map<std::pair<uint64_t, uint64_t>, Undo> by_position;
  for (const auto& [number, one] : open_commands_.all()) {
    if (one.record == nullptr || one.record->undone) continue;
    const Record& record = *one.record;
    Undo undo{{.kind = ActionKind::compensate, .command = number, .key = identity_.key_of(one.key, "")},
              one.key,
              one.command.tries()};
    if (one.command.kind == CommandKind::defer && record.kind) {
      by_position[{record.position, number}] = std::move(undo);
    } else if (one.command.compensable && has_value(one)) {
      const Event* event = record.last_event ? &scope_.events[*record.last_event] : nullptr;
      const Entry& outcome = event != nullptr ? event->entry : *record.outcome;
      undo.action.data = outcome.value.data;
      undo.action.json = outcome.value.json;
      undo.action.text = outcome.text;
      by_position[{event != nullptr ? event->position : 0, number}] = std::move(undo);
    }
  }
  std::vector<Undo> all;
  all.reserve(by_position.size());
  for (auto& [position, undo] : by_position) all.push_back(std::move(undo));
  return all;
}

std::string Turns::lost_compensation() const {
  for (const auto& [key, record] : scope_.records) {
    if (!record.owed) continue;
    const auto found = by_key_.find(key);
    if (found == by_key_.end())
      return changed_code("a compensation is due, and the code ends before " + Replay::describe(key));
    if (!found->second->command.compensable && record.kind != EntryKind::defer)
      return changed_code(describe(*found->second) + " has lost its compensation");
  }
  return "";
}

}  // namespace aspen::jobs
