// aspen peers: the nodes of the mesh.
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kPeersHelp =
    R"(A peer is alive, suspect (it missed a probe), failed, or has left. The command's own node is not listed.
The path from this host is direct, tcp or relayed. It is shown for the peers that the command is connected to.

Examples:
  aspen peers
  aspen peers --tag gpu -o json | jq -r '.peers[].node_id')";

struct PeersArguments {
  std::vector<std::string> tags;
  bool all = false;
};

Result<int> list_peers(const Common& common, const PeersArguments& arguments) {
  constexpr const char* kStates[] = {"alive", "suspect", "failed", "left"};
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_mesh_peers, client.options(aspen_mesh_options_init)));
  Json rows = Json::array();
  for (const aspen_peer_t* peer : records(aspen_op_peer_list, op)) {
    const std::vector<std::string> tags = texts(peer->tags, peer->tags_count);
    const auto has = [&tags](const std::string& tag) { return std::ranges::count(tags, tag) > 0; };
    if (peer->id == client.id() || !std::ranges::all_of(arguments.tags, has)) continue;
    if (peer->state == ASPEN_PEER_STATE_LEFT && !arguments.all) continue;
    rows.push_back({{"node_id", peer->id},
                    {"state", kStates[peer->state]},
                    {"addresses", texts(peer->addresses, peer->addresses_count)},
                    {"tags", tags},
                    {"host", peer->host},
                    {"program", peer->program},
                    {"pid", peer->pid != 0 ? Json(peer->pid) : Json()},
                    {"path", peer->path}});
  }
  print_rows(common.format, "peers", rows,
             {"node_id", "state", "addresses", "tags", "host", "pid", "program", "path"});
  return kExitOk;
}

}  // namespace

void add_peers(Program& program) {
  auto arguments = std::make_shared<PeersArguments>();
  CLI::App* command =
      program.command(program.root(), "peers", "list the nodes of the mesh", kPeersHelp,
                      [&program, arguments] { return list_peers(program.common(), *arguments); });
  command->add_option("--tag", arguments->tags, "only peers with this tag; may be repeated")
      ->option_text("TAG");
  command->add_flag("--all", arguments->all, "also list peers that left in the last minute");
  program.add_network(command);
}

}  // namespace aspen::tools
