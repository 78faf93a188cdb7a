// Judges a survey of the members. Pure functions.
#pragma once

#include "core/modules/monitor/survey.h"

namespace aspen::monitor {

// "no quorum: 1 of 3 voters reachable, 2 needed", with those that are missing.
std::string describe_lost_quorum(const Survey& survey);
// Requires: Topic::quorum was asked.
Health judge_health(const Survey& survey);
// Each check gives its problems, or else one finding with what was measured. Requires: Topic::paths was
// asked.
std::vector<Finding> run_checks(const Survey& survey);

}  // namespace aspen::monitor
