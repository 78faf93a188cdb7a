// What it would cost to lose a member or a failure domain now, over all kinds of objects.
#pragma once

#include "core/modules/copies/hosting.h"
#include "core/modules/copies/survey.h"

namespace aspen::copies {

// As Copies::check_member.
Assessed assess_member(const Survey& survey, const NodeId& member, bool empty);
rt::Task<Result<Assessed>> assess_domains(rt::Cx& cx, const Hosting& hosting, const Survey& survey,
                                          TimeNs until, bool with_names);

}  // namespace aspen::copies
