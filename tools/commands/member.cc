// aspen member: who the members are no more, and who leads them.
#include "tools/commands/revoke.h"
#include "tools/support/bytes_text.h"
#include "tools/support/node_ids.h"
#include "tools/support/output.h"
#include "tools/support/program.h"
#include "tools/support/progress.h"

namespace aspen::tools {
namespace {

constexpr const char* kFooter =
    R"(Members store the data. Add one with `aspen node --join`; with --data-only it does not vote in or hold
the default store. Changing the members needs a member ticket.)";

constexpr const char* kRemoveExamples =
    R"(First moves the member's logs and blobs to the others, and takes it out of every Raft group. Without
--timeout, that may take as long as it makes progress. It is safe to interrupt, and to retry with the full id.

Removal is refused if the store would have no quorum. Without --force it is also refused, naming them, if
logs, blobs or groups would lose their only copy or their quorum. A dead member counts toward the quorum
until it is removed. A running member stops when it is removed, and does not rejoin.

To replace a dead machine, remove it first, then join the new one. To replace a running one, join the new
one first. The founder's directory holds the root key: export it with `aspen ticket root-key`.

Examples:
  aspen member remove wv5jlkpq
  aspen member remove wv5jlkpq --force     then see `aspen health` and `aspen log recover`
  aspen status -o json | jq -r '.members[] | select(.reachable | not) | .node_id' |
    xargs -n 1 aspen member remove)";

constexpr const char* kLeadExamples =
    R"(Use it before maintenance on the leader's machine. Writes pause for a few milliseconds. A leader that
shuts down cleanly transfers leadership automatically.

Examples:
  aspen member lead                        any other member
  aspen member lead wv5jlkpq)";

constexpr int64_t kMovePollNs = 200'000'000;
constexpr int64_t kMoveStallNs = 600'000'000'000;  // the engine usually gives up sooner, and says why
constexpr int64_t kMoveUnlimitedNs = INT64_MAX / 4;

struct RemoveArguments {
  std::string node;
  bool revoke = false;
  bool force = false;
};

struct MoveState {
  uint64_t left = 0;  // copies
  uint64_t moved_bytes = 0;
};

Result<MoveState> move_state(const Node& node) {
  TOOLS_TRY(const Op op, call(Kind::READ, [&](aspen_op_t** out) {
              return aspen_metrics_samples(node.get(), nullptr, nullptr, 0, out);
            }));
  MoveState state;
  for (const aspen_metric_sample_t* sample : records(aspen_op_metric_sample_list, op)) {
    const std::string_view name = sample->name;
    if (name == "copies_removal_left") state.left = sample->value;
    if (name == "copies_removal_moved_bytes") state.moved_bytes = sample->value;
  }
  return state;
}

// Waits for the removal and shows its progress. Cancels it and returns false if there is none for too long.
bool follow_move(const Node& node, const Op& removal, bool shown) {
  Progress progress(shown, std::nullopt);
  MoveState last;
  uint64_t total = 0;
  for (Deadline stall(kMoveStallNs); aspen_op_wait(removal.get(), kMovePollNs) != ASPEN_OK;) {
    const MoveState now = move_state(node).value_or(last);
    if (now.left < last.left || now.moved_bytes > last.moved_bytes) stall = Deadline(kMoveStallNs);
    if (stall.passed()) {
      aspen_op_cancel(removal.get());
      aspen_op_wait(removal.get(), -1);
      return false;
    }
    total = std::max(total, now.left);
    progress.set_count(total - now.left, total, "copies");
    if (total > 0) progress.add(now.moved_bytes - std::min(now.moved_bytes, last.moved_bytes));
    last = now;
  }
  if (aspen_op_status(removal.get()) == ASPEN_OK) progress.set_count(total, total, "copies");
  return true;
}

