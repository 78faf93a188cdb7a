// The state of one run of a pipeline, and its transitions. It does no I/O; Ledger stores it.
//
// A step goes from waiting to queued to running, back to queued for each further attempt, and ends as passed,
// failed, cancelled or skipped.
#pragma once

#include "layers/ci/common.hpp"

namespace ci {

// Runners that may vanish under one step before it fails, since the step may be what kills them.
inline constexpr uint32_t kLossesMax = 3;

struct Artifact {
  string path;  // ends in a slash if the blob is a tar archive, with paths in the checkout
  string digest;
  uint64_t size = 0;
  bool executable = false;

  bool is_archive() const { return path.ends_with('/'); }
};

enum class Ending { kPassed, kFailed, kLost, kHandedBack };

struct StepState {
  string name;
  string executor;
  string stage;
  Strings needs;
  uint32_t retries = 0;
  string state = "waiting";
  uint32_t attempt = 0;  // counts every start, and numbers the logs
  uint32_t failures = 0;
  uint32_t losses = 0;
  string runner;
  int64_t started_ms = 0;
  int64_t finished_ms = 0;
  string error;
  std::vector<Artifact> artifacts;
  Strings outputs;

  bool active() const { return state == "queued" || state == "running"; }
  bool ended() const { return state != "waiting" && !active(); }
  void begin_attempt(const string& by, int64_t time_ms);
  void end_attempt(Ending ending, const string& cause, int64_t time_ms);
};

struct Run {
  string repo;
  string repo_id;
  uint64_t run = 0;
  string ref;
  string commit;
  string subject;
  string patch;
  bool trusted = false;  // it gets secrets, and writes the Nix cache
  string state = "queued";
  string error;  // of the pipeline's file
  int64_t created_ms = 0;
  int64_t finished_ms = 0;
  std::vector<StepState> steps;  // each after those that it needs

  bool ended() const { return state != "queued" && state != "running"; }
  string title() const { return "run " + std::to_string(run) + " of " + repo; }
  // Throws kNotFound.
  StepState& step(const string& name);
  // Queues and skips the waiting steps whose needs have ended, and derives the run's state.
  void advance(int64_t time_ms);
  void cancel(int64_t time_ms);
  // Lets the steps that did not pass run again. Throws kInvalidArgument if there is nothing to retry.
  void retry();
};

Json json_of(const Run& run);
Run run_from(string_view text);

}  // namespace ci
