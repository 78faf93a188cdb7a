// `aspen doc`.
#pragma once

#include <aspen/plugin.hpp>

namespace layers::docs {

inline constexpr size_t kInputBytesMax = 32 << 20;

int run_command(aspen::PluginCommand& command);

}  // namespace layers::docs
