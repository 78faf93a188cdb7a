// One run of the exhaustive search (explorer.h): chooses among the pending operations, and records the steps.
//
// It takes the oldest operation, unless its plan names another or that one is asleep. An operation is asleep
// while taking it would only repeat a schedule that an earlier run has covered.
//
// Thread safety: none.
#pragma once

#include <map>
#include <string>

#include "capi/simulation/footprint.h"

namespace aspen::simulation {

// By operation, with the footprint of the step in which an earlier run took it.
using SleepSet = std::map<uint32_t, Footprint>;
// By step, the place of the operation among the pending ones, where that is not 0.
using Turns = std::map<uint32_t, uint32_t>;

struct Plan {
  Turns turns = {};
  SleepSet asleep = {};  // at the last turn
};

struct Step {
  uint32_t taken() const { return pending[place]; }
  bool redundant() const { return asleep.contains(taken()); }

  std::vector<uint32_t> pending;  // numbers that are the same in runs with the same earlier steps
  uint32_t place = 0;
  SleepSet asleep = {};
  Footprint footprint = {};  // of the operation, and of all that happened until the next step
  size_t signature = 0;      // of the pending operations, to see that the program replays
  std::string gap = {};      // a choice in it that the search cannot vary
  std::string text = {};
};

class Walk {
 public:
  explicit Walk(Plan plan) : plan_(std::move(plan)) {}

  // Begins a step. Requires: `pending` is not empty.
  Step& choose(std::vector<uint32_t> pending);
  // These add to the latest step, if there is one.
  void touch(const Footprint& footprint);
  void note_gap(std::string gap);
  const std::vector<Step>& steps() const { return steps_; }

 private:
  Plan plan_;
  std::vector<Step> steps_;
};

// Those that replay the steps.
Turns turns_of(const std::vector<Step>& steps);

}  // namespace aspen::simulation
