// Tells from the addresses at which peers see this node what kind of NAT it is behind. Only the mapping
// behaviour counts (RFC 4787, section 4.1); hole punching finds out about filtering by trying.
#pragma once

#include "core/modules/mesh/types.h"
#include "core/net/address.h"

namespace aspen::relay {

// `observed` has one address per observer. Those on this side of a NAT, who see a local one, are outvoted.
mesh::NatClass classify(const std::vector<net::Address>& local, const std::vector<net::Address>& observed);

// Whether another host could reach the address. False for loopback.
bool is_external(const net::Address& address);

}  // namespace aspen::relay
