#include "capi/simulation/explorer.h"

#include <fmt/format.h>

#include <algorithm>
#include <bitset>

#include "capi/simulation/limits.h"
#include "core/base/mutant.h"

namespace aspen::simulation {
namespace {

using StepSet = std::bitset<kStepsMax>;

bool is_pending(const Step& step, uint32_t operation) {
  return std::ranges::find(step.pending, operation) != step.pending.end();
}

// The operations with which a run can begin at step `first` to take `second` before it. `before` has, for
// each step, those that must precede it.
std::vector<uint32_t> initials(std::span<const Step> steps, const std::vector<StepSet>& before, size_t first,
                               size_t second) {
  std::vector<uint32_t> operations;
  for (size_t at = first + 1; at < second; ++at) {
    if ((before[at] >> first).none()) operations.push_back(steps[at].taken());
  }
  // Not otherwise, because its footprint may be another once it has moved.
  if (operations.empty()) operations.push_back(steps[second].taken());
  return operations;
}

}  // namespace

bool Explorer::record(const std::vector<Step>& steps) {
  ++runs_;
  for (size_t at = 0; at < path_.size(); ++at) {
    if (at < steps.size() && steps[at].signature == path_[at]->signature) continue;
    fall_short("the program did not repeat its operations");
    return false;
  }
  if (steps.size() == kStepsMax) fall_short(fmt::format("a run has {} operations or more", kStepsMax));
  const std::span<const Step> fresh(steps.begin(), std::ranges::find_if(steps, &Step::redundant));
  if (fresh.size() == steps.size()) ++schedules_;
  const size_t first_new = path_.empty() ? 0 : path_.size() - 1;
  for (size_t at = first_new; at < fresh.size(); ++at) {
    const Step& step = steps[at];
    if (at == path_.size()) {
      const Branch origin = at > 0 ? Branch{path_.back(), steps[at - 1].place} : Branch{};
      const size_t turns = at > 0 ? origin.from->turns + std::min(origin.place, 1U) : 0;
      path_.push_back(
          std::make_shared<State>(State{origin, turns, step.signature, step.asleep, {step.taken()}}));
    }
    if (reduces_) path_[at]->asleep.emplace(step.taken(), step.footprint);
    if (!step.gap.empty()) fall_short(step.gap);
    had_choice_ = had_choice_ || step.pending.size() > 1;
    for (const uint32_t operation : step.pending) {
      // One that was cancelled, or outlived the test, has no step that could race.
      const bool vanishes = at + 1 == steps.size() || !is_pending(steps[at + 1], operation);
      if (!reduces_ || (vanishes && !ASPEN_MUTANT("simulation-forgets-cancelled")))
        branch(steps, at, {operation});
    }
  }
  if (reduces_) reverse_races(fresh, first_new);
  return true;
}

void Explorer::reverse_races(std::span<const Step> steps, size_t first_new) {
  std::vector<StepSet> before(steps.size());
  for (size_t second = 0; second < steps.size(); ++second) {
    size_t arrival = second;
    while (arrival > 0 && is_pending(steps[arrival - 1], steps[second].taken())) --arrival;
    for (size_t first = second; first-- > 0;) {
      const bool causes = first + 1 == arrival;
      if (before[second][first] || !(causes || steps[first].footprint.conflicts(steps[second].footprint)))
        continue;
      before[second] |= before[first];
      before[second].set(first);
      if (!causes && second >= first_new) branch(steps, first, initials(steps, before, first, second));
    }
  }
}

void Explorer::branch(std::span<const Step> steps, size_t at, const std::vector<uint32_t>& operations) {
  State& state = *path_[at];
  const auto is_covered = [&](uint32_t one) {
    return state.planned.contains(one) || state.asleep.contains(one);
  };
  if (std::ranges::any_of(operations, is_covered)) return;
  const std::vector<uint32_t>& pending = steps[at].pending;
  // A loop that polls can overtake for ever, and the call that waits meanwhile would time out.
  if (at >= kOvertakesMax && is_pending(steps[at - kOvertakesMax], pending.front()))
    return fall_short(
        fmt::format("an operation waited for {} others, as beside a loop that polls", kOvertakesMax));
  state.planned.insert(operations.front());
  const auto place = static_cast<uint32_t>(std::ranges::find(pending, operations.front()) - pending.begin());
  branches_.emplace(state.turns + 1, Branch{path_[at], place});
  if (branches_.size() > runs_max_) branches_.erase(std::prev(branches_.end()));  // it would never run
}

std::optional<Plan> Explorer::next() {
  path_.clear();
  if (branches_.empty()) return std::nullopt;
  if (runs_ >= runs_max_) {
    fall_short(fmt::format("it met its limit of runs; the seeds {}:N allow N",
                           reduces_ ? "exhaustive" : "unreduced"));
    return std::nullopt;
  }
  std::vector<Branch> way = {branches_.extract(branches_.begin()).mapped()};
  Plan plan{.asleep = way.back().from->asleep};
  while (way.back().from->origin.from != nullptr) way.push_back(way.back().from->origin);
  for (; !way.empty(); way.pop_back()) {
    if (way.back().place != 0) plan.turns.emplace(path_.size(), way.back().place);
    path_.push_back(way.back().from);
  }
  return plan;
}

std::string Explorer::summary() const {
  const std::string counts = fmt::format("{} distinct schedule{} in {} run{}", schedules_,
                                         schedules_ == 1 ? "" : "s", runs_, runs_ == 1 ? "" : "s");
  if (!shortfall_.empty()) return fmt::format("{}; the search did NOT finish: {}", counts, shortfall_);
  return fmt::format("{}; the search finished{}", counts,
                     had_choice_ ? "" : ", but no two operations could change places");
}

}  // namespace aspen::simulation
