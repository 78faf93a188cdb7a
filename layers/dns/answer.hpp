// From a query's bytes to its response's, without I/O.
#pragma once

#include "layers/dns/packet.hpp"
#include "layers/dns/zone.hpp"

namespace dns {

// Writes the response to `buffer` (see Response) and returns its size, or 0 if there is none to send.
// `random` selects the first of a service's endpoints.
size_t answer(std::span<const Zone> zones, std::string_view packet, Transport transport, uint32_t random,
              char* buffer);

}  // namespace dns
