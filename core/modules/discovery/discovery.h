// Finds members whose known addresses are stale, and maps this node's port.
//
// Discovery only dials: a node has one connection per key, wherever that key answered, and consensus, the
// store and the mesh all use it. Members then update their addresses as they do after any move. Hints come
// from the ticket, the peers file, and the sources that are turned on (source.h).
//
// Unlike other modules it works from attach() on, because opening a node needs a member.
// Errors of attach(): INVALID_ARGUMENT, LIMIT_EXCEEDED and IO, naming the option; UNSUPPORTED, naming a
// missing library. Thread safety: none; the engine thread.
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
  // Told whether discovery may find a member at an address that the node does not know.
  std::function<void(bool)> searches = [](bool) {};
  // Called for a new ticket while the router forwards this node's port.
  std::function<void(std::vector<crypto::TicketPeer>&)> add_addresses = [](auto&) {};
};

class Discovery : public module::Module {
 public:
  static std::unique_ptr<Discovery> make(const module::Context& context, module::NetworkOptions options,
                                         Host host);
};

}  // namespace aspen::discovery
