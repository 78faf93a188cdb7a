// The host's IPv4 interfaces and its default router, as they are now.
#pragma once

#include <optional>
#include <vector>

#include "core/net/address.h"

namespace aspen::discovery {

struct Interface {
  unsigned index = 0;
  in_addr_t ip = 0;  // in network byte order
  bool loopback = false;
  bool multicast = false;
  bool operator==(const Interface&) const = default;
};

// Those that are up, and through which a socket that is `bound` there can be reached.
std::vector<Interface> interfaces_of(const net::Address& bound);
std::optional<in_addr_t> default_router();

std::string ip_text(in_addr_t ip);
// Requires: an IPv4 address.
in_addr_t ip_of(const sockaddr* address);
sockaddr_in socket_address(in_addr_t ip, uint16_t port);

}  // namespace aspen::discovery
