// The options of one run. Those that its worker does not give are the defaults with which the run began.
#pragma once

#include "core/base/defaults.h"
#include "core/base/defaults_gen.h"
#include "core/modules/jobs/types.h"

namespace aspen::jobs {

struct RunRules {
  bool strict = false;
  bool checks_all = true;  // not only names

  static RunRules of(const WorkerOptions& options, Defaults release) {
    const std::string_view checks = options.replay_checks.empty() ? release.value(defaults::kReplayChecks)
                                                                  : options.replay_checks.c_str();
    return {options.strict || (!options.lenient && release.is_on(defaults::kStrict)), checks == "all"};
  }
};

}  // namespace aspen::jobs
