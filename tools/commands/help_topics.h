// The list of commands in the main help.
#pragma once

#include "tools/support/program.h"

namespace aspen::tools {

// The built-in commands by topic, and then those of the plug-ins on the search path.
std::string commands_by_topic(const CLI::App& root);

}  // namespace aspen::tools
