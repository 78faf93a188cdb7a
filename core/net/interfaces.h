// What the host's network interfaces and routes are now. Nothing here sends a packet.
#pragma once

#include <ifaddrs.h>

#include <memory>
#include <vector>

#include "core/net/address.h"

namespace aspen::net {

// The MTU of the first hop; 0 without a route.
int route_mtu(const Address& to);

class Interfaces {
 public:
  // Empty if the system refuses.
  static Interfaces list();

  // Whether the address is this host's, or on an attached subnet.
  bool is_neighbour(const Address& to) const;
  // With port 0 and without link-local ones. Those that other hosts can most likely reach come first: the
  // sources of the default routes, other devices, bridges, devices that are down, and loopback. Within a
  // rank, each device's first address comes before any second one.
  std::vector<Address> ranked_addresses() const;

 private:
  std::shared_ptr<ifaddrs> first_;
};

}  // namespace aspen::net
