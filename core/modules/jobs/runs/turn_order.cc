// The part of Turns that decides what the function gets next.
#include "core/base/mutant.h"
#include "core/modules/jobs/replay.h"
#include "core/modules/jobs/runs/turns.h"

namespace aspen::jobs {

std::vector<Action> Turns::next(TimeNs now, WallNs horizon) {
  std::vector<Action> actions = std::exchange(stops_, {});
  commitments_.expire(now, actions);
  Verdict verdict;
  while (!halted_ && std::holds_alternative<std::monostate>(verdict)) {
    verdict = check_turn();
    if (halted_ || !std::holds_alternative<std::monostate>(verdict)) break;
    if (turn_ >= stored_events_) go_live();
    commitments_.start(now, false, actions);
    if (turn_ == scope_.events.size()) {
      const bool changed = commitments_.end_wait(horizon);
      commitments_.release_outcomes();
      if (turn_ == scope_.events.size() && changed) continue;
    }
    verdict = turn_ < scope_.events.size() ? pass_event() : Blocked();
  }
  release_outcomes(horizon);
  if (halted_ && !refusals_.empty()) {
    verdict = std::move(refusals_.front());
    refusals_.pop_front();
  }
  Action* outcome = std::get_if<Action>(&verdict);
  if (outcome == nullptr) commitments_.start(now, halted_, actions);
  // The function may start something beside a step.
  for (Action& action : actions)
    action.alone = action.alone && outcome == nullptr && turn_ == scope_.events.size();
  if (outcome != nullptr) actions.push_back(std::move(*outcome));
  return actions;
}

void Turns::release_outcomes(WallNs horizon) {
  if (halted_ || !waits_.due(horizon)) commitments_.release_outcomes();
}

Turns::Verdict Turns::check_turn() {
  while (!immediate_.empty()) {
    auto [one, event] = std::move(immediate_.front());
    immediate_.pop_front();
    if (!one->ended) return event ? deliver(*one, *event) : answer_version(*one);
  }
  if (is_missing() || (options_.reviews && turn_ >= stored_events_ && !ahead_.empty())) {
    Verdict verdict = resolve_missing();
    if (!std::holds_alternative<std::monostate>(verdict)) return verdict;
  }
  // What a function says after a wait for something else must not be taken for a compensation's.
  if (options_.reviews)
    return ended_ || commitments_.has_open() || turn_ < stored_events_ ? Verdict() : Blocked();
  if (options_.strict && !ahead_.empty() && !failed_ && !ASPEN_MUTANT("run-ignores-changed-code")) {
    const std::string recorded = Replay::describe(ahead_.begin()->second);
    if (healed_ != nullptr && (is_missing() || !fresh_.empty())) {
      diverge(
          fmt::format("{} has succeeded, and the recorded run went on after its failure with {}; give a step "
                      "a policy if its error is caught, and finish this run on a worker without strict",
                      describe(*healed_), recorded));
    } else if (!fresh_.empty()) {
      diverge(changed_code(
          fmt::format("the code comes to {}, which is new, before {}", describe(*fresh_.front()), recorded)));
    } else if (ended_) {
      diverge(changed_code("the code ends before " + recorded));
    } else if (is_missing()) {
      diverge(changed_code("the code does not come to " + recorded));
    }
    if (halted_) return Blocked();
  }
  // A function that fails in the middle of a replay has no further effect.
  if (failed_ && !ahead_.empty()) halted_ = true;
  if (halted_) return Blocked();
  healed_ = nullptr;
  while (is_missing()) ahead_.erase(ahead_.begin());
  if (!fresh_.empty()) busy_turns_.insert(turn_);
  for (Issued* one : std::exchange(fresh_, {})) {
    commitments_.store(*one, turn_);
    dormant_.push_back(one);
  }
  halted_ = options_.one_event && had_new_event_ && !ended_;
  return {};
}

// Returns nothing if the command remains missing.
Turns::Verdict Turns::resolve_missing() {
  if (!ended_) {
    Verdict verdict = deliver_displaced();
    if (!std::holds_alternative<std::monostate>(verdict)) return verdict;
    // The bound ends a loop that waits for a value.
    while (options_.reviews && !fresh_.empty() && ++skipped_ <= board::kStepsMax) {
      Issued& one = *fresh_.front();
      fresh_.pop_front();
      if (!one.is_open() || one.command.kind == CommandKind::deadline) continue;
      commitments_.set_ended(one, true);
      return Action{.kind = ActionKind::skipped, .command = one.command.number};
    }
    // Sequential code may wait for something else than a command.
    if (!commitments_.has_open()) return Blocked();
  }
  while (options_.reviews && is_missing()) ahead_.erase(ahead_.begin());
  return {};
}

Turns::Verdict Turns::deliver_displaced() {
  for (Issued* one : displaced_) {
    if (one->ended) continue;
    const Event& last = scope_.events[*one->record->last_event];
    if (last.entry.kind == EntryKind::outcome) {
      if (last.position > log_.written()) return Blocked();
      if (last.entry.status == 0 && one->command.kind == CommandKind::step) healed_ = one;
      return deliver(*one, last.entry);
    }
    if (!options_.reviews) continue;
    if (one->failure) return deliver(*one, last.entry);
    if (log_.reruns_failures()) {
      one->purpose = Issued::Purpose::replay;
      commitments_.activate(*one);
      return Blocked();
    }
    skipped_failure_ = true;
    commitments_.set_ended(*one, true);
    return Action{.kind = ActionKind::skipped, .command = one->command.number};
  }
  displaced_.clear();
  return {};
}

// The answer false needs no record: the commands that are ahead now are so in every replay.
Action Turns::answer_version(Issued& one) {
  const bool is_stored = one.record->kind || one.record->inherited;
  const auto [known, is_first] =
      versions_.try_emplace(one.key, is_stored || (ahead_.empty() && !options_.reviews));
  if (is_first && known->second && !is_stored) commitments_.store(one, turn_);
  return deliver(one, {.kind = EntryKind::outcome, .value = {known->second ? "true" : "false", true}});
}

void Turns::go_live() {
  if (options_.reviews && !live_) finish_review();
  live_ = true;
  for (Issued* one : std::exchange(dormant_, {})) {
    const bool is_step = one->command.kind == CommandKind::step;
    if (is_step && ended_ && one->command.options && one->record->tries > 0 &&
        one->state == Issued::Try::none && one->purpose == Issued::Purpose::progress && !awaits_event(*one))
      commitments_.set_withdrawn(*one, true);
    // A child is cancelled also if nothing waits for it any more.
    const bool is_wanted = one->is_open() || (one->cancelled && !one->ended && !is_step);
    if (!is_wanted || awaits_event(*one)) continue;
    if (one->purpose == Issued::Purpose::replay) one->purpose = Issued::Purpose::progress;
    commitments_.activate(*one);
  }
}

void Turns::finish_review() {
  ended_ = true;
  immediate_.clear();
  dormant_.clear();
  for (const auto& [number, issued] : commitments_.all()) {
    Issued& one = *commitments_.find(number);
    const bool is_call = one.command.kind == CommandKind::call;
    const bool is_unfinished =
        one.record != nullptr && !has_value(one) &&
        (is_call ? one.record->kind && !one.record->last_event : one.record->owed && one.command.compensable);
    commitments_.set_withdrawn(one, false);
    commitments_.set_ended(one, !is_unfinished);
    if (!is_unfinished) continue;
    one.purpose = Issued::Purpose::compensation;
    one.cancelled = one.command.kind != CommandKind::step;
    dormant_.push_back(&one);
  }
}

// The function sees the outcome of a step or a call only once it is stored. That of a wait follows from what
// is.
bool Turns::is_stored_first(const Issued* one, const Event& event) const {
  return event.entry.kind == EntryKind::outcome && (one == nullptr || event.entry.time == 0);
}

Turns::Verdict Turns::pass_event() {
  const Event& event = scope_.events[turn_];
  const Record& record = scope_.records.at(event.entry.key);
  Issued* one = issued_as(event.entry.key);
  if (one != nullptr && one->ended) one = nullptr;
  const bool is_failure = event.entry.kind == EntryKind::raised;
  const bool is_stored = turn_ < stored_events_;
  if (record.last_event != turn_ || (record.reopened && is_stored) || (is_failure && options_.reviews)) {
    if (one != nullptr && one->command.kind != CommandKind::wait) displaced_.push_back(one);
    one = nullptr;
  } else if (is_failure && is_stored && one != nullptr && !one->failure) {
    Verdict verdict = replay_failure(one);
    if (!std::holds_alternative<std::monostate>(verdict)) return verdict;
    one = nullptr;
  } else if (is_stored_first(one, event) && !log_.require(event.position)) {
    return Blocked();
  }
  ++turn_;
  if (one == nullptr) return {};
  commitments_.depend_on(event.position);
  had_new_event_ = had_new_event_ || (!is_stored && !is_failure);
  const CommandKind kind = one->command.kind;
  timed_out_ = kind == CommandKind::deadline || kind == CommandKind::sleep;
  if (kind == CommandKind::deadline) late_deadlines_.push_back(one);
  interrupted_ = interrupted_ || is_failure;
  Action outcome = deliver(*one, event.entry);
  if (ended_) return {};
  return outcome;
}

// Returns nothing if the place is passed over, so that the step runs like one that has not failed.
Turns::Verdict Turns::replay_failure(Issued* one) {
  const auto is_acted_on = [this](const Issued& step) {
    return busy_turns_.upper_bound(*step.record->last_event) != busy_turns_.end();
  };
  if (ended_ || !one->is_open() || !is_acted_on(*one)) {
    commitments_.append(*one, {.kind = EntryKind::reopen});
    return {};
  }
  // All at once, as in the first run.
  for (Issued* step : std::exchange(failed_before_, {})) {
    if (!step->is_open() || step->record->reopened || !is_acted_on(*step)) continue;
    step->purpose = Issued::Purpose::replay;
    commitments_.activate(*step);
  }
  if (one->purpose != Issued::Purpose::replay) {
    one->purpose = Issued::Purpose::replay;
    commitments_.activate(*one);
  }
  return Blocked();
}

Action Turns::deliver(Issued& one, const Entry& event) {
  commitments_.set_ended(one, true);
  const uint64_t number = one.command.number;
  if (event.kind == EntryKind::raised)
    return one.failure.value_or(Action{.kind = ActionKind::raise, .command = number});
  if (one.command.kind == CommandKind::join && one.record != nullptr &&
      log_.joined.try_emplace(one.command.name, event).second) {
    for (auto [other, end] = joins_.equal_range(one.command.name); other != end; ++other)
      immediate_.emplace_back(other->second, event);
    if (ended_) immediate_.clear();
  }
  Action action{.kind = ActionKind::value,
                .command = number,
                .data = event.value.data,
                .json = event.value.json,
                .text = event.text,
                .status = event.status,
                .time_ms = std::max<WallNs>(event.time - log_.started(), 0) / kMillisecond};
  const bool is_recorded_failure =
      one.command.kind == CommandKind::step && event.status == static_cast<uint32_t>(code::REMOTE_ERROR);
  if (event.status != 0) action.kind = is_recorded_failure ? ActionKind::step_error : ActionKind::error;
  return action;
}

}  // namespace aspen::jobs
