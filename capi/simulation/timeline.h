// What a run did, for people: the program's calls, its notes, the faults and the cluster's leaders.
//
// Thread safety: none.
#pragma once

#include <deque>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "core/base/time.h"

namespace aspen::simulation {

struct Timeline {
  struct Event {
    TimeNs time = 0;
    uint32_t host = 0;
    std::string_view kind;  // call, error, note, order, fault, repair, cluster or failure; a literal
    std::string text;
    DurationNs lasted = 0;  // of a call, which ended at `time`

    bool operator==(const Event&) const = default;
  };

  // Drops the oldest beyond kTimelineEventsMax.
  void add(Event event);
  std::string line(const Event& event) const;
  // The first event in which the two differ, for a message.
  std::string difference(const Timeline& other) const;
  // Adds "hosts", "events" and "dropped".
  void write(nlohmann::ordered_json& document) const;

  std::vector<std::string> hosts;
  std::deque<Event> events;
  size_t dropped = 0;
};

// Such as "250 ms", "13.2 s" or "30 days".
std::string duration_text(DurationNs duration);

}  // namespace aspen::simulation
