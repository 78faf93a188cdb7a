// The commands that plug-ins provide. They are looked for only when the command line names no built-in one.
#pragma once

#include "tools/support/command_line.h"
#include "tools/support/mesh_client.h"

namespace aspen::tools {

// If the command of `words` is a plug-in's, adds it to the program and returns the words that the program is
// to parse. Otherwise returns `words`. Fails if the plug-in of that name cannot be used.
Result<Words> add_plugin_command(Program& program, Words words);

// For the help: the plug-ins' commands that have a summary, by name, and the plug-ins that have none.
std::map<std::string, std::string> plugin_commands();

// What the method `health` reports of each plug-in that has the keys NAME/ in the cluster, with that name.
// One that cannot be asked reports nothing.
// It asks in every store, but does not wait for one that the `known` problems report without a quorum.
std::vector<std::pair<std::string, std::string>> plugin_problems(MeshClient& client,
                                                                 const std::vector<std::string>& known);

// Where the plug-in `name` was looked for; empty if no plug-in can have that name.
std::string missing_plugin(const std::string& name);

}  // namespace aspen::tools
