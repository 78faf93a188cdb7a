#include "core/modules/daemon/actors/output_backlog.h"

namespace aspen::daemon {

// An actor runs one call at a time, so it needs few in flight.
size_t OutputBacklog::limit_for(const ActorMessage& output) {
  return output.effect == ActorEffect::tell ? kActorReceiverOutputsMax : kActorTargetOutputsMax;
}

OutputBacklog::TargetName OutputBacklog::target_of(const ActorMessage& output) {
  return {output.effect, output.effect == ActorEffect::publish ? "" : output.target};
}

// Calls that wait for a host with their method must not delay those of other methods.
std::string OutputBacklog::line_of(const ActorMessage& output) {
  return output.id + ' ' + output.method;
}

bool OutputBacklog::is_reachable(const TargetName& target) const {
  return target.first != ActorEffect::tell || is_hosted_(target.second);
}

void OutputBacklog::park(Line& line, const std::string& actor) {
  if (parked_.size() < kActorsParkedMax && line.actors.insert(actor).second) ++parked_[actor];
}

bool OutputBacklog::begin(const std::string& actor, const ActorMessage& output, TimeNs now, bool at_once) {
  const TargetName name = target_of(output);
  Target& target = targets_[name];
  if (target.line.in_flight >= target.line.limit || (!at_once && !is_reachable(name))) {
    park(target.line, actor);
    return false;
  }
  Line& line = target.receivers.try_emplace(line_of(output), Line{limit_for(output)}).first->second;
  if (!at_once && (line.in_flight >= line.limit || now < line.retry_at)) {
    park(line, actor);
    return false;
  }
  ++target.line.in_flight;
  ++line.in_flight;
  return true;
}

void OutputBacklog::end(const std::string& actor, const ActorMessage& output, bool delivered, TimeNs now) {
  const TargetName name = target_of(output);
  Target& target = targets_.at(name);
  Line& line = target.receivers.at(line_of(output));
  --target.line.in_flight;
  --line.in_flight;
  line.limit = delivered ? std::min(line.limit + 1, limit_for(output)) : 1;
  line.retry_at = delivered ? 0 : now + kRecheckPeriod;
  if (!delivered) park(line, actor);
  if (line.is_unused()) target.receivers.erase(line_of(output));
  if (target.is_unused()) targets_.erase(name);
}

// In rotation, so that an actor that is parked again does not keep the first place.
void OutputBacklog::take(Line& line, TimeNs now, size_t count_max, std::vector<std::string>& actors) {
  if (now < line.retry_at) return;
  for (size_t used = line.in_flight; used < line.limit && !line.actors.empty() && actors.size() < count_max;
       ++used) {
    const auto next = line.actors.upper_bound(line.last_woken);
    line.last_woken = line.actors.extract(next != line.actors.end() ? next : line.actors.begin()).value();
    if (--parked_[line.last_woken] == 0) parked_.erase(line.last_woken);
    actors.push_back(line.last_woken);
  }
}

std::vector<std::string> OutputBacklog::take_ready(TimeNs now, size_t count_max) {
  std::vector<std::string> actors;
  size_t targets_left = targets_.size();
  for (auto& [name, target] : targets_) {
    const size_t share = (count_max - actors.size() + targets_left - 1) / targets_left;
    --targets_left;
    if (!is_reachable(name)) continue;
    const size_t end = actors.size() + std::min(share, target.line.limit - target.line.in_flight);
    take(target.line, now, end, actors);
    for (auto& [id, line] : target.receivers) take(line, now, end, actors);
    std::erase_if(target.receivers, [](const auto& entry) { return entry.second.is_unused(); });
  }
  std::erase_if(targets_, [](const auto& entry) { return entry.second.is_unused(); });
  return actors;
}

void OutputBacklog::set_timer(const std::string& actor, WallNs due) {
  if (const auto before = timers_.extract(actor)) timers_by_time_.erase({before.mapped(), actor});
  if (due == kNever || timers_.size() >= kActorsParkedMax) return;
  timers_.emplace(actor, due);
  timers_by_time_.emplace(due, actor);
}

std::vector<std::string> OutputBacklog::take_due(WallNs now, size_t count_max) {
  std::vector<std::string> actors;
  while (!timers_.empty() && timers_by_time_.begin()->first <= now && actors.size() < count_max)
    set_timer(actors.emplace_back(timers_by_time_.begin()->second), kNever);
  return actors;
}

}  // namespace aspen::daemon
