#include "core/modules/jobs/runs/rules.h"

#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/policy.h"

namespace aspen::jobs {

RunRules RunRules::of(const WorkerOptions& options, Defaults release) {
  const auto value = [&release](const std::string& stated, const defaults::Option& option) {
    return std::string_view(stated.empty() ? release.value(option) : stated.c_str());
  };
  const std::string_view checks = value(options.replay_checks, defaults::kReplayChecks);
  const bool has_policy = options.step_policy != "none" && value("", defaults::kStepPolicy) == "retry";
  const bool has_terms = options.step_attempts_max != 0 || options.step_backoff != 0 ||
                         options.step_timeout != 0 || options.step_cancel_grace != 0;
  RunRules rules{.strict = options.strict || (!options.lenient && release.is_on(defaults::kStrict)),
                 .checks_all = checks != "names",
                 .checks_arguments = checks == "deep",
                 .fixes_order = options.replay_checks.empty() && value("", defaults::kStepOrder) == "fixed",
                 .pauses_on_error = value(options.on_error, defaults::kOnError) == "pause",
                 .pauses_replays = value("", defaults::kReplayErrors) == "pause",
                 .reruns_children = value("", defaults::kRetriedChildren) == "rerun",
                 .repeats_polls = value("", defaults::kLastPoll) == "repeat",
                 .retries_for_long = options.retry_for != 0,
                 .states_policy = options.step_policy.empty() ? has_terms : options.step_policy == "retry",
                 .cancel_grace = options.step_cancel_grace,
                 .stops_steps = has_policy,
                 .keeps_failures_briefly = jobs::keeps_failures_briefly(release),
                 .infers_races = value("", defaults::kRaces) == "inferred",
                 .pauses_on_branches = value("", defaults::kFailedBranches) == "pause"};
  if (rules.states_policy || has_policy) rules.step_policy = options.steps();
  return rules;
}

void RunRules::complete(Command& command) const {
  if (keeps_failures_briefly && (command.kind == CommandKind::start || command.kind == CommandKind::child)) {
    if (!command.options) command.options.emplace();
    if (command.options->retention == 0) command.options->retention = board::kRetentionDefault;
  }
  if (command.kind != CommandKind::step) return;
  if (!command.options && step_policy && !ASPEN_MUTANT("run-step-lacks-policy")) {
    command.options = step_policy;
    command.has_default_policy = !states_policy;
  }
  if (command.cancel_grace == 0) command.cancel_grace = cancel_grace;
  if (command.cancel_grace == 0 && stops_steps && !command.compensable) command.cancel_grace = kStepGrace;
  if (command.cancel_grace < 0 || command.cancel_grace > board::kDurationMax) command.cancel_grace = 0;
}

}  // namespace aspen::jobs
