#include "tools/support/sim_launcher.h"

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "tools/support/bytes_text.h"
#include "tools/support/program.h"

namespace aspen::tools {
namespace {

std::filesystem::path simulator_path;
std::error_code simulator_error;

Result<int> report_no_simulator() {
  if (!simulator_error) return fail(kUsage, "`sim` must be the first argument");
  return fail_hint(ASPEN_IO,
                   fmt::format("cannot run the simulator {}: {}", display(simulator_path.string(), 400),
                               simulator_error.message()),
                   "build it with `make build`, and keep aspen-sim in the same directory as aspen");
}

}  // namespace

void exec_if_sim(int argc, char** argv) {
  if (argc < 2 || std::string_view(argv[1]) != "sim") return;
  simulator_path =
      std::filesystem::read_symlink("/proc/self/exe", simulator_error).parent_path() / "aspen-sim";
  if (simulator_error) return;
  execv(simulator_path.c_str(), argv);
  simulator_error.assign(errno, std::generic_category());
}

void add_sim_launcher(Program& program) {
  program
      .command(program.root(), "sim", "run clusters under faults in a deterministic simulation", "",
               report_no_simulator)
      ->allow_extras()
      ->set_help_flag();
}

}  // namespace aspen::tools
