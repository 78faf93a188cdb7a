#include "core/modules/relay/gateways.h"

#include "core/base/log.h"
#include "core/base/mutant.h"

namespace aspen::relay {

Gateways::Gateways(Host& host, Finder finder)
    : host_(host), tunnels_(host.paths.tunnels()), finder_(std::move(finder)) {
  if (tunnels_ != nullptr)
    tunnels_->set_listener(
        {std::bind_front(&Gateways::opened, this), std::bind_front(&Gateways::closed, this)});
}

std::vector<GatewayUrl> Gateways::known() const {
  if (tunnels_ == nullptr) return {};
  std::vector<GatewayUrl> all = host_.directory.gateways();
  std::erase_if(all, [this](const GatewayUrl& one) { return one.url == host_.settings.url; });
  return all;
}

bool Gateways::in_use() const {
  return std::ranges::any_of(
      gateways_, [this](const auto& one) { return one.second.node && host_.tunnel_to(*one.second.node); });
}

void Gateways::search(const NodeId& peer, bool stranded) {
  std::vector<GatewayUrl> all = known();
  std::erase_if(gateways_, [&](const auto& entry) {
    return !entry.second.tunnel && entry.second.earlier.empty() &&
           std::ranges::count(all, entry.first, &GatewayUrl::url) == 0;
  });
  for (const auto& [node, url] : all) {
    if (node == peer) use(url, kUrgentTunnelPauseMax);
  }
  if (!stranded || ASPEN_MUTANT("relay-tunnels-only-to-the-peer")) return;
  // A few more at each call, so that URLs which do not answer hide no others.
  size_t fresh = 0;
  for (const auto& [node, url] : all) {
    const bool was_open = gateways_[url].tunnel.has_value();
    use(url, kUrgentTunnelPauseMax);
    if (!was_open && gateways_[url].tunnel && ++fresh == kHomeRelays) break;
  }
}

bool Gateways::may_try(Gateway& gateway, DurationNs pause_max) const {
  if (host_.executor.now() < gateway.tried_at + std::min(gateway.pause, pause_max)) return false;
  gateway.tried_at = host_.executor.now();
  gateway.pause = gateway.pauses.next();
  return true;
}

void Gateways::use(const std::string& url, DurationNs pause_max) {
  Gateway& gateway = gateways_[url];
  if ((gateway.node && !lacks_path(*gateway.node)) || !may_try(gateway, pause_max)) return;
  if (gateway.tunnel && gateway.node) enter(url, {*gateway.node, {}, *gateway.tunnel});
  // A load balancer may have chosen a node that hangs, or a proxy may have forgotten the connection.
  const bool waits =
      host_.executor.now() < gateway.patient_until || gateway.earlier.size() + 1 >= kTunnelsPerUrlMax;
  if (gateway.tunnel && (waits || ASPEN_MUTANT("relay-waits-for-a-stalled-tunnel"))) return;
  if (const Result<net::Address> tunnel = tunnels_->open(url)) {
    prefer(gateway, *tunnel, std::nullopt);
  } else {
    gateway.failure = tunnel.error().message;
  }
}

void Gateways::prefer(Gateway& gateway, const net::Address& tunnel, std::optional<NodeId> node) const {
  if (gateway.tunnel) gateway.earlier.push_back(*gateway.tunnel);
  std::erase(gateway.earlier, tunnel);
  gateway.tunnel = tunnel;
  gateway.node = node;
  gateway.patient_until = host_.executor.now() + kTunnelPatience;
}

bool Gateways::lacks_path(const NodeId& node) const {
  return node != host_.self && (host_.direct(node) == nullptr || finder_.is_silent(node));
}

void Gateways::enter(const std::string& url, const net::Route& route) {
  if (host_.endpoint.find_open(route.peer) != nullptr) return finder_.probe(route);
  host_.directory.dial(route.peer);  // its UDP addresses are the way back
  if (host_.endpoint.connect(route.peer, url)) host_.paths.dial_via(route);
}

std::string Gateways::url_of(const net::Address& tunnel) const {
  const auto found = std::ranges::find_if(gateways_, [&](const auto& one) {
    return one.second.tunnel == tunnel || std::ranges::count(one.second.earlier, tunnel) > 0;
  });
  return found != gateways_.end() ? found->first : std::string();
}

Gateways::Gateway* Gateways::owner_of(const net::Address& tunnel) {
  const auto found = gateways_.find(url_of(tunnel));
  return found != gateways_.end() ? &found->second : nullptr;
}

void Gateways::opened(const net::Address& tunnel, const NodeId& node) {
  if (!lacks_path(node))
    return tunnels_->close(tunnel, {Code::CANCELLED, "leads to node " + node.short_string()});
  prefer(*owner_of(tunnel), tunnel, node);
  host_.directory.tunnel_opened();
  enter(url_of(tunnel), {node, {}, tunnel});
}

void Gateways::closed(const net::Address& tunnel, const Error& why) {
  log(LogLevel::debug, "tunnel {} {} ended: {}", net::tunnel_number(tunnel), url_of(tunnel), why.message);
  if (Gateway* gateway = owner_of(tunnel); gateway != nullptr && std::erase(gateway->earlier, tunnel) == 0) {
    gateway->tunnel.reset();
    gateway->node.reset();
    gateway->failure = why.message;
  }
  host_.paths.end_handshakes(tunnel);
  for (const NodeId& peer : indirect_) {
    if (host_.tunnel_to(peer) == tunnel) finder_.path_failed(peer);
  }
}

void Gateways::path_changed(const NodeId& peer) {
  if (host_.paths.route(peer) == nullptr || tunnels_ == nullptr) return;
  indirect_.insert(peer);
  if (host_.tunnel_to(peer)) look_after(peer);
  // For a relayed peer it may dial, which the endpoint does not allow here.
  if (!upkeep_.armed() || host_.relayed(peer)) upkeep_.arm(host_.executor.now());
}

bool Gateways::look_after(const NodeId& peer) {
  if (const std::optional<net::Address> tunnel = host_.tunnel_to(peer)) {
    if (!ASPEN_MUTANT("relay-closes-used-tunnels")) tunnels_->note_use(*tunnel, host_.paths.heard_at(peer));
    if (Gateway* gateway = owner_of(*tunnel)) {
      gateway->pauses.reset();
      gateway->pause = 0;
      if (!finder_.is_silent(peer) && (!gateway->node || gateway->node == peer) && gateway->tunnel != tunnel)
        prefer(*gateway, *tunnel, peer);
    }
    return true;
  }
  if (host_.endpoint.find_open(peer) == nullptr || !host_.relayed(peer)) return false;
  std::set<std::string> urls;
  for (const auto& [node, url] : known()) {
    if (node == peer) urls.insert(url);
  }
  for (const auto& [url, gateway] : gateways_) {
    if (gateway.node == peer) urls.insert(url);
  }
  for (const std::string& url : urls) use(url, kTunnelPauseMax);
  return !urls.empty();
}

void Gateways::upkeep() {
  std::erase_if(indirect_, [this](const NodeId& peer) { return !look_after(peer); });
  if (!indirect_.empty()) upkeep_.arm(next_multiple(host_.executor.now(), kUpkeepPeriod));
}

std::string Gateways::describe() const {
  std::string text;
  size_t shown = 0;
  for (const auto& [url, gateway] : gateways_) {
    if (++shown > kTicketUrlsMax) break;
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", url,
                        gateway.node ? "leads to node " + gateway.node->short_string() : gateway.failure);
  }
  return text;
}

}  // namespace aspen::relay
