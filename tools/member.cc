// aspen member: who the members are no more, and who leads them.
#include "tools/node_ids.h"
#include "tools/output.h"
#include "tools/program.h"
#include "tools/revoke.h"

namespace aspen::tools {
namespace {

constexpr const char* kFooter =
    R"(Members store the data and vote. Add one with `aspen node --join`. Changing the members needs a member
ticket.)";

constexpr const char* kRemoveExamples =
    R"(A dead member counts toward the quorum until it is removed. A running member stops when it is removed,
and does not rejoin. Removal is refused if the remaining members would have no quorum. It is safe to
retry with the full id.

To replace a machine, remove the old member first, then join the new one.

Examples:
  aspen member remove wv5jlkpq
  aspen status -o json | jq -r '.members[] | select(.reachable | not) | .node_id' |
    xargs -n 1 aspen member remove)";

constexpr const char* kLeadExamples =
    R"(Use it before maintenance on the leader's machine. Writes pause for a few milliseconds. A leader that
shuts down cleanly transfers leadership automatically.

Examples:
  aspen member lead                        any other member
  aspen member lead wv5jlkpq)";

Result<int> remove(const Common& common, const std::string& given, bool revoke) {
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  TOOLS_TRY(const std::string id, member_id(node, given, deadline));
  const aspen_call_options_t options = call_options(deadline);
  TOOLS_TRY(Op op, call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_member_remove(node.get(), id.c_str(), &options, nullptr, 0, out);
            }));
  const bool was_member = aspen_op_succeeded(op.get()) != 0;
  if (revoke) return revoke_removed(common, node, deadline, id, was_member);
  if (common.format == Format::JSON) {
    print_json({{"node_id", id}, {"was_member", was_member}});
  } else {
    fmt::print("{} {}\n", id, was_member ? "is removed" : "was removed before");
  }
  return kExitOk;
}

Result<int> lead(const Common& common, const std::string& given) {
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  TOOLS_TRY(const std::string id, member_id(node, given, deadline));
  const aspen_call_options_t options = call_options(deadline);
  const char* to = id.empty() ? nullptr : id.c_str();
  TOOLS_TRY(Op op, call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_leader_transfer(node.get(), to, &options, nullptr, 0, out);
            }));
  if (common.format == Format::JSON) {
    print_json({{"leader", aspen_op_text(op.get())}});
  } else {
    fmt::print("{} leads\n", aspen_op_text(op.get()));
  }
  return kExitOk;
}

}  // namespace

void add_member(Program& program) {
  CLI::App* group = program.group("member", "list and remove members, and transfer leadership", kFooter);
  add_member_list(program, group);

  auto removed = std::make_shared<std::string>();
  auto revoke = std::make_shared<bool>();
  CLI::App* remove_command =
      program.command(group, "remove", "remove a member", kRemoveExamples,
                      [&program, removed, revoke] { return remove(program.common(), *removed, *revoke); });
  remove_command->add_option("NODE_ID", *removed, "the member's id, or a unique prefix")
      ->option_text(" ")
      ->required();
  remove_command->add_flag(
      "--revoke", *revoke,
      "also revoke the node, and its ticket unless another member or this command uses it");
  program.add_network(remove_command);

  auto leader = std::make_shared<std::string>();
  CLI::App* lead_command = program.command(group, "lead", "transfer leadership", kLeadExamples,
                                           [&program, leader] { return lead(program.common(), *leader); });
  lead_command
      ->add_option("NODE_ID", *leader, "the new leader's id, or a unique prefix (default: any other member)")
      ->option_text(" ");
  program.add_network(lead_command);
}

}  // namespace aspen::tools
