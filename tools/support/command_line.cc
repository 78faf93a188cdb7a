#include "tools/support/command_line.h"

#include <algorithm>

#include "tools/support/bytes_text.h"

namespace aspen::tools {
namespace {

constexpr const char* kCompletionHelp = R"(Examples:
  source <(aspen completion bash)     in ~/.bashrc
  source <(aspen completion zsh)      in ~/.zshrc, after compinit
  aspen completion fish | source      in ~/.config/fish/config.fish)";

constexpr const char* kBashScript = R"sh(_aspen() {
  mapfile -t COMPREPLY < <(aspen __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _aspen aspen
)sh";

constexpr const char* kZshScript = R"sh(#compdef aspen
_aspen() {
  local -a found
  found=(${(f)"$(aspen __complete "${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if (( $#found )); then compadd -a found; else _files; fi
}
if [[ $funcstack[1] == _aspen ]]; then _aspen; else compdef _aspen aspen; fi
)sh";

constexpr const char* kFishScript = R"sh(function __aspen_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  set -e words[1]
  aspen __complete $words "$current" 2>/dev/null | string match -e ''; or __fish_complete_path "$current"
end
complete -c aspen -f -a '(__aspen_complete)'
)sh";

constexpr std::string_view kGlobalOptions[] = {"--ticket", "--store", "--timeout", "--output",
                                               "-o",       "--log",   "--defaults"};

// Other tools' names for our commands and options.
constexpr std::pair<std::string_view, std::string_view> kSynonyms[] = {
    {"set", "put"},           {"rm", "remove"},     {"ls", "list"},         {"--json", "--output"},
    {"--format", "--output"}, {"--ttl", "--valid"}, {"--ticket", "--join"}, {"--data-dir", "--dir"}};

// Further names of a command: those of earlier releases, and the common verb for one that has a term of its
// own.
struct CommandAlias {
  std::string_view group;  // empty: any
  std::string_view alias, name;
};
constexpr CommandAlias kCommandAliases[] = {
    {"", "delete", "remove"},      {"kv", "del", "remove"},        {"index", "drop", "remove"},
    {"kv", "range", "list"},       {"registry", "lookup", "list"}, {"queue", "redrive", "retry"},
    {"queue", "info", "list"},     {"blob", "info", "list"},       {"job", "info", "get"},
    {"ticket", "info", "inspect"}, {"lease", "create", "grant"},   {"lease", "remove", "revoke"}};

std::vector<const CLI::App*> commands_in(const CLI::App& app) {
  return app.get_subcommands([](const CLI::App*) { return true; });
}

const CLI::App* command_named(const CLI::App& app, const std::string& name) {
  const auto found = app.get_subcommands([&](const CLI::App* one) { return one->check_name(name); });
  if (!found.empty()) return found.front();
  for (const CommandAlias& one : kCommandAliases) {
    if (one.alias == name && (one.group.empty() || one.group == app.get_name()))
      return command_named(app, std::string(one.name));
  }
  return nullptr;
}

// The long options of `app` if `word` starts with a dash, otherwise its commands.
Words names_for(const CLI::App& app, const std::string& word) {
  Words names;
  if (!word.starts_with('-')) {
    for (const CLI::App* command : commands_in(app)) names.push_back(command->get_name());
    return names;
  }
  for (const CLI::Option* option : app.get_options()) {
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  }
  if (!commands_in(app).empty()) names.insert(names.end(), {"--ticket", "--timeout", "--output"});
  return names;
}

struct SplitLine {
  const CLI::App* command = nullptr;
  Words path, globals, rest;
  bool help = false;
};

SplitLine split_line(const CLI::App& root, const Words& words) {
  SplitLine line;
  line.command = &root;
  auto word = words.begin();
  for (; word != words.end() && !commands_in(*line.command).empty(); ++word) {
    const std::string name = word->starts_with("-o") ? "-o" : word->substr(0, word->find('='));
    if (std::ranges::count(kGlobalOptions, name) > 0) {
      line.globals.push_back(*word);
      if (*word == name && word + 1 != words.end()) line.globals.push_back(*++word);
    } else if (*word == "help" && !line.help) {
      line.help = true;
    } else if (const CLI::App* inner = command_named(*line.command, *word)) {
      line.command = inner;
      line.path.push_back(inner->get_name());
    } else {
      break;
    }
  }
  line.rest.assign(word, words.end());
  return line;
}

// Edit distance, in which swapping two neighbours counts as one edit.
size_t typing_distance(std::string_view a, std::string_view b) {
  std::vector cost(a.size() + 1, std::vector<size_t>(b.size() + 1));
  for (size_t i = 0; i <= a.size(); ++i) {
    for (size_t j = 0; j <= b.size(); ++j) {
      size_t& best = cost[i][j] = i + j;
      if (i == 0 || j == 0) continue;
      best = std::min(
          {cost[i - 1][j] + 1, cost[i][j - 1] + 1, cost[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        best = std::min(best, cost[i - 2][j - 2] + 1);
    }
  }
  return cost.back().back();
}

}  // namespace

Words canonical_arguments(const CLI::App& root, const Words& words) {
  const SplitLine line = split_line(root, words);
  const bool complete = commands_in(*line.command).empty();
  Words result = line.path;
  if (line.help && (complete || line.rest.empty())) {
    result.emplace_back("--help");
  } else if (complete) {
    result.insert(result.end(), line.globals.begin(), line.globals.end());
    result.insert(result.end(), line.rest.begin(), line.rest.end());
  } else if (!line.rest.empty()) {
    // An unknown name must be reported even if a command follows it.
    result.insert(result.end(), line.rest.begin(),
                  line.rest[0].starts_with('-') ? line.rest.end() : line.rest.begin() + 1);
  }
  return result;
}

Words unknown_command(const CLI::App& root, const Words& words) {
  SplitLine line = split_line(root, words);
  if (line.command != &root || line.rest.empty() || line.rest[0].starts_with('-')) return {};
  if (line.help) line.globals.emplace_back("--help");
  line.rest.insert(std::ranges::find(line.rest, "--"), line.globals.begin(), line.globals.end());
  return line.rest;
}

std::string did_you_mean(const CLI::App& app, const std::string& word) {
  const std::string typed = lowercase(word.substr(0, 40));
  std::string best;
  size_t least = typed.size() < 6 ? 2 : 3;
  const auto offer = [&](const std::string& name, size_t distance) {
    if (distance >= least) return;
    least = distance;
    best = name;
  };
  for (const std::string& name : names_for(app, typed)) {
    if (std::ranges::count(kSynonyms, std::pair<std::string_view, std::string_view>(typed, name)) > 0)
      offer(name, 0);
    if (typed.size() > 2 && (name.starts_with(typed) || typed.starts_with(name))) offer(name, 1);
    offer(name, typing_distance(typed, name));
  }
  auto groups = commands_in(app);
  // Several groups have `put` and `get`. Typed alone, they most likely mean the store's.
  const auto store =
      std::ranges::find_if(groups, [](const CLI::App* one) { return one->get_name() == "kv"; });
  if (store != groups.end()) std::rotate(groups.begin(), store, store + 1);
  for (const CLI::App* group : groups) {
    if (command_named(*group, typed) != nullptr) offer(group->get_name() + " " + typed, 0);
  }
  return best.empty() || best == word ? "" : fmt::format("; did you mean `{}`?", best);
}

Words completions(const CLI::App& root, Words words) {
  if (words.empty()) words.emplace_back();
  const std::string typed = words.back();
  words.pop_back();
  const CLI::App& command = *split_line(root, words).command;
  const std::string previous = words.empty() ? "" : words.back();
  Words names = names_for(command, typed);
  if (std::ranges::count(kGlobalOptions, previous) > 0) names.clear();
  if (previous == "-o" || previous == "--output") names = {"table", "json"};
  if (previous == "completion") names = {"bash", "zsh", "fish"};
  std::erase_if(names, [&](const std::string& name) { return !name.starts_with(typed); });
  return names;
}

void add_help_and_completion(Program& program) {
  auto shell = std::make_shared<std::string>();
  const auto print_script = [shell] {
    if (*shell == "bash") fmt::print("{}", kBashScript);
    if (*shell == "zsh") fmt::print("{}", kZshScript);
    if (*shell == "fish") fmt::print("{}", kFishScript);
    return kExitOk;
  };
  program
      .command(program.root(), "completion", "print a shell completion script", kCompletionHelp, print_script)
      ->add_option("SHELL", *shell, "bash, zsh or fish")
      ->option_text(" ")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh", "fish"}));
  // Only listed here: canonical_arguments does the work.
  program.command(program.root(), "help", "show the help of a command", "Examples:\n  aspen help kv put",
                  [] { return kExitOk; });
}

}  // namespace aspen::tools
