// Restarts an object of any kind that has lost its majority, from its newest surviving replica.
#pragma once

#include "core/modules/copies/hosting.h"
#include "core/modules/copies/survey.h"

namespace aspen::copies {

// Requires: all members are in the survey. Errors: as Copies::recover_log; NOT_LEADER if that replica is on
// another member.
rt::Task<Result<Recovery>> recover_object(rt::Cx& cx, const Hosting& hosting, const Survey& survey,
                                          std::string noun, std::string name);

}  // namespace aspen::copies
