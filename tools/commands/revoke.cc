#include "tools/commands/revoke.h"

#include "tools/support/named_stores.h"
#include "tools/support/node_ids.h"

namespace aspen::tools {
namespace {

constexpr const char* kRevokeHelp =
    R"(Revokes a ticket, with all tickets and nodes made from it, or one node. Open connections end within 2 s.
It cannot be undone. It needs the admin permission, and is refused if it would cut off a quorum of the
members or the ticket that the command itself uses. With --root-key, the command depends on no ticket.

Running nodes that were given the ticket as @FILE move to the ticket that this file holds by then. Members
with a secret make themselves a new one.

A revoked node's ticket still admits new nodes: to keep a machine out, revoke its ticket.

It lists what the ticket leaves behind, as `aspen ticket belongings` does beforehand. When you
replace a ticket, pass --keep-work, so that this work goes on. Revoking it again without that stops the work.

Examples:
  aspen ticket revoke @contractor.ticket
  aspen ticket revoke --keep-work @last-year.ticket
  aspen ticket revoke --root-key root.key @leaked.ticket
  aspen ticket revoke ticket-mfrggzdf...     the id from `aspen ticket inspect`
  aspen ticket revoke wv5jlkpq               a node id from `aspen peers`, or a unique prefix)";

constexpr const char* kRevokedHelp = R"(Examples:
  aspen ticket revoked
  aspen ticket revoked -o json | jq -r '.revocations[].id')";

constexpr const char* kBelongingsHelp =
    R"(Lists the work that a ticket, or one made from it, has left in the cluster, and what a revocation does
to it: at most 1,000 entries for jobs, and as many for daemons. Work from before cluster version 4 has no
author, so it is neither listed nor stopped.

Examples:
  aspen ticket belongings @contractor.ticket)";

constexpr size_t kBelongingsListedMax = 1000;

Result<std::string> target_of(MeshClient& client, const std::string& given) {
  TOOLS_TRY(std::string target, given.starts_with('@') ? read_ticket(given) : Result<std::string>(given));
  if (target.find_first_of("-1") != std::string::npos) return target;  // ticket-... or aspen1...
  return peer_id(client, target);
}

Result<Json> belongings_of(MeshClient& client, const std::string& target) {
  client.restart_deadline();
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_belongings,
                                    client.options(aspen_revocation_options_init), target.c_str()));
  Json rows = Json::array();
  std::vector<std::string> unlisted;
  for (const aspen_belonging_t* one : records(aspen_op_belonging_list, op)) {
    rows.push_back({{"kind", one->kind}, {"name", one->name}, {"fate", one->fate}});
    if (std::string_view(one->kind) == "store") unlisted.emplace_back(one->name);
  }
  if (!unlisted.empty()) {
    fmt::print(stderr,
               "aspen: warning: the list lacks the named stores that do not answer: {}; see `aspen health`\n",
               some_names(unlisted));
  }
  if (rows.size() >= kBelongingsListedMax)
    fmt::print(stderr,
               "aspen: warning: the list may be incomplete: it has at most 1,000 entries for jobs, and as "
               "many for daemons\n");
  return rows;
}

Json revocation_row(const aspen_revocation_t& entry) {
  return {{"id", entry.id}, {"time", utc_time(entry.time_unix_ms)}, {"by", entry.by}};
}

Result<int> revoke_target(const Common& common, const std::string& given, bool keep_work) {
  MeshClient client(common);
  TOOLS_TRY(const std::string target, target_of(client, given));
  auto options = client.options(aspen_revocation_options_init);
  options.keep_work = keep_work;
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_revoke, options, target.c_str()));
  const aspen_revocation_t& entry = *aspen_op_revocation(op.get());
  Result<Json> left = belongings_of(client, entry.id);
  if (left && keep_work) {
    for (Json& row : *left) row["fate"] = "goes on";
  }
  if (common.format == Format::JSON) {
    Json document = revocation_row(entry);
    document["belongings"] = left.value_or(nullptr);
    print_json(document);
  } else {
    fmt::print("{} is revoked\n", entry.id);
    if (left && !left->empty()) print_rows(common.format, "belongings", *left, {"kind", "name", "fate"});
  }
  if (!left) {
    const bool silent =
        left.error().code == ASPEN_DEADLINE_EXCEEDED || left.error().code == ASPEN_UNAVAILABLE;
    fmt::print(stderr, "aspen: warning: cannot list what it leaves behind{}: {}\n",
               silent ? "" : ", as with members of an earlier release", safe_message(left.error().message));
  }
  return kExitOk;
}

