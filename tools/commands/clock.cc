// aspen clock: correct.
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

Result<int> run_clock_correct(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::WRITE, aspen_clock_correct, client.options(aspen_clock_options_init)));
  const double seconds = static_cast<double>(aspen_op_clock_correction(op.get())->shift_ns) / 1e9;
  if (common.format == Format::JSON) {
    print_json({{"shift_seconds", seconds}});
  } else if (seconds == 0) {
    fmt::print("the cluster's time is right\n");
  } else {
    fmt::print("the cluster's time is {:.0f} s ahead; it runs at half speed and is right in {:.0f} s\n",
               seconds, 2 * seconds);
  }
  return kExitOk;
}

}  // namespace

void add_clock(Program& program) {
  CLI::App* group =
      program.group("clock", "correct the cluster's time",
                    "`aspen health` reports a time that is ahead (docs/concepts/sick-members.md).");
  program.add_network(program.command(
      group, "correct", "run a time that is ahead at half speed until it is right",
      "Examples:\n  aspen clock correct", [&program] { return run_clock_correct(program.common()); }));
}

}  // namespace aspen::tools
