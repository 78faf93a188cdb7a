// aspen salvage: makes a sole member's damaged directory usable again.
#include "tools/support/bytes_text.h"
#include "tools/support/output.h"
#include "tools/support/program.h"

namespace aspen::tools {
namespace {

constexpr const char* kSalvageHelp =
    R"(DIR is the data directory of a stopped member that is the only voter of its cluster. Keeps all that
can be read of its stores and its journal, and lists what is lost or may be out of date. The damaged
files move to DIR/damaged. A member of a larger cluster needs `aspen node --repair` instead.

Examples:
  aspen salvage /var/lib/a
  aspen salvage /var/lib/a -o json | jq .omitted)";

struct SalvageArguments {
  std::string dir;
  bool is_sole = false;
};

void print_salvage(const Json& report) {
  for (const Json& one : report["omitted"]) {
    fmt::print("{}\n", safe_message(fmt::format("{} {}: {}", one.value("kind", ""), one.value("name", ""),
                                                one.value("reason", ""))));
  }
  if (report["set_aside"].is_null()) {
    fmt::print("no store and no journal was replaced\n");
    return;
  }
  fmt::print("salvaged{}; the damaged files are in {}\n", report["omitted"].empty() ? " without loss" : "",
             safe_message(report.value("set_aside", "")));
}

Result<int> salvage_member(const Common& common, const SalvageArguments& arguments) {
  aspen_op_t* raw = nullptr;
  const int32_t status = aspen_salvage(arguments.dir.c_str(), arguments.is_sole ? 1 : 0, nullptr, 0, &raw);
  if (status != ASPEN_OK) return std::unexpected(refused(status));
  const Op op(raw);
  aspen_op_wait(raw, -1);
  if (aspen_op_status(raw) != ASPEN_OK) {
    auto failure = failure_of(raw, Kind::READ);
    if (aspen_op_status(raw) == ASPEN_CORRUPT) failure.hint = "this cannot be salvaged; restore a backup";
    return std::unexpected(std::move(failure));
  }
  const Json report = Json::parse(aspen_op_text(raw));
  common.format == Format::JSON ? print_json(report) : print_salvage(report);
  return kExitOk;
}

}  // namespace

void add_salvage(Program& program) {
  auto arguments = std::make_shared<SalvageArguments>();
  CLI::App* command =
      program.command(program.root(), "salvage", "keep what is intact of a damaged sole member", kSalvageHelp,
                      [&program, arguments] { return salvage_member(program.common(), *arguments); });
  command->add_option("dir", arguments->dir, "the member's data directory")->option_text("DIR")->required();
  command
      ->add_flag("--sole", arguments->is_sole, "declare that it has no other voter, if its journal is gone")
      ->option_text(" ");
  program.add_output(command);
}

}  // namespace aspen::tools