Result<int> list_belongings(const Common& common, const std::string& given) {
  MeshClient client(common);
  TOOLS_TRY(const std::string target, target_of(client, given));
  TOOLS_TRY(const Json rows, belongings_of(client, target));
  print_rows(common.format, "belongings", rows, {"kind", "name", "fate"});
  return kExitOk;
}

Result<int> list_revoked(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::READ, aspen_revocations, client.options(aspen_revocation_options_init)));
  Json rows = Json::array();
  for (const aspen_revocation_t* entry : records(aspen_op_revocation_list, op))
    rows.push_back(revocation_row(*entry));
  print_rows(common.format, "revocations", rows, {"id", "time", "by"});
  return kExitOk;
}

}  // namespace

Result<int> revoke_removed(const Common& common, const Node& node, const Deadline& deadline,
                           const std::string& id, Json removal) {
  aspen_revocation_options_t options;
  aspen_revocation_options_init(&options, sizeof options);
  options.timeout_ns = deadline.left_ns();
  TOOLS_TRY(const Op op, call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_revoke_member(node.get(), id.c_str(), &options, nullptr, 0, out);
            }));
  const aspen_revoked_member_t& member = *aspen_op_revoked_member(op.get());
  const std::vector<std::string> revoked = texts(member.revoked, member.revoked_count);
  if (common.format == Format::JSON) {
    removal.update({{"revoked", revoked}, {"warning", member.warning}});
    print_json(removal);
  } else {
    fmt::print("{} is removed\n", id);
    for (const std::string& one : revoked) fmt::print("{} is revoked\n", one);
  }
  if (*member.warning != '\0') fmt::print(stderr, "aspen: warning: {}\n", member.warning);
  return kExitOk;
}

void add_root_key_option(CLI::App* command, std::string& file) {
  command->add_option("--root-key", file, "use this root key or secret; the ticket then gives only addresses")
      ->option_text("FILE")
      ->check([](const std::string& path) { return path.empty() ? "name a file" : ""; });
}

Common with_root_key(Common common, const std::string& file) {
  common.root_key_file = file;
  return common;
}

void add_revoke(Program& program, CLI::App* ticket_group) {
  auto target = std::make_shared<std::string>();
  auto keep_work = std::make_shared<bool>(false);
  auto root_key = std::make_shared<std::string>();
  CLI::App* command =
      program.command(ticket_group, "revoke", "revoke a ticket or a node", kRevokeHelp,
                      [&program, target, keep_work, root_key] {
                        return revoke_target(with_root_key(program.common(), *root_key), *target, *keep_work);
                      });
  add_root_key_option(command, *root_key);
  command->add_flag("--keep-work", *keep_work, "let its schedules, timers and other stored work go on");
  command->add_option("TICKET_OR_ID", *target, "a ticket, @FILE, a ticket id or a node id")
      ->option_text(" ")
      ->required();
  program.add_network(command);
  command = program.command(ticket_group, "belongings", "list the work that a ticket has left in the cluster",
                            kBelongingsHelp,
                            [&program, target] { return list_belongings(program.common(), *target); });
  command->add_option("TICKET_OR_ID", *target, "a ticket, @FILE or a ticket id")
      ->option_text(" ")
      ->required();
  program.add_network(command);
  program.add_network(program.command(ticket_group, "revoked", "list the revoked tickets and nodes",
                                      kRevokedHelp, [&program] { return list_revoked(program.common()); }));
}

}  // namespace aspen::tools
