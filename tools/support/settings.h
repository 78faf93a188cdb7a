// Fills a command's options from ASPEN_* variables and a TOML file. The option --cache-bytes is the variable
// ASPEN_CACHE_BYTES and the key cache_bytes. A flag overrides a variable, and a variable overrides the file.
#pragma once

#include "tools/support/output.h"
#include "tools/support/program.h"

namespace aspen::tools {

inline constexpr size_t kSettingsBytesMax = 16u << 10;

// Requires: the command line is parsed. An empty `path` means $ASPEN_CONFIG, or no file. Returns a row of
// setting, value and source for each option that is set. Errors: kUsage, naming the line or the variable.
Result<Json> apply_settings(CLI::App& command, std::string path);

}  // namespace aspen::tools
