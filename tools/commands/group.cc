// aspen group: forget.
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kGroupForgetHelp =
    R"(`aspen health` fails while a program's Raft group is lost. Forgetting the group accepts the loss. It is
refused while a member has a part in the group, and needs the admin permission.

Examples:
  aspen group forget 7)";

Result<int> forget_group(const Common& common, uint64_t number) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_group_forget, client.options(aspen_copies_options_init), number));
  // A string, as in `aspen status`: a group's number may not fit a double.
  common.format == Format::JSON ? print_json({{"forgotten", std::to_string(number)}})
                                : fmt::print("group {} is forgotten\n", number);
  return kExitOk;
}

}  // namespace

void add_group(Program& program) {
  CLI::App* group = program.group("group", "manage programs' Raft groups",
                                  "A group replicates a program's state machine (docs/state-machines.md).");
  auto number = std::make_shared<uint64_t>();
  CLI::App* forget = program.command(group, "forget", "stop reporting a lost group", kGroupForgetHelp,
                                     [&program, number] { return forget_group(program.common(), *number); });
  forget->add_option("NUMBER", *number, "the group's number")
      ->option_text(" ")
      ->required()
      ->transform(Program::whole_number());
  program.add_network(forget);
}

}  // namespace aspen::tools
