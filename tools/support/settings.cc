#include "tools/support/settings.h"

#include <fmt/ranges.h>
#include <toml++/toml.h>
#include <unistd.h>

#include "tools/support/bytes_text.h"
#include "tools/support/command_line.h"
#include "tools/support/json_input.h"
#include "tools/support/log.h"

namespace aspen::tools {
namespace {

struct Setting {
  Words values;
  std::string source;
};
using Settings = std::map<const CLI::Option*, Setting>;

std::string flag_for(std::string key) {
  std::ranges::replace(key, '_', '-');
  if (key == "capabilities") return "--capability";
  return "--" + (key == "tags" ? "tag" : key == "log-level" ? "log" : key);
}

std::string key_for(std::string flag) {
  if (const size_t dashes = flag.find("--"); dashes != std::string::npos) flag.erase(dashes, 2);
  std::ranges::replace(flag, '-', '_');
  return flag == "tag" ? "tags" : flag == "capability" ? "capabilities" : flag;
}

const CLI::Option* option_for(const CLI::App& command, const std::string& key) {
  if (key == "help" || key == "config" || key == "check" || key == "output") return nullptr;
  return command.get_option_no_throw(flag_for(key));
}

bool is_switch(const CLI::Option& option) {
  return option.get_expected_min() == 0;
}

bool is_list(const CLI::Option& option) {
  return option.get_expected_max() > 1;
}

// Empty if the value has a type that the option does not take.
std::optional<Words> toml_values(const toml::node& node, const CLI::Option& option) {
  if (const auto* text = node.as_string())
    return text->get().contains('\0') ? std::nullopt : std::optional(Words{text->get()});
  if (const auto* number = node.as_integer()) return Words{std::to_string(number->get())};
  if (const auto* number = node.as_floating_point()) return Words{fmt::format("{}", number->get())};
  if (node.is_boolean() && is_switch(option)) return Words{node.as_boolean()->get() ? "true" : "false"};
  if (!node.is_array() || !is_list(option)) return std::nullopt;
  Words all;
  for (const toml::node& item : *node.as_array()) {
    const std::optional<Words> one = item.is_string() ? toml_values(item, option) : std::nullopt;
    if (!one) return std::nullopt;
    all.push_back(one->front());
  }
  return all;
}

Result<Settings> read_settings(const CLI::App& command, const std::string& path) {
  TOOLS_TRY(const std::string bytes, read_file(path, kSettingsBytesMax));
  const Result<std::string> text = decode_text_file(bytes);
  if (!text) return fail(kUsage, "{}: {}", path, text.error().message);
  toml::table table;
  try {
    table = toml::parse(*text);
  } catch (const toml::parse_error& error) {
    return fail_hint(
        kUsage, fmt::format("{}, line {}: {}", path, error.source().begin.line, error.description()),
        "write TOML in UTF-8, with straight quotes around text, times and sizes: election = \"2s\"");
  }
  Settings settings;
  for (const auto& [name, node] : table) {
    const std::string key(name.str()), source = fmt::format("{}, line {}", path, name.source().begin.line);
    const CLI::Option* option = option_for(command, key);
    if (node.is_table())
      return fail(kUsage, "{}: unknown table `{}`; all keys belong at the top level", source,
                  display(key, 80));
    if (option == nullptr) {
      return fail(kUsage, "{}: unknown key `{}`{}", source, display(key, 80),
                  key_for(did_you_mean(command, flag_for(key))));
    }
    const std::optional<Words> values = toml_values(node, *option);
    const char* wanted = is_switch(*option) ? "true or false"
                         : is_list(*option) ? "a list of strings"
                                            : "one string or number";
    if (!values) return fail(kUsage, "{}: `{}` takes {}", source, key, wanted);
    if (const auto [first, added] = settings.try_emplace(option, Setting{*values, source}); !added) {
      return fail(kUsage, "{}: `{}` is also set in {}", source, key, first->second.source);
    }
  }
  return settings;
}

// Returns warnings, only for likely typing errors: Kubernetes sets ASPEN_PORT and others for a service named
// aspen.
Words read_variables(const CLI::App& command, Settings& settings) {
  Words warnings;
  constexpr std::string_view kPrefix = "ASPEN_";
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    if (!text.starts_with(kPrefix) || !text.contains('=')) continue;
    const std::string name(text.substr(0, text.find('='))), value(trimmed(text.substr(name.size() + 1)));
    const std::string key = lowercase(name.substr(kPrefix.size()));
    if (value.empty() || key == "ticket" || key == "config") continue;
    if (const CLI::Option* option = option_for(command, key)) {
      Words values = is_list(*option) ? CLI::detail::split(value, ',') : Words{value};
      for (std::string& one : values) one = std::string(trimmed(one));
      settings[option] = {values, name};
    } else if (const std::string guess = did_you_mean(command, flag_for(key)); !guess.empty()) {
      warnings.push_back(name + " is not a setting and is ignored" + key_for(guess));
    }
  }
  return warnings;
}

Result<> set_option(CLI::Option& option, const Setting& setting) {
  if (setting.values.empty()) return {};
  const std::string key = key_for(option.get_name());
  if (is_switch(option)) {
    const std::string word = lowercase(trimmed(setting.values.front()));
    if (word == "false" || word == "0" || word == "no" || word == "off") return {};
    if (word != "true" && word != "1" && word != "yes" && word != "on")
      return fail(kUsage, "{}: `{}` takes true or false", setting.source, key);
  }
  try {
    option.add_result(is_switch(option) ? Words{"true"} : setting.values)->run_callback();
  } catch (const CLI::ParseError& error) {
    return fail(kUsage, "{}: {}", setting.source,
                CLI::detail::find_and_replace(error.what(), option.get_name(), key));
  }
  return {};
}

}  // namespace

Result<Json> apply_settings(CLI::App& command, std::string path) {
  if (const char* variable = std::getenv("ASPEN_CONFIG"); path.empty() && variable != nullptr)
    path = variable;
  Settings settings;
  if (!path.empty()) {
    TOOLS_TRY(settings, read_settings(command, path));
  }
  const Words warnings = read_variables(command, settings);
  for (CLI::Option* option : command.get_options()) {
    if (option->count() > 0) settings[option] = {{}, "command line"};
    TOOLS_CHECK(set_option(*option, settings[option]));
  }
  for (const std::string& warning : warnings) log_event(ASPEN_LOG_WARN, warning);
  Json rows = Json::array();
  for (const CLI::Option* option : command.get_options()) {
    const std::string key = key_for(option->get_name()), source = settings[option].source;
    if (option->count() == 0 || option_for(command, key) == nullptr) continue;
    for (const CLI::Option* other : option->get_excludes()) {
      if (other->count() > 0)
        return fail(kUsage, "`{}` ({}) excludes `{}` ({})", key, source, key_for(other->get_name()),
                    settings[other].source);
    }
    rows.push_back({{"setting", key},
                    {"value", safe_message(fmt::format("{}", fmt::join(option->results(), ",")))},
                    {"source", source}});
  }
  return rows;
}

}  // namespace aspen::tools
