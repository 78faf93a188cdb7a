#include "tools/commands/help_topics.h"

#include "tools/commands/plugin_command.h"
#include "tools/support/bytes_text.h"

namespace aspen::tools {
namespace {

// A command that is missing here is listed under "Other commands".
constexpr std::pair<const char*, const char*> kHelpTopics[] = {
    {"Running a cluster", "up node member store group backup verify salvage upgrade clock"},
    {"Monitoring", "status health doctor inspect metrics top"},
    {"Keys and data", "kv watch lease index dir quota collection blob"},
    {"Messages and calls", "pub sub channel bus log call services registry"},
    {"Jobs and coordination", "queue job worker schedule hook lock elect locks"},
    {"Actors, daemons and guests", "actor daemon scope hosts cordon uncordon drain wasm"},
    {"The mesh", "peers find subnet ping nat"},
    {"Access and administration", "ticket object force operator audit"},
    {"Testing", "bench sim"}};

}  // namespace

std::string commands_by_topic(const CLI::App& root) {
  std::map<std::string, std::string> unlisted, plugins = plugin_commands();
  for (const CLI::App* command : root.get_subcommands([](const CLI::App*) { return true; })) {
    unlisted[command->get_name()] = command->get_description();
    plugins.erase(command->get_name());
  }
  std::string text;
  const auto add = [&text](const std::string& name, const std::string& summary) {
    text += fmt::format("  {:<23} {}\n", name, escape_controls(summary));
  };
  for (const auto& [topic, names] : kHelpTopics) {
    text += fmt::format("\n{}:\n", topic);
    for (const std::string& name : CLI::detail::split(names, ' ')) {
      if (const auto command = unlisted.extract(name)) add(name, command.mapped());
    }
  }
  for (const auto& [topic, commands] :
       {std::pair("Plug-ins", &plugins), std::pair("Other commands", &unlisted)}) {
    if (!commands->empty()) text += fmt::format("\n{}:\n", topic);
    for (const auto& [name, summary] : *commands) add(name, summary);
  }
  return text;
}

}  // namespace aspen::tools
