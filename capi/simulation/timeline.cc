#include "capi/simulation/timeline.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "capi/simulation/limits.h"

namespace aspen::simulation {

void Timeline::add(Event event) {
  events.push_back(std::move(event));
  if (events.size() <= kTimelineEventsMax) return;
  events.pop_front();
  ++dropped;
}

std::string Timeline::line(const Event& event) const {
  return fmt::format("{:.6f} s  {}: {}", in_seconds(event.time), hosts.at(event.host), event.text);
}

std::string Timeline::difference(const Timeline& other) const {
  const auto [ours, theirs] = std::ranges::mismatch(events, other.events);
  if (ours == events.end() && theirs == other.events.end()) return "  the sizes of its messages differ";
  return fmt::format("  first:  {}\n  second: {}", ours != events.end() ? line(*ours) : "the end",
                     theirs != other.events.end() ? other.line(*theirs) : "the end");
}

void Timeline::write(nlohmann::ordered_json& document) const {
  document["hosts"] = hosts;
  document["dropped"] = dropped;
  nlohmann::ordered_json& list = document["events"] = nlohmann::ordered_json::array();
  for (const Event& event : events) {
    list.push_back({{"seconds", in_seconds(event.time)},
                    {"host", event.host},
                    {"kind", event.kind},
                    {"text", event.text},
                    {"lasted", in_seconds(event.lasted)}});
  }
}

std::string duration_text(DurationNs duration) {
  constexpr double kDay = 86'400;
  const double seconds = in_seconds(duration);
  if (seconds < 1) return fmt::format("{:.0f} ms", seconds * 1000);
  return seconds < 2 * kDay ? fmt::format("{:.1f} s", seconds) : fmt::format("{:.0f} days", seconds / kDay);
}

}  // namespace aspen::simulation
