#include "tools/commands/revoke.h"

#include "tools/support/mesh_client.h"
#include "tools/support/node_ids.h"

namespace aspen::tools {
namespace {

constexpr const char* kRevokeHelp =
    R"(Revokes a ticket, with all tickets and nodes made from it, or one node. Open connections end within 2 s.
It cannot be undone. It needs the admin permission, and is refused if it would cut off a quorum of the
members or the ticket that the command itself uses.

A revoked node's ticket still admits new nodes: to keep a machine out, revoke its ticket.

Examples:
  aspen ticket revoke @contractor.ticket
  aspen ticket revoke ticket-mfrggzdf...     the id from `aspen ticket inspect`
  aspen ticket revoke wv5jlkpq               a node id from `aspen peers`, or a unique prefix)";

constexpr const char* kRevokedHelp = R"(Examples:
  aspen ticket revoked
  aspen ticket revoked -o json | jq -r '.revocations[].id')";

Json revocation_row(const aspen_revocation_t& entry) {
  return {{"id", entry.id}, {"time", utc_time(entry.time_unix_ms)}, {"by", entry.by}};
}

Result<int> revoke_target(const Common& common, const std::string& given) {
  TOOLS_TRY(std::string target, given.starts_with('@') ? read_ticket(given) : Result<std::string>(given));
  MeshClient client(common);
  if (target.find_first_of("-1") == std::string::npos) {  // neither ticket-... nor aspen1...
    TOOLS_TRY(target, peer_id(client, target));
  }
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_revoke, client.options(aspen_revocation_options_init),
                                    target.c_str()));
  const aspen_revocation_t& entry = *aspen_op_revocation(op.get());
  if (common.format == Format::JSON) {
    print_json(revocation_row(entry));
  } else {
    fmt::print("{} is revoked\n", entry.id);
  }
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

void add_revoke(Program& program, CLI::App* ticket_group) {
  auto target = std::make_shared<std::string>();
  CLI::App* command =
      program.command(ticket_group, "revoke", "revoke a ticket or a node", kRevokeHelp,
                      [&program, target] { return revoke_target(program.common(), *target); });
  command->add_option("TICKET_OR_ID", *target, "a ticket, @FILE, a ticket id or a node id")
      ->option_text(" ")
      ->required();
  program.add_network(command);
  program.add_network(program.command(ticket_group, "revoked", "list the revoked tickets and nodes",
                                      kRevokedHelp, [&program] { return list_revoked(program.common()); }));
}

}  // namespace aspen::tools
