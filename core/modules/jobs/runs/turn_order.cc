// The part of Turns that decides what the function gets next.
#include "core/base/mutant.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/runs/turns.h"
#include "core/modules/jobs/unordered/replay.h"

namespace aspen::jobs {

std::vector<Action> Turns::next(TimeNs now, WallNs horizon) {
  std::vector<Action> actions = std::exchange(stops_, {});
  open_commands_.expire(now, actions);
  awaits_until_ = kNever;
  if (unhandled_ != nullptr) answer(*std::exchange(unhandled_, nullptr), {"null", true}, "");
  Verdict verdict;
  while (!halted_ && std::holds_alternative<std::monostate>(verdict)) {
    verdict = check_turn(now);
    if (halted_ || !std::holds_alternative<std::monostate>(verdict)) break;
    if (turn_ >= stored_events_) go_live();
    open_commands_.start(now, false, actions);
    if (turn_ == scope_.events.size()) {
      const bool changed = open_commands_.end_wait(horizon);
      open_commands_.release_outcomes();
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
  if (outcome == nullptr) open_commands_.start(now, halted_, actions);
  // The function may start something beside a step.
  for (Action& action : actions)
    action.alone = action.alone && outcome == nullptr && turn_ == scope_.events.size();
  if (outcome != nullptr) actions.push_back(std::move(*outcome));
  return actions;
}

void Turns::release_outcomes(WallNs horizon) {
  if (halted_ || !waits_.due(horizon)) open_commands_.release_outcomes();
}

Turns::Verdict Turns::check_turn(TimeNs now) {
  while (!immediate_.empty()) {
    auto [one, event] = std::move(immediate_.front());
    immediate_.pop_front();
    if (!one->ended) return event ? deliver(*one, *event) : answer_version(*one);
  }
  while (!ended_ && !overdue_.empty()) {
    const auto [event, one] = *overdue_.begin();
    overdue_.erase(event);
    if (!one->ended) return deliver(*one, scope_.events[event].entry);
  }
  if (is_missing() || (options_.reviews && turn_ >= stored_events_ && !ahead_.empty())) {
    Verdict verdict = resolve_missing(now);
    if (!std::holds_alternative<std::monostate>(verdict)) return verdict;
  }
  // What a function says after a wait for something else must not be taken for a compensation's.
  if (options_.reviews)
    return ended_ || open_commands_.has_open() || turn_ < stored_events_ ? Verdict() : Blocked();
  // The recorded run went on without a branch that had failed. Once that is mended, its commands are new.
  const bool is_mended = log_.failed_branches() > failed_branches_.size();
  const bool differs = !ahead_.empty() && (ended_ || is_missing() || (!fresh_.empty() && !is_mended));
  if (options_.rules.strict && differs && !failed_ && !ASPEN_MUTANT("run-ignores-changed-code")) {
    const bool may_catch_up = !ended_ && !options_.rules.fixes_order && (came_early_ || has_strays()) &&
                              !ASPEN_MUTANT("run-demands-order");
    if (may_catch_up && turn_ < stored_events_) return {};
    if (!may_catch_up || !awaits_stray(now)) diverge(describe_change());
    return Blocked();
  }
  // A function that fails in the middle of a replay has no further effect.
  if (failed_ && !ahead_.empty()) halted_ = true;
  if (!options_.rules.infers_races && !open_commands_.shared_signals().empty() &&
      !ASPEN_MUTANT("run-shares-signal")) {
    diverge(
        fmt::format("two waits for the signal {} are open, and either could take it; receive it with "
                    "flow.on, or race waits with flow.select",
                    *open_commands_.shared_signals().begin()));
  }
  if (halted_) return Blocked();
  store_answers();
  healed_ = nullptr;
  while (is_missing()) ahead_.erase(ahead_.begin());
  for (Issued* one : std::exchange(fresh_, {})) {
    if (raised_ != nullptr && one->command.kind != CommandKind::deadline && one->key != raised_->key) {
      warn(fmt::format(
          "the code goes on after the failure of {}, which runs again in the next replay; give the "
          "step a policy, or set step_policy",
          describe(*std::exchange(raised_, nullptr))));
    }
    check_previous_wait(*one);
    busy_turns_.insert(one->turn);
    open_commands_.store(*one, one->turn);
    dormant_.push_back(one);
  }
  halted_ = options_.one_event && had_new_event_ && !ended_;
  return {};
}

std::string Turns::describe_change() const {
  const std::string recorded = Replay::describe(ahead_.begin()->second);
  if (healed_ != nullptr && (is_missing() || !fresh_.empty())) {
    return fmt::format(
        "{} has succeeded, and the recorded run went on after its failure with {}; give a step "
        "a policy if its error is caught, and finish this run on a worker without strict",
        describe(*healed_), recorded);
  }
  if (!fresh_.empty()) {
    return changed_code(
        fmt::format("the code comes to {}, which is new, before {}", describe(*fresh_.front()), recorded));
  }
  return changed_code((ended_ ? "the code ends before " : "the code does not come to ") + recorded);
}

// A branch that waits for something else may need as long as it did in the recorded run. But once a command
// has come early, that branch may be waiting for this command's outcome, as in a pool of threads.
bool Turns::awaits_stray(TimeNs now) {
  const bool can_pass = turn_ < stored_events_;
  if (!has_strays() || (can_pass && !keeps_order_) || ASPEN_MUTANT("run-forgets-strays")) return false;
  if (!stalled_at_) stalled_at_ = now;
  TimeNs until = *stalled_at_ + kBranchTime;
  if (log_.has_races() && !(can_pass && came_early_)) until += 2 * std::min(log_.stray_time(), kStrayTimeMax);
  if (now < until) {
    awaits_until_ = until;
    return true;
  }
  if (can_pass) keeps_order_ = false;
  return false;
}

// Returns nothing if the command remains missing.
Turns::Verdict Turns::resolve_missing(TimeNs now) {
  if (!ended_) {
    Verdict verdict = deliver_displaced();
    if (!std::holds_alternative<std::monostate>(verdict)) return verdict;
    // The bound ends a loop that waits for a value.
    while (options_.reviews && !fresh_.empty() && ++skipped_ <= board::kStepsMax) {
      Issued& one = *fresh_.front();
      fresh_.pop_front();
      if (!one.is_open() || one.command.kind == CommandKind::deadline || one.command.is_handled) continue;
      open_commands_.set_ended(one, true);
      return Action{.kind = ActionKind::skipped, .command = one.command.number};
    }
    // Sequential code may wait for something else than a command.
    if (!open_commands_.has_open()) return Blocked();
    if ((options_.rules.strict || options_.reviews) && awaits_stray(now)) return Blocked();
    if ((came_early_ || has_strays()) && turn_ < stored_events_) return {};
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
    const bool came_late = one->turn > *one->record->last_event;
    if (!options_.reviews && !came_late) continue;
    if (one->failure) return deliver(*one, last.entry);
    if (!options_.reviews || log_.reruns_failures()) {
      one->purpose = Issued::Purpose::replay;
      open_commands_.activate(*one);
      return Blocked();
    }
    skipped_failure_ = true;
    open_commands_.set_ended(*one, true);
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
  if (is_first && known->second && !is_stored) open_commands_.store(one, turn_);
  return deliver(one, {.kind = EntryKind::outcome, .value = {known->second ? "true" : "false", true}});
}

void Turns::go_live() {
  if (options_.reviews && !live_) finish_review();
  live_ = true;
  for (Issued* one : std::exchange(dormant_, {})) {
    const bool is_step = one->command.kind == CommandKind::step;
    if (is_step && ended_ && one->command.options && one->record->tries > 0 &&
        one->state == Issued::Try::none && one->purpose == Issued::Purpose::progress && !awaits_event(*one))
      open_commands_.set_withdrawn(*one, true);
    // A child is cancelled also if nothing waits for it any more.
    const bool is_wanted = one->is_open() || (one->cancelled && !one->ended && !is_step);
    if (!is_wanted || awaits_event(*one)) continue;
    if (one->purpose == Issued::Purpose::replay) one->purpose = Issued::Purpose::progress;
    open_commands_.activate(*one);
  }
}

void Turns::finish_review() {
  ended_ = true;
  immediate_.clear();
  dormant_.clear();
  for (const auto& [number, issued] : open_commands_.all()) {
    Issued& one = *open_commands_.find(number);
    const bool is_call = one.command.kind == CommandKind::call;
    const bool is_unfinished = one.record != nullptr && !has_value(one) &&
                               (is_call ? one.record->kind && (!one.record->last_event ||
                                                               (one.record->reopened && !one.record->renews))
                                        : one.record->owed && one.command.compensable);
    open_commands_.set_withdrawn(one, false);
    open_commands_.set_ended(one, !is_unfinished);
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
  open_commands_.depend_on(event.position);
  had_new_event_ = had_new_event_ || (!is_stored && !is_failure);
  const CommandKind kind = one->command.kind;
  timed_out_ = kind == CommandKind::deadline || kind == CommandKind::sleep;
  if (kind == CommandKind::deadline) late_deadlines_.push_back(one);
  interrupted_ = interrupted_ || is_failure;
  raised_ = is_failure ? one : nullptr;
  if (kind == CommandKind::close_signals) {
    for (const auto& [number, other] : open_commands_.all()) {
      if (other.command.kind == CommandKind::wait && other.is_open() && other.record->kind)
        dormant_.push_back(open_commands_.find(number));
    }
  }
  Action outcome = deliver(*one, event.entry);
  if (ended_) return {};
  return outcome;
}

// Returns nothing if the place is passed over, so that the step runs like one that has not failed.
Turns::Verdict Turns::replay_failure(Issued* one) {
  if (ended_ || !one->is_open() || !is_acted_on(*one)) {
    open_commands_.append(*one, {.kind = EntryKind::reopen});
    return {};
  }
  // All at once, as in the first run.
  for (Issued* step : std::exchange(failed_before_, {})) {
    if (!step->is_open() || step->record->reopened || !is_acted_on(*step)) continue;
    step->purpose = Issued::Purpose::replay;
    open_commands_.activate(*step);
  }
  if (one->purpose != Issued::Purpose::replay) {
    one->purpose = Issued::Purpose::replay;
    open_commands_.activate(*one);
  }
  return Blocked();
}

Action Turns::deliver(Issued& one, const Entry& event) {
  open_commands_.set_ended(one, true);
  stalled_at_.reset();
  const uint64_t number = one.command.number;
  if (event.kind == EntryKind::raised)
    return one.failure.value_or(Action{.kind = ActionKind::raise, .command = number});
  if (one.command.kind == CommandKind::join && one.record != nullptr &&
      event.status != static_cast<uint32_t>(Code::DEADLINE_EXCEEDED) &&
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
  if (one.command.kind == CommandKind::wait) action.number = one.request = event.turn;
  if (one.request != 0 && !one.command.is_handled) unhandled_ = &one;
  const bool is_recorded_failure =
      one.command.kind == CommandKind::step && event.status == static_cast<uint32_t>(code::REMOTE_ERROR);
  if (event.status != 0) action.kind = is_recorded_failure ? ActionKind::step_error : ActionKind::error;
  return action;
}

}  // namespace aspen::jobs
