#include "core/modules/daemon/timers.h"

namespace aspen::daemon {

void Timers::restore(const Checkpoint& checkpoint) {
  last_id_ = checkpoint.last_alarm;
  for (const Alarm& alarm : checkpoint.alarms) put(alarm);
}

void Timers::save(Checkpoint& checkpoint) const {
  checkpoint.last_alarm = last_id_;
  for (const auto& [name, alarm] : alarms_) checkpoint.alarms.push_back(alarm);
}

Result<> Timers::apply(const std::vector<Effect>& effects, WallNs time) {
  std::map<std::string, const Effect*> changes;  // null: cancelled
  for (const Effect& effect : effects) {
    if (effect.kind == EffectKind::set_timer) changes[effect.name] = &effect;
    if (effect.kind == EffectKind::cancel_timer) changes[effect.name] = nullptr;
  }
  size_t count = size();
  for (const auto& [name, set] : changes) count = count + (set != nullptr ? 1 : 0) - alarms_.count(name);
  if (count > kTimersMax)
    return fail(Code::LIMIT_EXCEEDED, "it would have {} timers; at most {}", count, kTimersMax);
  for (const auto& [name, set] : changes) {
    erase(name);
    if (set != nullptr) put({name, ++last_id_, time + set->delay, set->period, set->data, set->delay});
  }
  return {};
}

std::vector<Input> Timers::due(WallNs now) const {
  std::vector<Input> inputs;
  for (const auto& [time, name] : by_time_) {
    if (time > now) break;
    const Alarm& alarm = alarms_.at(name);
    inputs.push_back({.data = alarm.data, .kind = EventKind::timer, .source = Source{name, 0, alarm.id}});
  }
  return inputs;
}

bool Timers::current(const Input& input) const {
  if (input.kind != EventKind::timer || !input.source) return false;
  const auto found = alarms_.find(input.source->daemon);
  return found != alarms_.end() && found->second.id == input.source->sequence;
}

void Timers::fire(const Input& input, WallNs time) {
  if (!current(input)) return;
  Alarm alarm = alarms_.at(input.source->daemon);
  erase(alarm.name);
  if (alarm.period == 0) return;
  alarm.id = ++last_id_;
  alarm.due += (std::max<DurationNs>(time - alarm.due, 0) / alarm.period + 1) * alarm.period;
  alarm.delay = alarm.period;
  alarm.due = std::min(alarm.due, time + alarm.period);
  put(alarm);
}

void Timers::limit_waits(WallNs now) {
  for (auto& [name, alarm] : alarms_) {
    if (alarm.due <= now + alarm.delay) continue;
    by_time_.erase({alarm.due, name});
    alarm.due = now + alarm.delay;
    by_time_.emplace(alarm.due, name);
  }
}

void Timers::put(const Alarm& alarm) {
  if (alarms_.emplace(alarm.name, alarm).second) by_time_.emplace(alarm.due, alarm.name);
}

void Timers::erase(const std::string& name) {
  if (const auto alarm = alarms_.extract(name)) by_time_.erase({alarm.mapped().due, name});
}

}  // namespace aspen::daemon
