#include "tools/commands/repair.h"

#include <filesystem>

#include "tools/commands/serve.h"

namespace aspen::tools {

Result<std::string> prepare_repair(const std::string& dir, const std::string& ticket_file,
                                   const std::string& join) {
  namespace fs = std::filesystem;
  const bool file_serves =
      !ticket_file.empty() && ticket_contents("@" + ticket_file).value("peers", Json::array()).size() > 1;
  if (!file_serves && join.empty()) {
    return fail(ASPEN_CORRUPT, "--repair needs --join, or a --ticket-file that names another member");
  }
  const fs::path aside = fs::path(dir) / "damaged";
  std::error_code error;
  if (!fs::create_directory(aside, error) && !error) {
    return fail(ASPEN_CORRUPT, "{} is left from an earlier repair: check the disk, then remove it",
                aside.string());
  }
  for (const char* name : {"journal", "state", "groups", "logs"}) {
    const fs::path from = fs::path(dir) / name;
    if (!error && fs::exists(from, error)) fs::rename(from, aside / name, error);
  }
  if (error) return fail(ASPEN_IO, "cannot move the data to {}: {}", aside.string(), error.message());
  return file_serves ? "@" + ticket_file : join;
}

}  // namespace aspen::tools
