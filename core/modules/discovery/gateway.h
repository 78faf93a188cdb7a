// One UDP port mapping at the default router, by NAT-PMP (RFC 6886, libnatpmp) or UPnP IGD (miniupnpc).
//
// Calls block, for about a second if the router does not speak the protocol.
// Thread safety: one call at a time.
#pragma once

#include <memory>

#include "core/modules/discovery/interfaces.h"

namespace aspen::discovery {

class Gateway {
 public:
  struct Route {
    in_addr_t router = 0;
    in_addr_t local = 0;  // this host, on the router's network
    uint16_t port = 0;
  };
  struct Mapping {
    std::string address;  // outside
    uint32_t seconds = 0;
  };

  virtual ~Gateway() = default;
  virtual const char* protocol() const = 0;
  // Makes the mapping, or renews it. Errors: UNAVAILABLE.
  virtual Result<Mapping> map(const Route& route) = 0;
  // Removes the last mapping that map() made, if any.
  virtual void unmap() = 0;
};

// Errors: UNSUPPORTED, if the library is not installed or its header was missing in the build.
Result<std::unique_ptr<Gateway>> load_nat_pmp();
Result<std::unique_ptr<Gateway>> load_upnp();

}  // namespace aspen::discovery
