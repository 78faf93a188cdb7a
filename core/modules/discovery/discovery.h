// Finds members whose known addresses are stale, and maps this node's port.
//
// Discovery only dials: a node has one connection per key, wherever that key answered, and consensus, the
// store and the mesh all use it. Members then update their addresses as they do after any move. Hints come
// from the ticket, the peers file, and the sources that are turned on (source.h).
//
// Unlike other modules it works from attach() on, because opening a node needs a member.
// Thread safety: none; the engine thread.
#pragma once

#include "core/crypto/ticket.h"
#include "core/module/module.h"
#include "core/module/network_options.h"

namespace aspen::discovery {

// What discovery needs of its node.
struct Host {
  rt::Loop* loop = nullptr;  // null in the lab, where discovery does nothing
  bool is_member = false;
  std::string default_peers_file;                            // empty: none
  std::function<std::vector<crypto::TicketPeer>()> members;  // as far as the node knows them
  std::function<void(const crypto::TicketPeer&)> learn;      // of a member that it did not know
  // `state` is "searching", or as in PortMapper::Report.
  std::function<void(const std::string& state, const std::string& address)> mapped;
};

class Discovery : public module::Module {
 public:
  static std::unique_ptr<Discovery> make(const module::Context& context, module::NetworkOptions options,
                                         Host host);

  // `endpoint` is null on an embedded node; `address` is the one that the node advertises, if any.
  // Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED and IO, naming the option; UNSUPPORTED, naming a missing
  // library.
  virtual Result<> attach(net::Endpoint* endpoint, std::string address,
                          const std::vector<crypto::TicketPeer>& ticket_peers) = 0;
  // For every connection, before the store's router hears of it.
  virtual void connection_began(net::Connection& connection) = 0;
  // Whether it may find a member at an address that the node does not know.
  virtual bool can_search() const = 0;
  // Whether the router forwards this node's port.
  virtual bool has_mapping() const = 0;
};

}  // namespace aspen::discovery
