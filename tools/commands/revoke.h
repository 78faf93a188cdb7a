// aspen ticket revoke and revoked, and the second half of aspen member remove --revoke.
#pragma once

#include "tools/support/output.h"
#include "tools/support/program.h"

namespace aspen::tools {

void add_revoke(Program& program, CLI::App* ticket_group);
// `removal` is the JSON document of the removal, to which it adds its own fields.
Result<int> revoke_removed(const Common& common, const Node& node, const Deadline& deadline,
                           const std::string& id, Json removal);

// --root-key FILE, and the command's options with its value.
void add_root_key_option(CLI::App* command, std::string& file);
Common with_root_key(Common common, const std::string& file);

}  // namespace aspen::tools
