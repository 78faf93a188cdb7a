// The part of Turns that takes what the function says. turn_order.cc has what it gets.
#include "core/modules/jobs/runs/turns.h"

#include "core/base/mutant.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/unordered/replay.h"

namespace aspen::jobs {
namespace {

constexpr uint32_t kNoTurn = UINT32_MAX;  // of an inherited command
constexpr const char* kNamesOnlyHint = " (ASPEN_DEFAULTS=0.2 or replay_checks=names only warns)";

uint32_t turn_of(const Record& record) {
  return record.kind ? record.turn : kNoTurn;
}

Entry error_event(const Error& error) {
  Entry event{.kind = EntryKind::outcome};
  event.set_error(error);
  return event;
}

}  // namespace

Turns::Turns(RunParts parts, std::string scope, Options options)
    : log_(parts.log),
      waits_(parts.waits),
      identity_(parts.identity),
      scope_name_(std::move(scope)),
      scope_(log_.scope(scope_name_)),
      options_(options),
      stored_events_(scope_.events.size()),
      open_commands_(parts, scope_name_, options.rules.reruns_children) {
  uint64_t last_command = 0;
  for (const auto& [key, record] : scope_.records) last_command = std::max(last_command, record.position);
  for (const auto& [key, record] : scope_.records) {
    const std::string_view name = std::string_view(key).substr(key.find(' ') + 1);
    // A version is ahead only while no command follows it. So older code cannot take the other side, and the
    // call can be removed later. One command may stand for an inherited child and its join.
    if (key.starts_with(board::kVersionMark) ? record.kind && record.position == last_command
        : record.inherited ? !name.starts_with(board::kJoinName) && !name.starts_with(board::kBlobName)
                           : record.kind.has_value())
      ahead_.emplace(turn_of(record), key);
    if (record.kind) busy_turns_.insert(record.turn);
  }
}

Issued* Turns::issued_as(const std::string& key) {
  const auto found = by_key_.find(key);
  return found != by_key_.end() ? found->second : nullptr;
}

std::string Turns::next_key(const std::string& name) {
  const uint32_t count = ++occurrences_[name];
  std::string key = fmt::format("{} {}", count, name);
  const auto former = former_names_.find(name);
  if (former == former_names_.end() || scope_.records.contains(key)) return key;
  const std::string old = fmt::format("{} {}", count, former->second);
  return scope_.records.contains(old) && !by_key_.contains(old) ? old : key;
}

void Turns::bind(Issued& one, std::string key) {
  one.key = std::move(key);
  one.record = &scope_.records[one.key];
  one.turn = turn_;
  if (!ahead_.empty() && ahead_.erase({turn_of(*one.record), one.key}) > 0) stalled_at_.reset();
}

void Turns::diverge(std::string problem) {
  halted_ = true;
  if (problem_.empty()) problem_ = std::move(problem);
}

void Turns::warn(std::string text) {
  if (warned_.size() < kRunWarningsMax && warned_.insert(text).second) warnings_.push_back(std::move(text));
}

void Turns::issue(Command command, const Result<>& valid) {
  if (ended_ || open_commands_.find(command.number) != nullptr) return;
  if (command.kind == CommandKind::continue_as_new) {
    continuation_ = std::move(command.value);
    return end(false, 0);
  }
  if (!scope_name_.empty() || (command.kind != CommandKind::step && command.kind != CommandKind::child))
    command.compensable = false;
  const CommandKind kind = command.kind;
  const bool is_recorded = !command.is_optional() || place_optional_sleep(command);
  if (!command.is_optional() && kind != CommandKind::deadline && kind != CommandKind::version)
    pass_optional_sleeps(command.timing == Timing::stray && kind != CommandKind::sleep);
  const std::string name = command.key_name();
  Issued& one = open_commands_.add(std::move(command));
  if (!valid || !is_recorded) {
    immediate_.emplace_back(&one, valid ? Entry{.kind = EntryKind::outcome} : error_event(valid.error()));
    return;
  }
  bind(one, one.command.kind == CommandKind::version ? name : next_key(name));
  if (one.command.kind == CommandKind::version) {
    immediate_.emplace_back(&one, std::nullopt);
    return;
  }
  by_key_[one.key] = &one;
  late_deadlines_.clear();
  interrupted_ = false;
  check_order(one, name);
  check_swap(one);
  check_timer_swap(one);
  if (one.record->kind && one.record->kind != one.command.entry_kind())
    diverge(changed_code(describe(one) + " was another kind of command when it was recorded"));
  claim(one);
}

Disorder Turns::disorder_of(const Issued& one, const std::string& name) const {
  const Record& record = *one.record;
  const Command& command = one.command;
  const bool strays = command.timing != Timing::turn;
  if (options_.rules.strict && record.kind) {
    if (strays && record.branch != 0 && record.branch != command.branch + 1) return Disorder::moved;
    if (!strays && record.branch == 0 && came_early_ && record.turn != turn_ && !log_.has_races())
      return Disorder::moved;
  }
  return command.timing == Timing::race || (strays && log_.has_raced(name)) ? Disorder::raced
                                                                            : Disorder::none;
}

// The log keeps a name that raced, because the next attempt may be lucky in its timing and swap two keys
// unseen.
void Turns::check_order(const Issued& one, const std::string& name) {
  const bool strays = one.command.timing != Timing::turn;
  strayed_ = strayed_ || strays;
  came_early_ = came_early_ || (one.record->kind && one.record->turn > turn_);
  if (options_.reviews) return;
  const Disorder own = disorder_of(one, name);
  Disorder clash = uses_.add(name, one, own, own == Disorder::moved && scope_.records.contains("2 " + name));
  if (strays && log_.has_clashed(name)) clash = Disorder::raced;
  if (own == Disorder::raced || clash == Disorder::raced) log_.note_race(name, clash == Disorder::raced);
  const bool is_fixed = options_.rules.fixes_order;
  if (is_fixed) clash = std::max(clash, own);
  if (clash == Disorder::none || ASPEN_MUTANT("run-ignores-shared-name")) return;

  std::string problem = stray_problem("the code comes to " + describe(one));
  if (!is_fixed) problem += ", or use each name once";
  if (clash == Disorder::moved) {
    problem = strays ? stray_problem("another branch than in the recorded run comes to " + describe(one))
              : is_fixed
                  ? changed_code("the code comes to " + describe(one) + " earlier than the recorded run")
                  : changed_code(describe(one) + " shares its name, and the recorded run had another order");
  }
  if (!options_.rules.strict || !options_.rules.checks_all)
    return warn("the run may not replay rightly, because " + problem);
  // It may come from inside a step, which the pause waits for.
  if (strays && one.command.has_outcome() && open_commands_.is_busy())
    refusals_.push_back(Action::error(one.command.number, {Code::INVALID_ARGUMENT, problem}));
  diverge(problem + kNamesOnlyHint);
}

// Also without `strict`: a payload that has moved to another key would be sent twice.
void Turns::check_swap(const Issued& one) {
  const std::string& recorded = one.record->digest;
  if (options_.reviews || (recorded.empty() && moved_.empty())) return;
  const std::string name = one.command.key_name(), digest = one.digest();
  if (one.command.kind == CommandKind::step) {
    if (digest.empty() || recorded == digest || ASPEN_MUTANT("run-ignores-arguments")) return;
    if (!recorded.empty()) moved_.emplace(name, recorded);
    if (!moved_.contains({name, digest})) return;
    const std::string problem =
        describe(one) +
        " has the arguments of an earlier one, so their order has changed; sort a set before a "
        "loop over it, or put the item into the step's name";
    if (options_.rules.strict && options_.rules.checks_arguments) return diverge(problem);
    return warn("a step may run twice for one item, because " + problem);
  }
  if (moved_.contains({name, digest}))
    return diverge(
        changed_code(describe(one) + " has the payload of an earlier one, so their order has changed"));
  if (recorded.empty() || recorded == digest || ASPEN_MUTANT("run-ignores-payload")) return;
  moved_.emplace(name, recorded);
  if (!options_.rules.strict) return;
  const std::string problem =
      describe(one) + " has another payload than the recorded one; make a payload that varies in a step";
  if (!options_.rules.checks_all) return warn(problem);
  diverge(problem + ", or deploy the code that the run began with" + kNamesOnlyHint);
}

// Timers have no names, so two of one turn that change places would get each other's deadlines.
void Turns::check_timer_swap(const Issued& one) {
  const Record& record = *one.record;
  if (record.kind != EntryKind::sleep || record.optional || record.duration == one.command.duration ||
      options_.reviews || !options_.rules.strict || ASPEN_MUTANT("run-swaps-timers"))
    return;
  const std::string timers = fmt::format("{} {}", board::kSleepName, record.turn);
  moved_.emplace(timers, std::to_string(record.duration));
  if (!moved_.contains({timers, std::to_string(one.command.duration)})) return;
  const std::string problem =
      "two timers or conditions have changed places; start them in the recorded order";
  options_.rules.checks_all ? diverge(problem + kNamesOnlyHint) : warn(problem);
}

// Finds out where its outcome will come from.
void Turns::claim(Issued& one) {
  const Record& record = *one.record;
  const CommandKind kind = one.command.kind;
  if (record.kind || record.inherited) {
    dormant_.push_back(&one);
    one.try_number = kind == CommandKind::call ? 1 : 0;  // an earlier attempt may have sent it
  } else if (kind != CommandKind::deadline && one.command.has_outcome() && scope_name_.empty() &&
             log_.steps() + fresh_.size() >= board::kStepsMax) {
    immediate_.emplace_back(&one, error_event(board::too_many_steps()));
    return;
  } else {
    fresh_.push_back(&one);
  }
  const Entry* event = record.last_event ? &scope_.events[*record.last_event].entry : nullptr;
  const std::string& child = kind == CommandKind::join ? one.command.name : record.child;
  if (event != nullptr && event->kind == EntryKind::raised) failed_before_.push_back(&one);
  const bool has_outcome = event != nullptr && event->kind == EntryKind::outcome && !record.reopened;
  if (has_outcome && ASPEN_MUTANT("run-answers-at-once")) {
    immediate_.emplace_back(&one, *event);
  } else if (has_outcome && !awaits_event(one)) {
    overdue_[*record.last_event] = &one;
  } else if (event != nullptr && event->kind == EntryKind::raised && !awaits_event(one) && !ahead_.empty() &&
             (options_.rules.strict || options_.reviews)) {
    displaced_.push_back(&one);
  } else if (kind != CommandKind::start && log_.joined.contains(child)) {
    immediate_.emplace_back(&one, log_.joined.at(child));
  } else if (record.outcome && kind != CommandKind::child && !record.last_event) {
    immediate_.emplace_back(&one, record.outcome);
  } else if (kind == CommandKind::join) {
    joins_.emplace(child, &one);
  }
}

// At the end of its turn, when a race has withdrawn its losers.
void Turns::check_previous_wait(const Issued& one) {
  if (one.command.kind != CommandKind::wait || one.command.concurrent) return;
  const Issued* previous = issued_as(fmt::format("{} {}", std::stoul(one.key) - 1, one.command.key_name()));
  if (previous == nullptr || !previous->is_open() || previous->turn == one.turn) return;
  warn(describe(one) +
       " follows one that is still open, and that takes the next signal; race waits with select");
}

void Turns::change(uint64_t number, Change change, const std::string& reason, TimeNs now) {
  if (change == Change::pause && !ended_ && !options_.reviews)
    return options_.rules.strict ? diverge(reason) : warn(reason);
  if (change == Change::fail_branch || change == Change::await_branch) {
    if (change == Change::await_branch) failed_branches_.erase(number);
    if (change == Change::fail_branch && !ended_ && !options_.reviews)
      failed_branches_[number] = branch_failure(reason);
    return;
  }
  Issued* one = open_commands_.find(number);
  if (ended_ || one == nullptr || one->record == nullptr || change == Change::pause) return;
  const CommandKind kind = one->command.kind;
  if (change == Change::refuse && kind == CommandKind::wait && one->ended && one->record->outcome) {
    // In the earlier format each refused signal has a key of its own.
    open_commands_.set_ended(*one, false);
    bind(*one, next_key(one->command.key_name()));
    by_key_[one->key] = one;
    return claim(*one);
  }
  if (change == Change::refuse && kind == CommandKind::wait && one->ended) {
    if (one->record->last_event >= stored_events_)
      warnings_.push_back(fmt::format("{} goes on, because it refuses a signal: {}", describe(*one), reason));
    answer(*one, {}, reason.empty() ? "its value is refused" : reason);
    open_commands_.set_ended(*one, false);
  } else if (one->ended || kind == CommandKind::version || change == Change::refuse) {
    return;
  } else if (kind == CommandKind::call) {
    one->cancelled = change != Change::resume;
  } else if (change == Change::withdraw && kind == CommandKind::step && !options_.rules.infers_races) {
    return;
  } else if (change == Change::withdraw || change == Change::abandon) {
    if (kind == CommandKind::deadline) late_deadlines_.push_back(one);
    interrupted_ = interrupted_ || kind == CommandKind::step;
    if (timed_out_ || (change == Change::abandon && !one->command.compensable))
      open_commands_.stop_by(*one, now + kStepGrace);
    return open_commands_.set_withdrawn(*one, true);
  } else if (change == Change::resume) {
    if (!ASPEN_MUTANT("run-stops-awaited-step")) open_commands_.spare(*one);
    open_commands_.set_withdrawn(*one, false);
  } else if (kind == CommandKind::step || kind == CommandKind::child || kind == CommandKind::join) {
    one->cancelled = true;
    open_commands_.set_withdrawn(*one, false);
    open_commands_.stop_by(*one, now + kStepGrace);
    if (one->state == Issued::Try::running) stops_.push_back({.kind = ActionKind::stop, .command = number});
  } else if (kind != CommandKind::start && one->command.entry_kind() != EntryKind::send) {
    open_commands_.set_withdrawn(*one, true);
    immediate_.emplace_back(one,
                            error_event({Code::CANCELLED, Replay::describe(one->key) + " was cancelled"}));
    return;
  }
  if (one->record->kind || one->record->inherited) dormant_.push_back(one);
}

void Turns::on_written(const std::string& key) {
  if (Issued* one = issued_as(key)) dormant_.push_back(one);
}

}  // namespace aspen::jobs
