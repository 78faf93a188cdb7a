// The arguments and help of a layer's command. It wraps CLI11, so that the library is compiled once.
//
//   layers::Cli cli(command, "keep notes", "Examples:\n  aspen note add tea");
//   std::string text;
//   cli.command("add", "store a note", [&] { ...; return 0; }).argument("TEXT", text, "the note");
//   return cli.run();
//
// Every command takes -o FORMAT. Variables must outlive run().
#pragma once

#include <aspen/plugin.hpp>

namespace CLI {
class App;
}

namespace layers {

inline constexpr int kExitNo = 3;  // asked and answered: not found, or the condition does not hold

class Cli {
 public:
  // Returns the exit status.
  using Action = std::function<int()>;

  class Command {
   public:
    // Without an action, the subcommand is a group of others.
    Command command(const std::string& name, const std::string& summary, Action action = {});
    // What runs when no subcommand is given.
    Command& action(Action action);
    Command& alias(const std::string& name);
    Command& footer(const std::string& text);

    Command& argument(const std::string& name, std::string& value, const std::string& help);
    Command& optional(const std::string& name, std::string& value, const std::string& help);
    // All further arguments, including those after `--`.
    Command& rest(const std::string& name, aspen::Strings& values, const std::string& help);

    Command& flag(const std::string& names, bool& value, const std::string& help);
    Command& option(const std::string& names, const std::string& meta, std::string& value,
                    const std::string& help);
    // May be repeated.
    Command& option(const std::string& names, const std::string& meta, aspen::Strings& values,
                    const std::string& help);
    Command& count(const std::string& names, uint64_t& value, const std::string& help);
    Command& size(const std::string& names, uint64_t& value, const std::string& help);
    Command& duration(const std::string& names, aspen::Duration& value, const std::string& help);
    // Applies to the option that was declared last.
    Command& required();

   private:
    friend Cli;
    Command(Cli& cli, CLI::App& app);
    Command& parsed(const std::string& names, const std::string& meta, const std::string& help,
                    std::function<void(const std::string&)> parse);

    Cli* cli_;
    CLI::App* app_;
  };

  // The first of `formats` is the default.
  Cli(const aspen::PluginCommand& command, const std::string& summary, const std::string& footer = {},
      aspen::Strings formats = {"table", "json"});
  Cli(const Cli&) = delete;
  ~Cli();

  Command& root() { return root_; }
  Command command(const std::string& name, const std::string& summary, Action action = {}) {
    return root_.command(name, summary, std::move(action));
  }
  // Prints the help, or runs the chosen action. Throws aspen::UsageError.
  int run();

  const std::string& format() const { return format_; }
  bool json() const { return format_ == "json"; }

 private:
  const aspen::Strings arguments_;
  const aspen::Strings formats_;
  std::string format_;
  std::map<const CLI::App*, Action> actions_;
  std::unique_ptr<CLI::App> app_;
  Command root_;
};

}  // namespace layers
