// aspen status: the network as its leader sees it, and the groups that the leader has a part in.
#include <algorithm>

#include "tools/support/node_ids.h"
#include "tools/support/output.h"
#include "tools/support/program.h"

namespace aspen::tools {
namespace {

constexpr const char* kExamples =
    R"(ROLE is data for a member that does not hold the default store. REACHABLE shows whether the member
responds to the leader. LAG is the number of committed log entries that it has not acknowledged. RELEASE is
the version and commit, or - if the member is unreachable or older than 0.2.0. TROUBLE appears when a
member has a health problem.

Examples:
  aspen status --ticket aspen1...
  aspen status -o json | jq -r .leader
  aspen status -o json | jq '[.members[] | select(.reachable)] | length')";

std::string number(const Json& document, const char* name) {
  const auto found = document.find(name);
  return found == document.end() || found->is_null() ? "-" : found->dump();
}

std::string text(const Json& document, const char* name) {
  const auto found = document.find(name);
  return found == document.end() || !found->is_string() || found->get<std::string>().empty()
             ? "-"
             : found->get<std::string>();
}

// By their beginnings, which tell them apart in the table of members.
std::string ids(const Json& document, const char* name) {
  constexpr size_t kBeginning = 8;
  std::string all;
  for (const Json& id : document.value(name, Json::array())) {
    all += (all.empty() ? "" : " ") + id.get<std::string>().substr(0, kBeginning);
  }
  return all.empty() ? "-" : all;
}

std::string release(const Json& member) {
  const std::string version = text(member, "release");
  return version == "-" ? version : version + "+" + text(member, "release_commit");
}

void print_members(const Json& document) {
  const Json members = document.value("members", Json::array());
  const bool troubled =
      std::ranges::any_of(members, [](const Json& member) { return text(member, "trouble") != "-"; });
  std::vector<std::string> columns = {"MEMBER", "ADDRESS", "ROLE", "REACHABLE", "LAG", "RELEASE"};
  if (troubled) columns.push_back("TROUBLE");
  Table table(std::move(columns));
  for (const Json& member : members) {
    const bool leader = member.value("leader", false);
    std::vector<std::string> row = {text(member, "node_id"),
                                    text(member, "address"),
                                    leader ? "leader" : text(member, "role"),
                                    member.value("reachable", false) ? "yes" : "no",
                                    number(member, "lag"),
                                    release(member)};
    if (troubled) row.push_back(text(member, "trouble"));
    table.add(std::move(row));
  }
  table.print(stdout);
}

void print_table(const Json& document) {
  print_fields({{"network", text(document, "network_id")},
                {"leader", text(document, "leader")},
                {"term", number(document, "term")},
                {"committed", number(document, "commit")},
                {"applied", number(document, "applied")},
                {"cluster version", number(document, "cluster_version")}});
  fmt::print("\n");
  print_members(document);
  const Json groups = document.value("groups", Json::array());
  if (groups.empty()) return;
  fmt::print("\n");
  Table others({"GROUP", "ROLE", "LEADER", "TERM", "COMMITTED", "APPLIED", "VOTERS", "LEARNERS"});
  for (const Json& group : groups) {
    others.add({text(group, "id"), text(group, "role"), text(group, "leader"), number(group, "term"),
                number(group, "commit"), number(group, "applied"), ids(group, "voters"),
                ids(group, "learners")});
  }
  others.print(stdout);
}

Result<int> status(const Common& common) {
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline));
  TOOLS_TRY(const Json document, cluster_status(node, deadline));
  if (common.format == Format::JSON) {
    print_json(document);
  } else {
    print_table(document);
  }
  return kExitOk;
}

Result<int> list_members(const Common& common) {
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(const Node node, open_client(common, deadline));
  TOOLS_TRY(const Json document, cluster_status(node, deadline));
  common.format == Format::JSON ? print_json({{"members", document["members"]}}) : print_members(document);
  return kExitOk;
}

}  // namespace

void add_member_list(Program& program, CLI::App* member) {
  program.add_network(program.command(
      member, "list", "list the members",
      "Examples:\n  aspen member list\n  aspen member list -o json | jq -r '.members[].node_id'",
      [&program] { return list_members(program.common()); }));
}

void add_status(Program& program) {
  CLI::App* command =
      program.command(program.root(), "status", "show the leader, the members and their health", kExamples,
                      [&program] { return status(program.common()); });
  program.add_network(command);
}

}  // namespace aspen::tools
