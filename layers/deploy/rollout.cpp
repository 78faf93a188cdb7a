#include "layers/deploy/rollout.hpp"

#include "layers/support/text.hpp"

namespace deploy {
namespace {

constexpr int64_t kLimitMsMax = 24 * 3'600'000;
constexpr int64_t kReportMs = 15'000;  // lets a host report its own, more exact, cause first
constexpr size_t kCauseColumnsMax = 1500;

}  // namespace

void Limits::check() const {
  if (std::min(healthy_within_ms, deadline_ms) > 0 && std::min(stable_ms, grace_ms) >= 0 &&
      std::max({healthy_within_ms, stable_ms, grace_ms, deadline_ms}) <= kLimitMsMax)
    return;
  throw aspen::BadRequest("time limits are at most 24h, and deadlines at least 1ms", aspen::Applied::kNo);
}

bool Rollout::active() const {
  return state == State::kPreparing || state == State::kRolling || state == State::kReverting;
}

const Step* Rollout::step_of(const std::string& host) const {
  const auto found = std::ranges::find(steps, host, &Step::host);
  return found == steps.end() ? nullptr : &*found;
}

const Step* Rollout::turn() const {
  const Step* last_deployed = nullptr;
  for (const Step& step : steps) {
    if (state == State::kPreparing && step.state == Stage::kWaiting) return &step;
    if (state == State::kRolling && step.state != Stage::kDeployed) return &step;
    if (state == State::kReverting && step.busy()) return &step;
    if (state == State::kReverting && step.state == Stage::kDeployed) last_deployed = &step;
  }
  return last_deployed;
}

bool Rollout::mark(const std::string& host, Stage stage, int64_t now_ms) {
  const auto step = std::ranges::find(steps, host, &Step::host);
  const Step* next = turn();
  if (step == steps.end() || next == nullptr) return false;
  const bool in_turn = next == &*step;
  bool allowed = false;
  if (state == State::kPreparing) {
    allowed = stage == Stage::kPrepared;
  } else if (state == State::kRolling) {
    allowed = in_turn ? stage == Stage::kSwitching || stage == Stage::kDeployed
                      : stage == Stage::kSwitching && step->state == Stage::kPrepared && !next->busy();
  } else if (stage == Stage::kReverting || stage == Stage::kReverted) {
    allowed = in_turn || (step->state == Stage::kDeployed && !next->busy());
  }
  if (!allowed || step->state == stage) return allowed;
  step->state = stage;
  if (state == State::kRolling) std::rotate(steps.begin() + (next - steps.data()), step, step + 1);
  settle(now_ms);
  return true;
}

bool Rollout::drop_absent(const aspen::Strings& present, int64_t now_ms) {
  const bool reverting = state == State::kReverting;
  const auto dropped = [&](const Step& step) {
    if (std::ranges::count(present, step.host) > 0) return false;
    if (release.target == kMembers) return reverting && !step.busy();
    return reverting || step.state == Stage::kWaiting || step.state == Stage::kPrepared;
  };
  // A release that no host has tried must not count as deployed.
  if (!active() || (!reverting && std::ranges::all_of(steps, dropped)) || std::erase_if(steps, dropped) == 0)
    return false;
  settle(now_ms);
  return true;
}

bool Rollout::abandon(const std::string& host, const std::string& why, int64_t now_ms) {
  if (!active()) return false;
  const std::string text = layers::display((host.empty() ? "" : host + ": ") + why, kCauseColumnsMax);
  if (state == State::kRolling && !is_restart()) {
    cause = text;
    state = State::kReverting;
  } else {
    cause = state == State::kReverting ? cause + "; the revert stopped at " + text : text;
    state = state == State::kPreparing ? State::kRefused : State::kFailed;
    for (Step& step : steps) {
      if (step.host == host) step.state = Stage::kFailed;
    }
  }
  settle(now_ms);
  return true;
}

bool Rollout::expire(const std::string& problem, int64_t now_ms) {
  const Step* late = turn();
  if (late == nullptr || now_ms < due_ms) return false;
  return abandon(late->host, "the deadline passed" + (problem.empty() ? "" : ": " + problem), now_ms);
}

void Rollout::settle(int64_t now_ms) {
  if (state == State::kPreparing && turn() == nullptr) state = State::kRolling;
  if (state == State::kRolling && turn() == nullptr) state = State::kDeployed;
  if (state == State::kReverting && turn() == nullptr) state = State::kReverted;
  const Step* next = turn();
  finished_ms = next == nullptr ? now_ms : 0;
  if (next == nullptr) {
    due_ms = 0;
  } else if (next->busy()) {
    // Going back waits until the member can be stopped, its data can be set aside, and it is healthy.
    const int64_t wait_ms = state == State::kRolling ? limits.healthy_within_ms : 3 * limits.deadline_ms;
    due_ms = now_ms + limits.grace_ms + wait_ms + limits.stable_ms + kReportMs;
  } else {
    due_ms = (state == State::kPreparing ? started_ms : now_ms) + limits.deadline_ms;
  }
}

}  // namespace deploy
