#include "core/kv_service/replica.h"
#include "core/kv_service/router.h"
#include "core/module/wiring.h"
#include "core/modules/discovery/discovery.h"
#include "core/modules/relay/relays.h"
#include "core/net/tunnel/tunnels.h"

namespace aspen::discovery {
namespace {

// A member that is joining has no configuration yet.
std::vector<crypto::TicketPeer> members_known_to(module::Host& node) {
  std::vector<crypto::TicketPeer> members;
  if (node.data_member() != nullptr || (node.replica() != nullptr && !node.replica()->driver().failure())) {
    for (const raft::Member& member : node.roster().members) {
      members.push_back({member.node, member.address});
    }
  }
  return members.empty() ? node.router().members() : members;
}

// They go first: of a member's addresses, older releases use the last.
void add_other_addresses(std::vector<crypto::TicketPeer>& peers, const mesh::Mesh& mesh) {
  for (const crypto::TicketPeer& member : std::vector(peers)) {
    const mesh::Peer* peer = mesh.peer(member.node);
    if (peer == nullptr || net::is_tunnel_url(member.address)) continue;
    for (const std::string& address : peer->record.addresses) {
      if (address == member.address || peers.size() >= limits::kTicketPeersMax) continue;
      if (!net::is_tunnel_url(address)) peers.insert(peers.begin(), {member.node, address});
    }
  }
}

constexpr module::Metric kMetrics[] = {
    {"discovery_hints", "Nodes for which discovery has addresses to try."},
    {"discovery_dials_total", "Addresses that discovery has dialed."},
    {"discovery_announcements_total", "New announcements of members, from mDNS or the DHT."},
    {"discovery_announcements_refused_total", "Announcements that were forged, malformed or over a limit."},
    {"discovery_announcements_outdated_total", "Announcements that were older than one heard before."},
    {"discovery_mdns_sent_total", "mDNS packets sent."},
    {"discovery_mdns_malformed_total", "mDNS packets that were malformed or over a limit."},
    {"discovery_dht_stored_total", "Announcements that the DHT has accepted."},
    {"discovery_peers_file_errors_total", "Failures to write the peers file."},
    {"discovery_port_mapped", "1 if the router forwards this node's port."},
};

module::Made make_module(const module::Wiring& wiring) {
  module::Host& node = wiring.node;
  const node::NodeOptions& options = node.options();
  auto& mesh = wiring.get<mesh::Mesh>();
  Host host{.loop = node.platform().loop(), .is_member = node.is_member()};
  if (host.is_member) host.default_peers_file = options.dir + "/peers";
  if (!options.key_file.empty()) host.default_peers_file = options.key_file + ".peers";
  host.members = [&node] { return members_known_to(node); };
  host.learn = [&node](const crypto::TicketPeer& member) {
    node.router().learn(member.node, member.address);
  };
  host.mapped = [&mesh, &relays = wiring.get<relay::Relays>()](const std::string& state,
                                                               const std::string& address) {
    relays.set_port_mapping(state, address);
    mesh.set_extra_addresses("port mapping",
                             address.empty() ? std::vector<std::string>() : std::vector{address});
  };
  host.searches = [&node](bool searches) { node.router().members_are_searched = searches; };
  host.add_addresses = [&mesh](std::vector<crypto::TicketPeer>& peers) { add_other_addresses(peers, mesh); };
  return Discovery::make(wiring.context, options.network, std::move(host));
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "discovery", .needs = "mesh relay", .make = make_module, .metrics = kMetrics};

}  // namespace aspen::discovery
