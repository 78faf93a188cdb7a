// `aspen deploy`.
#pragma once

#include <aspen/plugin.hpp>

namespace deploy {

inline constexpr const char* kDefaultPrefix = "deploy/";

int run_command(aspen::PluginCommand& command);

}  // namespace deploy
