// The state machine of a rollout. It is one row of the store, which the hosts advance by compare-and-swap, so
// there is no coordinator to lose.
//
//   preparing -> rolling -> deployed
//       |           |
//    refused    reverting -> reverted
//                   |
//                 failed
//
// A restart begins at `rolling`. It has nothing to go back to, so its way out is `failed`.
//
// Invariants: at most one step is switching or reverting; a final rollout never changes.
#pragma once

#include "layers/deploy/release.hpp"

namespace deploy {

// The target that is the cluster itself.
inline constexpr std::string_view kMembers = "members";
// Starts the token of a restart. A field would be lost when an older launcher rewrites the row.
inline constexpr std::string_view kRestartMark = "restart-";

enum class State : uint8_t { kFailed, kPreparing, kRolling, kReverting, kDeployed, kReverted, kRefused };
NLOHMANN_JSON_SERIALIZE_ENUM(State, {{State::kFailed, "failed"},
                                     {State::kPreparing, "preparing"},
                                     {State::kRolling, "rolling"},
                                     {State::kReverting, "reverting"},
                                     {State::kDeployed, "deployed"},
                                     {State::kReverted, "reverted"},
                                     {State::kRefused, "refused"}})

enum class Stage : uint8_t { kFailed, kWaiting, kPrepared, kSwitching, kDeployed, kReverting, kReverted };
NLOHMANN_JSON_SERIALIZE_ENUM(Stage, {{Stage::kFailed, "failed"},
                                     {Stage::kWaiting, "waiting"},
                                     {Stage::kPrepared, "prepared"},
                                     {Stage::kSwitching, "switching"},
                                     {Stage::kDeployed, "deployed"},
                                     {Stage::kReverting, "reverting"},
                                     {Stage::kReverted, "reverted"}})

struct Step {
  std::string host;
  Stage state = Stage::kWaiting;

  // Its program may be stopped now.
  bool busy() const { return state == Stage::kSwitching || state == Stage::kReverting; }
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Step, host, state)

struct Limits {
  int64_t healthy_within_ms = 120'000;  // from the start of the new release
  int64_t stable_ms = 10'000;           // for which it must then stay healthy
  int64_t grace_ms = 30'000;            // from SIGTERM to SIGKILL
  int64_t deadline_ms = 120'000;        // of every other wait

  // Throws aspen::BadRequest.
  void check() const;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Limits, healthy_within_ms, stable_ms, grace_ms, deadline_ms)

// Times are Unix milliseconds. The changes do nothing, and return false, in a state where they do not apply.
struct Rollout {
  uint64_t id = 0;
  std::string token;  // random, because ids repeat after a removal; a later revert keeps it
  State state = State::kPreparing;
  std::string cause;
  Release release;
  Release previous;
  std::vector<Step> steps;
  Limits limits;
  int64_t started_ms = 0;
  int64_t due_ms = 0;  // when the current step expires
  int64_t finished_ms = 0;

  bool active() const;
  bool is_restart() const { return token.starts_with(kRestartMark); }
  // The release that the target is meant to run.
  const Release& current() const { return state == State::kDeployed ? release : previous; }
  // False if it was refused, or repeats the release before it. A revert looks past those.
  bool changes_release() const { return state != State::kRefused && release.digest != previous.digest; }
  const Step* step_of(const std::string& host) const;
  // The step that the rollout waits for; null when it is final.
  const Step* turn() const;

  // A host may start out of turn, if no other is busy: it does so when its program is down.
  bool mark(const std::string& host, Stage stage, int64_t now_ms);
  // Goes on without the hosts whose launchers are gone; they catch up when they return. Rolling keeps those
  // that have the new release, which may be the cause.
  bool drop_absent(const aspen::Strings& present, int64_t now_ms);
  // Takes the next way out: preparing is refused, rolling reverts, and reverting fails.
  bool abandon(const std::string& host, const std::string& why, int64_t now_ms);
  // Abandons it if it is overdue. `problem` is what the host whose turn it is reports.
  bool expire(const std::string& problem, int64_t now_ms);
  // Passes states that have no work left, and sets the next deadline.
  void settle(int64_t now_ms);
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Rollout, id, token, state, cause, release, previous, steps, limits,
                                   started_ms, due_ms, finished_ms)

template <class Enum>
std::string word_for(Enum value) {
  return Json(value).template get<std::string>();
}

}  // namespace deploy
