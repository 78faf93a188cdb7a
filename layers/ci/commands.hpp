// The subcommands of `aspen ci`.
#pragma once

#include "layers/ci/common.hpp"
#include "layers/support/cli.hpp"

namespace ci {

inline constexpr const char* kDefaultPrefix = "ci/";

inline string prefix_of(const aspen::PluginCommand& command) {
  const auto found = command.settings.find("prefix");
  return found == command.settings.end() ? kDefaultPrefix : found->second;
}

// Each adds its subcommands, and returns the object that holds their arguments.
std::shared_ptr<void> add_run_commands(layers::Cli& cli, aspen::PluginCommand& command);
std::shared_ptr<void> add_host_commands(layers::Cli& cli, aspen::PluginCommand& command);

// A line for each line of `text`, safe for a terminal.
void print_lines(string_view text, const string& indent = {});

}  // namespace ci