// Empty unless the member is, or may be, the founder.
std::string root_key_warning(const Json& status, const std::string& id) {
  const Json members = status.value("members", Json::array());
  const auto root_key_of = [](const Json& member) { return member.value("root_key", Json(false)); };
  const auto removed =
      std::ranges::find_if(members, [&](const Json& member) { return member.value("node_id", "") == id; });
  if (removed == members.end()) return "";
  const bool is_founder = root_key_of(*removed) == true;
  const bool may_be_founder =
      root_key_of(*removed).is_null() &&
      std::ranges::none_of(members, [&](const Json& member) { return root_key_of(member) == true; });
  if (!is_founder && !may_be_founder) return "";
  return fmt::format(
      "{} the only member with the network's root key. Without that key, a leaked ticket may be impossible "
      "to "
      "revoke. Unless you have a copy, run `aspen ticket root-key DIR` before you erase its directory",
      is_founder ? "this was the founder," : "if this member was started with --bootstrap, it was");
}

Result<int> remove(const Common& common, const RemoveArguments& arguments, bool limited) {
  Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  TOOLS_TRY(const std::string id, member_id(node, arguments.node, deadline));
  const Result<Json> before = cluster_status(node, Deadline(deadline.left_ns() / 4));
  const std::string warning = before ? root_key_warning(*before, id) : "";
  aspen_member_decommission_options_t options;
  aspen_member_decommission_options_init(&options, sizeof options);
  options.timeout_ns = limited ? deadline.left_ns() : kMoveUnlimitedNs;
  options.force = arguments.force ? 1 : 0;
  aspen_op_t* started = nullptr;
  const int32_t status = aspen_member_decommission(node.get(), id.c_str(), &options, nullptr, 0, &started);
  if (status != ASPEN_OK) return std::unexpected(refused(status));
  const Op op(started);
  const bool moving = follow_move(node, op, is_terminal(stderr));
  if (aspen_op_status(op.get()) != ASPEN_OK) {
    Failure failure = failure_of(op.get(), Kind::WRITE);
    if (!moving)
      failure.hint = "no copy has moved for 10 minutes; see `aspen health`, and repeat the command";
    return std::unexpected(std::move(failure));
  }
  const aspen_member_removal_t& removal = *aspen_op_member_removal(op.get());
  const std::vector<std::string> losses = texts(removal.losses, removal.losses_count);
  Json document = {{"node_id", id}, {"was_member", removal.was_member != 0}};
  if (arguments.force) document["losses"] = losses;
  if (common.format != Format::JSON) {
    for (const std::string& loss : losses) fmt::print("accepted: {}\n", display(loss, 0));
  }
  if (!warning.empty()) fmt::print(stderr, "aspen: warning: {}\n", warning);
  if (!limited) deadline = Deadline(common.timeout_ns);
  if (arguments.revoke) return revoke_removed(common, node, deadline, id, std::move(document));
  if (common.format == Format::JSON) {
    print_json(document);
  } else {
    fmt::print("{} {}\n", id, removal.was_member != 0 ? "is removed" : "was removed before");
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

  auto removal = std::make_shared<RemoveArguments>();
  CLI::App* remove_command = program.command(
      group, "remove", "move a member's copies to the others, and remove it", kRemoveExamples,
      [&program, group, removal] {
        return remove(program.common(), *removal, group->get_subcommand("remove")->count("--timeout") > 0);
      });
  remove_command->add_option("NODE_ID", removal->node, "the member's id, or a unique prefix")
      ->option_text(" ")
      ->required();
  remove_command->add_flag("--force", removal->force,
                           "accept the loss of an only copy or of a quorum; this is audited");
  remove_command->add_flag(
      "--revoke", removal->revoke,
      "also revoke the node, and its ticket unless another member or this command uses it");
  program.add_network(remove_command);
  remove_command->get_option("--timeout")
      ->description("time limit for the whole command (default: see below)");

  auto leader = std::make_shared<std::string>();
  CLI::App* lead_command = program.command(group, "lead", "transfer leadership", kLeadExamples,
                                           [&program, leader] { return lead(program.common(), *leader); });
  lead_command
      ->add_option("NODE_ID", *leader, "the new leader's id, or a unique prefix (default: any other member)")
      ->option_text(" ");
  program.add_network(lead_command);
}

}  // namespace aspen::tools
