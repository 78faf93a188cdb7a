// aspen group: forget, recover.
#include "tools/support/recovery.h"

namespace aspen::tools {
namespace {

constexpr const char* kGroupForgetHelp =
    R"(`aspen health` fails while a program's Raft group is lost. Forgetting the group accepts the loss. It is
refused while a member has a part in the group, and needs the admin permission.

Examples:
  aspen group forget 7)";

constexpr const char* kGroupRecoverHelp =
    R"(Restarts a program's Raft group from its newest surviving replica, whose member must have the group open
and becomes its only member. The members that held the other replicas must have been removed
(`aspen member remove --force`) or wiped. Commands that only they had are missing. It needs the admin
permission.

Examples:
  aspen group recover 7)";

Result<int> forget_group(const Common& common, uint64_t number) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_group_forget, client.options(aspen_copies_options_init), number));
  // A string, as in `aspen status`: a group's number may not fit a double.
  common.format == Format::JSON ? print_json({{"forgotten", std::to_string(number)}})
                                : fmt::print("group {} is forgotten\n", number);
  return kExitOk;
}

Result<int> recover_group(const Common& common, uint64_t number) {
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::WRITE, aspen_group_recover, client.options(aspen_copies_options_init), number));
  print_recovery(common.format, std::to_string(number), *aspen_op_recovery(op.get()));
  return kExitOk;
}

}  // namespace

void add_group(Program& program) {
  CLI::App* group =
      program.group("group", "manage programs' Raft groups",
                    "A group replicates a program's state machine (docs/guides/state-machines.md).");
  auto number = std::make_shared<uint64_t>();
  const auto add = [&](const char* name, const char* description, auto run, const char* help) {
    CLI::App* command = program.command(group, name, description, help,
                                        [&program, number, run] { return run(program.common(), *number); });
    command->add_option("NUMBER", *number, "the group's number")
        ->option_text(" ")
        ->required()
        ->transform(Program::whole_number());
    program.add_network(command);
  };
  add("forget", "stop reporting a lost group", forget_group, kGroupForgetHelp);
  add("recover", "restart a group that has lost its majority", recover_group, kGroupRecoverHelp);
}

}  // namespace aspen::tools
