#include "core/modules/relay/gateway_list.h"

#include "core/base/mutant.h"
#include "core/modules/relay/host.h"
#include "core/net/tunnel/url.h"

namespace aspen::relay {

Result<std::string> default_url(const net::Address& bound, const std::string& address) {
  if (!bound.is_wildcard()) return "ws://" + bound.to_string();
  if (!address.empty()) return fmt::format("ws://{}:{}", address.substr(0, address.rfind(':')), bound.port());
  return fail(Code::INVALID_ARGUMENT, "{} means every address; say with `advertise_tcp` which URL others use",
              bound.to_string());
}

// Older releases take every node of a ticket for a member, and use the last address of each.
void add_urls(std::vector<crypto::TicketPeer>& members, const std::vector<GatewayUrl>& gateways) {
  std::vector<crypto::TicketPeer> urls;
  for (const auto& [node, url] : gateways) {
    if (members.empty() || urls.size() == kTicketUrlsMax) break;
    if (std::ranges::count(urls, url, &crypto::TicketPeer::address) > 0) continue;
    const bool listed = std::ranges::count(members, node, &crypto::TicketPeer::node) > 0;
    urls.push_back({listed ? node : members.front().node, url});
  }
  members.insert(members.begin(), urls.begin(), urls.end());
}

void GatewayList::read_ticket(const std::vector<crypto::TicketPeer>& peers) {
  for (const auto& [node, address] : peers) {
    if (net::parse_tunnel_url(address)) of_ticket_.push_back({node, address});
  }
}

bool GatewayList::update(const mesh::Peer& peer) {
  const auto url = std::ranges::find_if(peer.record.addresses, net::is_tunnel_url);
  const bool valid = url != peer.record.addresses.end() && net::parse_tunnel_url(*url);
  const bool news = valid && peer.live() && std::ranges::count(live_, *url, &GatewayUrl::url) == 0;
  for (auto* list : {&live_, &failed_})
    std::erase_if(*list, [&](const GatewayUrl& one) { return one.node == peer.id(); });
  if (!valid || (!may_relay(peer.membership) && !ASPEN_MUTANT("relay-trusts-any-url"))) return false;
  std::vector<GatewayUrl>& list = peer.live() ? live_ : failed_;
  list.insert(list.begin(), {peer.id(), *url});
  list.resize(std::min(list.size(), kGatewaysMax));
  return news;
}

std::vector<GatewayUrl> GatewayList::all() const {
  std::vector<GatewayUrl> all = live_;
  all.insert(all.end(), of_ticket_.begin(), of_ticket_.end());
  all.insert(all.end(), failed_.begin(), failed_.end());
  return all;
}

}  // namespace aspen::relay
