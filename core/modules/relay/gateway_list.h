// The URLs of the network's gateways, from peer records and from this node's ticket.
//
// Thread safety: none.
#pragma once

#include "core/crypto/ticket.h"
#include "core/modules/mesh/types.h"
#include "core/modules/relay/protocol.h"

namespace aspen::relay {

// The URL of a listener at `bound`, on a node that advertises `address`. Errors: INVALID_ARGUMENT.
Result<std::string> default_url(const net::Address& bound, const std::string& address);

// Puts up to kTicketUrlsMax of them before a ticket's members.
void add_urls(std::vector<crypto::TicketPeer>& members, const std::vector<GatewayUrl>& gateways);

class GatewayList {
 public:
  void read_ticket(const std::vector<crypto::TicketPeer>& peers);
  // True if it has a URL that was not among the live ones.
  bool update(const mesh::Peer& peer);

  // Those of live nodes.
  const std::vector<GatewayUrl>& live() const { return live_; }
  // Also the ticket's, and those of failed nodes: to a node that is cut off, all seem to have failed.
  std::vector<GatewayUrl> all() const;

 private:
  std::vector<GatewayUrl> live_;
  std::vector<GatewayUrl> failed_;  // the latest first
  std::vector<GatewayUrl> of_ticket_;
};

}  // namespace aspen::relay
