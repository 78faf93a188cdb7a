#include "core/node/discovery_host.h"

#include "core/modules/mesh/mesh.h"
#include "core/modules/relay/relays.h"
#include "core/node/engine.h"

namespace aspen::node {
namespace {

// A member that is joining has no configuration yet.
std::vector<crypto::TicketPeer> members_known_to(Engine& engine) {
  std::vector<crypto::TicketPeer> members;
  if (Replica* replica = engine.replica(); replica != nullptr && !replica->driver().failure()) {
    for (const raft::Member& member : replica->driver().core().config().members) {
      members.push_back({member.node, member.address});
    }
  }
  return members.empty() ? engine.router().members() : members;
}

}  // namespace

discovery::Host make_discovery_host(Engine& engine, rt::Loop* loop, const NodeOptions& options) {
  discovery::Host host;
  host.loop = loop;
  host.is_member = options.mode != Mode::client;
  if (host.is_member) host.default_peers_file = options.dir + "/peers";
  if (!options.key_file.empty()) host.default_peers_file = options.key_file + ".peers";
  host.members = [&engine] { return members_known_to(engine); };
  host.learn = [&engine](const crypto::TicketPeer& member) {
    engine.router().learn(member.node, member.address);
  };
  host.mapped = [&engine](const std::string& state, const std::string& address) {
    engine.modules().get<relay::Relays>().set_port_mapping(state, address);
    engine.modules().get<mesh::Mesh>().set_extra_addresses(
        "port mapping", address.empty() ? std::vector<std::string>() : std::vector{address});
  };
  return host;
}

}  // namespace aspen::node
