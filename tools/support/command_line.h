// What the command adds to CLI11's parsing: global options before the command, `aspen help`, suggestions for
// mistyped names, and shell completion. All of it is derived from the tree of commands.
#pragma once

#include "tools/support/program.h"

namespace aspen::tools {

using Words = std::vector<std::string>;

// Moves global options behind the command's name, and turns `help COMMAND` into `COMMAND --help`.
Words canonical_arguments(const CLI::App& root, const Words& words);

// If the command is not one of `root`: its name and arguments, with the global options and --help moved
// behind them, but before a `--`. Otherwise empty.
Words unknown_command(const CLI::App& root, const Words& words);

// "; did you mean `NAME`?" for the command or option of `app` that is closest to `word`; empty if none is
// close.
std::string did_you_mean(const CLI::App& app, const std::string& word);

// The completions of the last word. The completion scripts get them from `aspen __complete WORD...`.
Words completions(const CLI::App& root, Words words);

void add_help_and_completion(Program& program);

}  // namespace aspen::tools
