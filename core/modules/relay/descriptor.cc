#include "core/base/defaults_gen.h"
#include "core/module/wiring.h"
#include "core/modules/relay/relays.h"

namespace aspen::relay {
namespace {

constexpr module::Metric kMetrics[] = {
    {"relay_known_relays", "Other live nodes that forward packets."},
    {"relay_home_relays", "Relays through which this node can be reached."},
    {"relay_relayed_connections", "Connections of this node that go through a relay."},
    {"relay_urls_learned_total", "URLs of gateways that have appeared or returned."},
    {"relay_tunnels", "TCP connections that carry packets, or are being set up for that."},
    {"relay_forwarded_packets_total", "Packets forwarded for other nodes."},
    {"relay_forwarded_bytes_total", "Bytes forwarded for other nodes."},
    {"relay_pair_bytes", "Bytes forwarded between two nodes, since their last pause of a minute."},
    {"relay_dropped_packets_total", "Relayed packets dropped over the rate limit or for a full queue."},
    {"relay_refused_packets_total", "Packets that this node could not or would not forward."},
    {"relay_invalid_packets_total",
     "Relay and NAT messages that were malformed, forged or over the hop limit."},
    {"relay_fallbacks_total", "Moves of a connection to a relay or a tunnel."},
    {"relay_punch_attempts_total", "Attempts at hole punching."},
    {"relay_punch_successes_total", "Relayed connections that became direct."},
};

module::Made make_module(const module::Wiring& wiring) {
  module::NetworkOptions options = wiring.node.options().network;
  ASPEN_CHECK(check_value(defaults::kForward, options.forward));
  if (options.forward.empty()) options.forward = wiring.node.options().defaults.value(defaults::kForward);
  if (!wiring.node.is_member() && options.listen_tcp.empty()) options.forward = "none";
  return Relays::make(wiring.context, wiring.get<mesh::Mesh>(), options);
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = "relay", .needs = "mesh", .make = make_module, .metrics = kMetrics};

}  // namespace aspen::relay
