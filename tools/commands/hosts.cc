// aspen hosts, cordon, uncordon and drain.
#include "tools/support/named_stores.h"
#include "tools/support/node_ids.h"

namespace aspen::tools {
namespace {

constexpr const char* kDrainHelp =
    R"(Cordons the node and moves its daemons and actors, in all stores, while they serve. Progress goes to standard
error. If the command is interrupted or fails, the node keeps draining; `aspen uncordon` ends that.

Examples:
  aspen drain tg63d4he)";

Json host_json(const aspen_host_info_t& host) {
  return {{"id", host.id}, {"state", host.state}, {"daemons", host.daemons}, {"problem", host.problem}};
}

// Includes cordoned nodes that the mesh has forgotten.
Result<std::string> host_id(MeshClient& client, const std::string& given) {
  Result<std::string> peer = peer_id(client, given);
  if (peer) return peer;
  const Result<Op> op = client.run(Kind::READ, aspen_host_list, client.options(aspen_fleet_options_init));
  if (!op) return peer;
  std::vector<std::string> ids;
  for (const aspen_host_info_t* host : records(aspen_op_host_info_list, *op)) ids.emplace_back(host->id);
  return expand_id(given, ids, "peer");
}

int print_host_state(const Common& common, const std::string& id, const std::string& state) {
  common.format == Format::JSON ? print_json({{"id", id}, {"state", state}})
                                : print_reply(id + " is " + state, true);
  return kExitOk;
}

Result<int> list_hosts(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_host_list, client.options(aspen_fleet_options_init)));
  Json rows = Json::array();
  for (const aspen_host_info_t* host : records(aspen_op_host_info_list, op)) rows.push_back(host_json(*host));
  print_rows(common.format, "hosts", rows, {"id", "state", "daemons", "problem"});
  mention_named_stores(common, client);
  return kExitOk;
}

Result<int> set_cordon(const Common& common, const std::string& node, bool cordon) {
  MeshClient client(common);
  TOOLS_TRY(const std::string id, host_id(client, node));
  TOOLS_CHECK(client.run(Kind::WRITE, cordon ? aspen_host_cordon : aspen_host_uncordon,
                         client.options(aspen_fleet_options_init), id.c_str()));
  return print_host_state(common, id, cordon ? "cordoned" : "active");
}

Result<int> drain_host(const Common& common, const std::string& node) {
  MeshClient client(common);
  const aspen_fleet_options_t options = client.options(aspen_fleet_options_init);
  TOOLS_TRY(const std::string id, host_id(client, node));
  TOOLS_TRY(Op op, client.run(Kind::WRITE, aspen_host_drain, options, id.c_str()));
  for (uint64_t total = 0;;) {
    const aspen_host_info_t& host = *aspen_op_host_info(op.get());
    total = std::max(total, host.daemons);
    fmt::print(stderr, "moved {} of {} daemons{}{}\n", total - host.daemons, total,
               *host.problem != '\0' ? "; " : "", display(host.problem, 0));
    if (std::string_view(host.state) == "drained") return print_host_state(common, id, host.state);
    client.restart_deadline();
    TOOLS_TRY(op, client.run(Kind::READ, aspen_host_drain_wait, options, id.c_str(), host.daemons));
  }
}

}  // namespace

void add_hosts(Program& program) {
  const auto node = std::make_shared<std::string>();
  const Common& common = program.common();
  const auto add = [&](const char* name, const char* description, const char* help,
                       std::function<Result<int>()> run) {
    CLI::App* command = program.command(program.root(), name, description, help, std::move(run));
    command->add_option("NODE", *node, "the node's id or a unique prefix")->option_text(" ")->required();
    return command;
  };
  program.add_network(program.command(program.root(), "hosts", "list the hosts of daemons, with their load",
                                      "Examples:\n  aspen hosts -o json",
                                      [&common] { return list_hosts(common); }));
  program.add_network(add("cordon", "keep further daemons off a node", "Examples:\n  aspen cordon tg63d4he",
                          [&common, node] { return set_cordon(common, *node, true); }));
  program.add_network(add("uncordon", "let a node take daemons again", "Examples:\n  aspen uncordon tg63d4he",
                          [&common, node] { return set_cordon(common, *node, false); }));
  program.add_network(add("drain", "move all daemons off a node", kDrainHelp,
                          [&common, node] { return drain_host(common, *node); }),
                      "for the next daemon to move");
}

}  // namespace aspen::tools
