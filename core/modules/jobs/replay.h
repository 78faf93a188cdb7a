// The decisions of one attempt of a workflow: which steps run, and which compensations follow.
//
// A step's key is its name and how many steps of that name came before it, so a replay finds it even if steps
// with other names were added to the function meanwhile. A compensation is a step too. An attempt that
// compensates runs no other step: it replays the function to learn their order and their recorded values.
//
// Invariants: it keeps values only while compensating, and at most the workflow's board::kJobBytesMax.
// Thread safety: none; owned by one Worker, which reads and writes the store for it.
#pragma once

#include <map>

#include "core/modules/jobs/types.h"

namespace aspen::jobs {

class Replay {
 public:
  explicit Replay(bool compensating) : compensating_(compensating) {}

  static std::string undo_key(const std::string& key) { return "undo " + key; }

  // Counts the step. The name of a compensation is its step's key. Keys are stored, so they never change.
  std::string begin(const std::string& name, board::StepRole role) {
    if (role == board::StepRole::compensation) return undo_key(name);
    return fmt::format("{} {}", ++occurrences_[name], name);
  }

  // `recorded` is what the store has under `key`.
  StepState decide(std::string key, board::StepRole role, std::optional<Value> recorded, bool revoked) {
    if (recorded) {
      if (compensating_ && role == board::StepRole::compensable)
        pending_.push_back({key, recorded->data, recorded->json});
      return {std::move(key), false, true, std::move(recorded->data), recorded->json};
    }
    if (revoked || compensating_ != (role == board::StepRole::compensation)) return {.stop = true};
    running_[key] = role;
    return {std::move(key)};
  }

  // The role to record the step with. Empty unless decide() let it run and it has not ended.
  std::optional<board::StepRole> end(const std::string& key) {
    const auto step = running_.extract(key);
    return step ? std::optional(step.mapped()) : std::nullopt;
  }

  // The last replayed step that is not known to be compensated; its key is empty if there is none.
  Compensation next_compensation() const { return pending_.empty() ? Compensation() : pending_.back(); }
  // The store has the compensation of the step `key`.
  void compensated(const std::string& key) {
    if (!pending_.empty() && pending_.back().key == key) pending_.pop_back();
  }

 private:
  bool compensating_;
  std::map<std::string, uint32_t> occurrences_;  // of the steps with each name
  std::map<std::string, board::StepRole> running_;
  std::vector<Compensation> pending_;
};

}  // namespace aspen::jobs
