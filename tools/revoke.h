// aspen ticket revoke and revoked, and the second half of aspen member remove --revoke.
#pragma once

#include "tools/program.h"

namespace aspen::tools {

void add_revoke(Program& program, CLI::App* ticket_group);
Result<int> revoke_removed(const Common& common, const Node& node, const Deadline& deadline,
                           const std::string& id, bool was_member);

}  // namespace aspen::tools
