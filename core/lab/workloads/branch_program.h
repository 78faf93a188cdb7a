// A random concurrent workflow for the lab, and a worker's side of the turns that run it.
//
// All steps have one name, so a branch that gets another's outcome shows. A node's value is its label, or the
// values of its parts in brackets. After a race a step announces the winner.
//
// Thread safety: none.
#pragma once

#include <functional>
#include <map>

#include "core/lab/world/random.h"
#include "core/modules/jobs/runs/commands.h"

namespace aspen::lab {

struct Branch {
  enum class Kind : uint8_t { step, flaky, sleep, child, call, signals, sequence, all, race };

  Kind kind = Kind::step;
  std::string label = {};
  DurationNs time = 0;
  bool compensable = false;
  std::vector<Branch> parts = {};

  // The labels begin with `label`.
  static Branch generate(Random& random, const std::string& label, int depth = 0);
  // The labels of those that wait for signals. Each takes two, of which the first may race a timer.
  void list_signals(std::vector<std::string>& labels) const;
};

// The function of one attempt, written with continuations.
class BranchProgram {
 public:
  using Issue = std::function<void(jobs::Command)>;
  using Withdraw = std::function<void(uint64_t command)>;
  using Done = std::function<void(std::string value)>;
  // What a step's command stands for.
  struct Effect {
    std::string label;
    DurationNs time = 0;
  };

  BranchProgram(Issue issue, Withdraw withdraw) : issue_(std::move(issue)), withdraw_(std::move(withdraw)) {}

  // Requires: `root` outlives it.
  void run(const Branch& root, const Done& done);
  void deliver(const jobs::Action& outcome);
  const Effect& effect_of(uint64_t command) const { return effects_.at(command); }
  // The first value that was not the command's own, or signal that came out of order. Empty if there is none.
  const std::string& mistake() const { return mistake_; }

  std::function<void(const std::string& label, int number)> on_signal;
  // With the command whose error it does not catch.
  std::function<void(uint64_t cause)> on_failure;

 private:
  uint64_t command(jobs::Command command, const std::string& expected, Done done);
  void step(const Branch& node, const std::string& label, const Done& done);
  void sequence(const Branch& node, size_t next, const std::string& values, const Done& done);
  void all(const Branch& node, const Done& done);
  void race(const Branch& node, const Done& done);
  void signals(const Branch& node, const Done& done);

  const Issue issue_;
  const Withdraw withdraw_;
  uint64_t last_command_ = 0;
  std::map<uint64_t, std::pair<std::string, Done>> open_;  // the expected value, if it is known
  std::map<uint64_t, Effect> effects_;
  std::string mistake_;
};

}  // namespace aspen::lab
