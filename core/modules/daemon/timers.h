// The timers of one daemon, without I/O. They change only as inputs are processed, so a replay rebuilds them.
//
// A due timer is logged as an input that names its Alarm::id. An input before that one may set or cancel the
// timer; the id then no longer matches, and the program does not get the input.
//
// Thread safety: none.
#pragma once

#include <map>

#include "core/modules/daemon/rows.h"

namespace aspen::daemon {

class Timers {
 public:
  void restore(const Checkpoint& checkpoint);
  void save(Checkpoint& checkpoint) const;

  // Applies the timer effects of an input that was logged at `time`: all, or none. Errors: LIMIT_EXCEEDED.
  Result<> apply(const std::vector<Effect>& effects, WallNs time);

  // After the clock went back, lets no timer wait longer than its delay. Hosts may differ in this, because
  // due times decide only when an input is logged.
  void limit_waits(WallNs now);
  // kNever if there is no timer.
  WallNs next() const { return by_time_.empty() ? kNever : by_time_.begin()->first; }
  std::vector<Input> due(WallNs now) const;
  bool current(const Input& input) const;
  // Removes the input's timer, or moves it to its first period after `time`. Ignores one that is not current.
  void fire(const Input& input, WallNs time);
  size_t size() const { return alarms_.size(); }

 private:
  void put(const Alarm& alarm);
  void erase(const std::string& name);

  uint64_t last_id_ = 0;
  std::map<std::string, Alarm> alarms_;
  std::set<std::pair<WallNs, std::string>> by_time_;
};

}  // namespace aspen::daemon
