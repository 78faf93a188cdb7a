#include "core/modules/daemon/trouble.h"

#include <charconv>

#include "core/modules/daemon/blame.h"

namespace aspen::daemon {
namespace {

constexpr std::string_view kStuckInEvent = " has been processing its event ";

bool is_stuck(const Stored& stored) {
  return stored.owner && stored.record.notes.trouble == Trouble::stuck;
}

}  // namespace

std::optional<Error> failure_of(const Record& record) {
  if (record.notes.trouble != Trouble::diverged) return record.failure;
  return Error(code::REMOTE_ERROR, Applied::NO, record.notes.problem);
}

std::string phase_of(const Stored& stored) {
  const Record& record = stored.record;
  const bool awaits_turn = record.policy.is_job() && record.exit.count == 0;
  if (record.phase == Phase::exited && !awaits_turn) return to_string(record.phase);
  if (record.policy.is_job()) return record.phase == Phase::running ? "running" : "waiting";
  if (record.notes.trouble == Trouble::diverged) return "diverged";
  if (is_stuck(stored)) return "stuck";
  if (record.failure) return "failing";
  return to_string(stored.owner ? record.phase : Phase::recovering);
}

std::string stuck_text(const std::string& name, const NodeId& host, uint64_t position) {
  const bool in_event = position != 0;
  return fmt::format(
      "{} is stuck: node {}{} for over {} s; wait, or use `aspen force restart`{}", label(name),
      host.short_string(),
      in_event ? fmt::format("{}{}", kStuckInEvent, position) : " has been taking its snapshot",
      kStuckTime / kSecond, in_event ? " or `aspen force quarantine`" : "");
}

uint64_t stuck_position(const Stored& stored) {
  const std::string_view text = stored.record.notes.problem;
  const size_t at = text.rfind(kStuckInEvent);
  // What comes before the last quotation mark is the daemon's name.
  if (!is_stuck(stored) || at == text.npos || at < text.rfind('"')) return 0;
  uint64_t position = 0;
  std::from_chars(text.data() + at + kStuckInEvent.size(), text.data() + text.size(), position);
  return position;
}

std::string why_uncopyable(const std::string& name, const Notes& notes) {
  return fmt::format(
      "{} hosts died in the {} of {} while it moved to them or they stood by; deploy code that survives, and "
      "use `aspen force restart`",
      notes.copy.attempts, to_string(Callback::copy), label(name));
}

std::string problem_of(const std::string& name, const Stored& stored) {
  const Record& record = stored.record;
  const Notes& notes = record.notes;
  if (record.phase == Phase::exited) return notes.trouble == Trouble::fatal ? notes.problem : "";
  if (notes.trouble == Trouble::diverged || is_stuck(stored)) return notes.problem;
  if (record.failure) {
    const bool is_damaged = record.failure->code == Code::CORRUPT;
    return fmt::format(
        "{} cannot start: {}; {}", label(name), record.failure->message,
        is_damaged ? "restore its store, or stop it and spawn it again" : "deploy code that can");
  }
  if (stored.owner && notes.trouble == Trouble::unsaved) return notes.problem;
  if (notes.copy.running && notes.copy.attempts >= deaths_max(record.settings))
    return why_uncopyable(name, notes);
  if (notes.tolerated.position == 0) return {};
  return fmt::format(
      "{} may have another state than it acknowledged: {}; {}, and clear this notice with `aspen daemon "
      "accept`",
      label(name), notes.tolerated.text,
      notes.version == 0 ? "make `process` deterministic and give the kind a version" : "check the state");
}

}  // namespace aspen::daemon
