#include "core/modules/daemon/blame.h"

namespace aspen::daemon {
namespace {

constexpr std::array kOwnCallbacks{Callback::constructor, Callback::restore, Callback::process,
                                   Callback::snapshot};

// After so many restarts without a suspect, inputs that an earlier host survived are probed too.
constexpr uint64_t kUnexplainedRestartsMax = 2;

// The deaths that pass before a callback is named.
uint32_t unnamed_deaths(Callback callback) {
  if (callback == Callback::copy) return 0;
  return callback == Callback::snapshot ? 1 : 2;
}

}  // namespace

const char* to_string(Callback callback) {
  constexpr std::array kNames{"constructor", "restore", "process", "snapshot", "constructor or restore"};
  return kNames.at(std::to_underlying(callback));
}

Suspect& suspect_of(Record& record, Callback callback) {
  Notes& notes = record.notes;
  const std::array all{&notes.constructor, &notes.restore, &record.suspect, &notes.snapshot, &notes.copy};
  return *all.at(std::to_underlying(callback));
}

uint32_t deaths_max(const Settings& settings) {
  return settings.attempts_max != 0 ? settings.attempts_max : kHostDeathsDefault;
}

std::optional<Callback> count_restart(Record& record) {
  ++record.recoveries;
  std::optional<Callback> culprit;
  for (const Callback callback : kOwnCallbacks) {
    Suspect& suspect = suspect_of(record, callback);
    if (std::exchange(suspect.running, false) && suspect.attempts >= deaths_max(record.settings))
      culprit = callback;
  }
  return culprit;
}

void clear_blame(Record& record) {
  record.recoveries = 0;
  for (const Callback callback : kOwnCallbacks) suspect_of(record, callback) = {};
}

uint64_t probe_after(const Record& record, uint64_t survived) {
  if (record.recoveries > kUnexplainedRestartsMax) return 0;
  return record.suspect.position != 0 ? record.suspect.position - 1 : survived;
}

Suspect next_attempt(Record& record, Callback callback, uint64_t position) {
  const Suspect& before = suspect_of(record, callback);
  const bool again = before.attempts > 0 && before.position == position;
  return {position, (again ? before.attempts : unnamed_deaths(callback)) + 1, true};
}

}  // namespace aspen::daemon
