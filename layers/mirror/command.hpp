// `aspen mirror`.
#pragma once

#include <aspen/plugin.hpp>

namespace mirror {

int mirror_command(aspen::PluginCommand& command);

}  // namespace mirror
