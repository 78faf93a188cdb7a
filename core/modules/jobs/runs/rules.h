// The options of one run. Those that its worker does not give are the defaults with which the run began.
#pragma once

#include "core/base/defaults.h"
#include "core/modules/jobs/runs/commands.h"

namespace aspen::jobs {

struct RunRules {
  bool strict = false;
  bool checks_all = true;         // not only names
  bool checks_arguments = false;  // of steps
  bool fixes_order = false;       // also of steps with distinct names
  bool pauses_on_error = false;
  bool pauses_replays = true;                   // that raise, if it is strict
  bool reruns_children = true;                  // and calls, after a retry of the job
  bool repeats_polls = true;                    // if their signal comes before the run ends
  bool retries_for_long = false;                // the kind has `retry_for`
  std::optional<HookOptions> step_policy = {};  // of steps without their own
  bool states_policy = false;                   // the worker does
  DurationNs cancel_grace = 0;                  // likewise, for all steps
  bool stops_steps = false;                     // a cancel does, unless they have a compensation
  bool keeps_failures_briefly = false;          // of its children
  bool infers_races = true;
  bool pauses_on_branches = false;  // that have failed, and that nothing has awaited

  static RunRules of(const WorkerOptions& options, Defaults release);
  // Gives a step what it does not state.
  void complete(Command& command) const;
};

}  // namespace aspen::jobs
