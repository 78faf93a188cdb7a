#include "layers/support/cli.hpp"

#include <CLI/App.hpp>
#include <CLI/Config.hpp>
#include <CLI/Formatter.hpp>
#include <iostream>

#include "layers/support/text.hpp"

namespace layers {
namespace {

using Command = Cli::Command;
using std::string;

constexpr const char* kCommonOptions = "It also takes --ticket, --timeout, --setting NAME=VALUE and --log.";

// Marks an argument as plain text for CLI11, which would split "[a,b]" and give what follows `--` to the
// parent command. No real argument contains it.
constexpr char kLiteral = '\0';

aspen::Strings marked_in_reverse(const aspen::Strings& arguments) {
  aspen::Strings marked;
  bool plain = false;
  for (const string& word : arguments) {
    if (!plain && word == "--") {
      plain = true;
    } else {
      marked.push_back(plain || word.starts_with('[') ? kLiteral + word : word);
    }
  }
  std::ranges::reverse(marked);
  return marked;
}

CLI::Option* add_text(CLI::App& app, const string& names, const string& help,
                      std::function<void(const string&)> take) {
  const auto convert = [take = std::move(take)](const CLI::results_t& values) {
    for (const string& value : values) take(value.substr(value.starts_with(kLiteral) ? 1 : 0));
    return true;
  };
  return app.add_option(names, convert, help);
}

}  // namespace

Command::Command(Cli& cli, CLI::App& app) : cli_(&cli), app_(&app) {
  string all;
  for (const string& format : cli.formats_) all += (all.empty() ? "" : "|") + format;
  parsed("-o,--output", all, "the output format", [&cli, all](const string& format) {
    if (std::ranges::count(cli.formats_, format) == 0) throw aspen::UsageError("use one of " + all);
    cli.format_ = format;
  });
}

Command Command::command(const string& name, const string& summary, Action action) {
  Command added(*cli_, *app_->add_subcommand(name, summary));
  app_->require_subcommand(0, 1);
  if (action) added.action(std::move(action));
  return added;
}

Command& Command::action(Action action) {
  cli_->actions_[app_] = std::move(action);
  return *this;
}

Command& Command::alias(const string& name) {
  app_->alias(name);
  return *this;
}

Command& Command::footer(const string& text) {
  app_->footer(text + "\n\n" + kCommonOptions);
  return *this;
}

Command& Command::argument(const string& name, string& value, const string& help) {
  return optional(name, value, help).required();
}

Command& Command::optional(const string& name, string& value, const string& help) {
  return option(name, " ", value, help);
}

Command& Command::rest(const string& name, aspen::Strings& values, const string& help) {
  return option(name, "...", values, help);
}

Command& Command::flag(const string& names, bool& value, const string& help) {
  app_->add_flag(names, value, help);
  return *this;
}

Command& Command::option(const string& names, const string& meta, string& value, const string& help) {
  return parsed(names, meta, help, [&value](const string& text) { value = text; });
}

Command& Command::option(const string& names, const string& meta, aspen::Strings& values,
                         const string& help) {
  CLI::Option* added =
      add_text(*app_, names, help, [&values](const string& text) { values.push_back(text); });
  added->option_text(meta)->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  if (!names.starts_with('-')) added->expected(1, -1)->allow_extra_args();
  return *this;
}

Command& Command::count(const string& names, uint64_t& value, const string& help) {
  return parsed(names, "N", help, [&value](const string& text) { value = parse_count(text); });
}

Command& Command::size(const string& names, uint64_t& value, const string& help) {
  return parsed(names, "SIZE", help, [&value](const string& text) { value = parse_size(text); });
}

Command& Command::duration(const string& names, aspen::Duration& value, const string& help) {
  return parsed(names, "TIME", help, [&value](const string& text) { value = parse_duration(text); });
}

Command& Command::required() {
  app_->get_options().back()->required();
  return *this;
}

Command& Command::parsed(const string& names, const string& meta, const string& help,
                         std::function<void(const string&)> parse) {
  add_text(*app_, names, help, [names, parse = std::move(parse)](const string& text) {
    try {
      parse(text);
    } catch (const aspen::UsageError& error) {
      throw aspen::UsageError(names.substr(names.rfind(',') + 1) + ": " + error.what());
    }
  })->option_text(meta);
  return *this;
}

Cli::Cli(const aspen::PluginCommand& command, const string& summary, const string& footer,
         aspen::Strings formats)
    : arguments_(command.arguments),
      formats_(std::move(formats)),
      format_(formats_.front()),
      app_(std::make_unique<CLI::App>(summary, string("aspen ") + command.argv[0])),
      root_(*this, *app_) {
  app_->footer(footer.empty() ? kCommonOptions : footer + "\n\n" + kCommonOptions);
}

Cli::~Cli() = default;

int Cli::run() {
  try {
    app_->parse(marked_in_reverse(arguments_));
  } catch (const CLI::CallForHelp&) {
    std::cout << app_->help();
    return 0;
  } catch (const CLI::ExtrasError&) {
    string extra = app_->remaining(true).front();
    std::erase(extra, kLiteral);
    throw aspen::UsageError("unexpected argument `" + extra + "`");
  } catch (const CLI::ParseError& error) {
    throw aspen::UsageError(error.what());
  }
  const CLI::App* chosen = app_.get();
  while (!chosen->get_subcommands().empty()) chosen = chosen->get_subcommands().front();
  if (const auto found = actions_.find(chosen); found != actions_.end()) return found->second();
  string names;
  for (const CLI::App* each : chosen->get_subcommands({}))
    names += (names.empty() ? "" : ", ") + each->get_name();
  throw aspen::UsageError("name a subcommand: " + names);
}

}  // namespace layers
