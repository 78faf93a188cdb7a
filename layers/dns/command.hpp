// `aspen dns`, which only calls the plug-in's methods.
#pragma once

#include <aspen/plugin.hpp>

namespace dns {

int run_command(aspen::PluginCommand& command);

}  // namespace dns
