// `aspen verify` for the groups that a member has opened by name. No catalog lists them, so each group's
// journal and the check of its key vouch for each other.
#pragma once

#include "core/module/verifier.h"

namespace aspen::named_groups {

std::unique_ptr<module::Verifier> make_named_group_verifier();

}  // namespace aspen::named_groups
