// Checks the options that jobs, schedules and hooks share.
#pragma once

#include "core/base/defaults.h"
#include "core/module/module.h"
#include "core/modules/jobs/types.h"

namespace aspen::jobs {

// Fills in the defaults. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<board::Policy> check_policy(const HookOptions& options, Defaults release = {});
// Whether a failed job without a retention of its own is kept only as long as any other.
bool keeps_failures_briefly(Defaults release);
Result<> check_duration(const char* what, DurationNs duration);
Result<> check_tags(const std::vector<std::string>& tags, size_t count_max);
Result<> check_payload(size_t bytes);
// Refuses JSON that is too deep for its readers. Raw bytes pass.
Result<> check_readable(const char* what, BytesView data, bool json);

Result<board::Policy> policy_of(const auto& options, Defaults release) {
  return check_policy({options.priority, options.tags, options.attempts_max, options.backoff,
                       options.attempt_timeout, options.retention},
                      release);
}

std::optional<board::Rights> stated_rights(const auto& options) {
  board::Rights rights{options.allow, options.secrets, options.paths};
  return options.confined || rights != board::Rights() ? std::optional(std::move(rights)) : std::nullopt;
}
// Marks the policy of a job that states rights. Errors: LIMIT_EXCEEDED.
Result<> require_confinement(board::Policy& policy);
// The stated rights, or else those that this node's work inherits. Errors: those of module::require_rights.
Result<std::optional<board::Rights>> choose_rights(std::optional<board::Rights> stated, board::Policy& policy,
                                                   const module::Context& context);
std::string store_name(const module::Context& context);

}  // namespace aspen::jobs
