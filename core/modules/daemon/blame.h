// Decides which callback of a daemon kills its hosts, without I/O.
//
// A dead host reports nothing, and a write before every callback would be too slow. So the record counts the
// restarts that did not finish. After one of those, the next host probes: it names each callback in the store
// before the program gets it. The first snapshot after a restart and the start of a copy are always named. A
// callback that is named at enough deaths is the culprit.
#pragma once

#include "core/modules/daemon/rows.h"

namespace aspen::daemon {

// `copy` is the constructor and restore on the target of a migration or on a standby.
enum class Callback : uint8_t { constructor, restore, process, snapshot, copy };

const char* to_string(Callback callback);
Suspect& suspect_of(Record& record, Callback callback);
// The deaths at which a callback is the culprit.
uint32_t deaths_max(const Settings& settings);

// As Suspect::attempts: an operator has named the culprit. It is above every deaths_max().
inline constexpr uint32_t kNamedByOperator = kAttemptsMax + 1;

// Counts a restart, and returns the culprit of the deaths so far, if there is one.
std::optional<Callback> count_restart(Record& record);
// The daemon left its host in good order.
void clear_blame(Record& record);

// Whether the restart names its callbacks.
inline bool probes(const Record& record) {
  return record.recoveries > 1;
}
// The position after which it names the inputs, given that an earlier host `survived` those up to there.
uint64_t probe_after(const Record& record, uint64_t survived);
// What to store before the callback runs. `position` is 0 except for process.
Suspect next_attempt(Record& record, Callback callback, uint64_t position);

}  // namespace aspen::daemon
