#include "capi/simulation/walk.h"

#include <algorithm>

#include "core/base/mutant.h"

namespace aspen::simulation {

Step& Walk::choose(std::vector<uint32_t> pending) {
  Step step{std::move(pending)};
  if (const auto turn = plan_.turns.find(static_cast<uint32_t>(steps_.size())); turn != plan_.turns.end()) {
    step.place = std::min(turn->second, static_cast<uint32_t>(step.pending.size() - 1));
    if (std::next(turn) == plan_.turns.end()) step.asleep = plan_.asleep;
  } else if (!steps_.empty() && !steps_.back().redundant()) {
    for (const auto& [operation, footprint] : steps_.back().asleep) {
      if (!footprint.conflicts(steps_.back().footprint) || ASPEN_MUTANT("simulation-sleeper-never-wakes"))
        step.asleep.emplace(operation, footprint);
    }
    while (step.redundant() && step.place + 1 < step.pending.size()) ++step.place;
  }
  return steps_.emplace_back(std::move(step));
}

void Walk::touch(const Footprint& footprint) {
  if (!steps_.empty()) steps_.back().footprint.add(footprint);
}

void Walk::note_gap(std::string gap) {
  if (!steps_.empty()) steps_.back().gap = std::move(gap);
}

Turns turns_of(const std::vector<Step>& steps) {
  Turns turns;
  for (uint32_t at = 0; at < steps.size(); ++at) {
    if (steps[at].place != 0) turns.emplace(at, steps[at].place);
  }
  return turns;
}

}  // namespace aspen::simulation
