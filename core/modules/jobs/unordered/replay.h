// The decisions of one attempt of a workflow: which steps run, and which compensations follow.
//
// A step's key is its name and how many steps of that name came before it, so a replay finds it even if steps
// with other names were added to the function meanwhile. Recorded steps that the function has not reached yet
// are *ahead*. A new step with some still ahead means that the code has changed, unless it was left open.
//
// A compensation is a step too. An attempt that compensates runs no other step: it replays the function to
// learn their order and their recorded values, and skips new steps to reach those that are ahead.
//
// Invariants: it keeps at most the workflow's board::kJobBytesMax.
// Thread safety: none; owned by one Worker, which reads and writes the store for it.
#pragma once

#include <map>

#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/types.h"

namespace aspen::jobs {

class Replay {
 public:
  explicit Replay(bool compensating) : compensating_(compensating) {}

  static std::string undo_key(const std::string& key) { return board::marked(board::kUndoMark, key); }
  // For people: step "pay", or the wait for signal "approval".
  static std::string describe(std::string_view key);

  // A step of an earlier attempt. All are loaded before the first decision.
  void load(std::string key, Value value);
  void end_loading();
  // Steps named `name` use the records of those named `former`.
  void rename(std::string former, std::string name) { former_names_[std::move(name)] = std::move(former); }

  // Counts the step. The name of a compensation is its step's key. Keys are stored, so they never change.
  std::string begin(const std::string& name, board::StepRole role);
  // Whether deciding it now would run a new step before those that are ahead.
  bool overtakes(const std::string& key) const;
  StepState decide(std::string key, board::StepRole role, bool revoked);
  // The role to record the step with. Empty unless decide() let it run and it has not ended.
  std::optional<board::StepRole> end(const std::string& key);

  // Whether the run takes the new side of a change. `record` is set if that has to be recorded first.
  bool version(const std::string& name, std::optional<Value>& record);

  const std::set<std::string>& ahead() const { return ahead_; }
  // Empty if none was loaded.
  std::string any_recorded() const { return recorded_.empty() ? "" : recorded_.begin()->first; }
  bool is_running() const { return !running_.empty(); }
  // The keys that record running steps as open. Each is returned once.
  std::vector<std::string> leave_open();

  // The last replayed step that is not known to be compensated; its key is empty if there is none.
  Compensation next_compensation() const { return pending_.empty() ? Compensation() : pending_.back(); }
  // The store has the compensation of the step `key`.
  void compensated(const std::string& key) {
    if (!pending_.empty() && pending_.back().key == key) pending_.pop_back();
  }

 private:
  bool has_begun(const std::string& key) const;
  std::string recorded_key(const std::string& key) const;

  bool compensating_;
  std::map<std::string, Value> recorded_;  // a value moves out when its step is replayed
  std::set<std::string> ahead_;
  std::map<std::string, uint32_t> occurrences_;  // of the steps with each name
  std::map<std::string, std::string> former_names_;
  std::map<std::string, bool> versions_;
  std::map<std::string, board::StepRole> running_;
  std::vector<Compensation> pending_;
  uint64_t begun_ = 0;
  uint64_t skipped_ = 0;
};

}  // namespace aspen::jobs
