#include "tools/repair.h"

#include <filesystem>

#include "tools/client.h"
#include "tools/output.h"

namespace aspen::tools {
namespace {

bool names_several_members(const std::string& given) {
  const Result<std::string> ticket = read_ticket(given);
  aspen_op_t* raw = nullptr;
  if (!ticket || aspen_ticket_inspect(ticket->c_str(), &raw) != ASPEN_OK) return false;
  const Op op(raw);
  const Json document = Json::parse(aspen_op_text(raw), nullptr, false);
  return document.is_object() && document.value("peers", Json::array()).size() > 1;
}

}  // namespace

Result<std::string> prepare_repair(const std::string& dir, const std::string& ticket_file,
                                   const std::string& join) {
  namespace fs = std::filesystem;
  const bool file_serves = !ticket_file.empty() && names_several_members("@" + ticket_file);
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
