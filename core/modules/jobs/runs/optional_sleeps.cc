// The part of Turns that reconciles a language's own sleeps with the log.
//
// Only the long ones of those are commands. A sleep with jitter may be long in one replay and short in the
// next, and that must not look like changed code.
#include "core/modules/jobs/runs/turns.h"

namespace aspen::jobs {

// The record that the next command of that name would get, if the log has it for this turn.
const Record* Turns::due_record(std::string_view name) {
  const auto found = scope_.records.find(fmt::format("{} {}", occurrences_[std::string(name)] + 1, name));
  const bool is_due = found != scope_.records.end() && found->second.kind && found->second.turn <= turn_;
  return is_due ? &found->second : nullptr;
}

bool Turns::place_optional_sleep(Command& command) {
  if (!is_missing() || due_record(command.key_name()) != nullptr) return true;
  // Beside other commands, a short one is a deadline.
  const bool is_long = command.kind == CommandKind::sleep;
  const Record* other = due_record(is_long ? board::kDeadlineName : board::kSleepName);
  if (other == nullptr || !other->optional) return !is_long || open_commands_.has_open();
  command.kind = is_long ? CommandKind::deadline : CommandKind::sleep;
  return true;
}

void Turns::pass_optional_sleeps(bool slept) {
  if (!options_.rules.strict && !options_.reviews) return;
  while (is_missing() && !open_commands_.has_open()) {
    const Record* sleep = due_record(board::kSleepName);
    if (sleep == nullptr || !(sleep->optional || slept) ||
        sleep->last_event.value_or(scope_.events.size()) != turn_)
      return;
    const std::string key =
        fmt::format("{} {}", occurrences_[std::string(board::kSleepName)] + 1, board::kSleepName);
    for (auto other = ahead_.begin(); other != ahead_.end() && other->first <= turn_; ++other) {
      if (other->second != key && !other->second.ends_with(board::kDeadlineName)) return;
    }
    ++occurrences_[std::string(board::kSleepName)];
    ahead_.erase({sleep->turn, key});
    if (!sleep->last_event) log_.append({{.kind = EntryKind::outcome, .key = key, .scope = scope_name_}});
    ++turn_;
  }
}

}  // namespace aspen::jobs
