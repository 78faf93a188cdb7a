// Tunnels carry unchanged QUIC packets where UDP is blocked, one in each WebSocket message
// (docs/reference/wire.md).
//
// To the endpoint, a tunnel is a made-up address of its socket. A tunnel proves nothing about its other end:
// the QUIC connections in it do. core/modules/relay decides when to open one.
//
// Thread safety: none; the endpoint's thread.
#pragma once

#include <functional>

#include "core/base/node_id.h"
#include "core/base/time.h"
#include "core/net/address.h"

namespace aspen::net {

// A tunnel closes unless an admitted peer was heard in it this recently.
inline constexpr DurationNs kTunnelUnusedTime = 5 * kSecond;
// Accepted tunnels, and those among them that no admitted peer has used. They are also limited to a half and
// an eighth of the process's descriptors.
inline constexpr size_t kTunnelsMax = 4096;
inline constexpr size_t kStrangerTunnelsMax = 128;
inline constexpr size_t kTunnelPacketBytesMax = 65'535;

// In the discard prefix 100::/64 (RFC 6666), with port 0, so that nobody can dial it.
Address tunnel_address(uint64_t number);
// 0 for any other address.
uint64_t tunnel_number(const Address& address);
inline bool is_tunnel(const Address& address) {
  return address.family() == AF_INET6 && tunnel_number(address) != 0;
}
// Tells a URL from "host:port" in tickets and peer records.
inline bool is_tunnel_url(std::string_view address) {
  return address.starts_with("ws://") || address.starts_with("wss://");
}

class Tunnels {
 public:
  // These run from the loop, never inside a call.
  struct Listener {
    // For a tunnel of open(). `node` is who the other end says that it is.
    std::function<void(const Address& tunnel, const NodeId& node)> opened;
    std::function<void(const Address& tunnel, const Error& why)> closed;
  };

  virtual void set_listener(Listener listener) = 0;
  // Returns the bound address. A name is resolved, blocking. Errors: INVALID_ARGUMENT, IN_USE, IO.
  virtual Result<Address> listen(std::string_view address, const NodeId& self) = 0;
  // Errors: INVALID_ARGUMENT for the URL or for HTTPS_PROXY; OVERLOADED.
  virtual Result<Address> open(const std::string& url) = 0;
  // An admitted peer was heard in the tunnel at that time.
  virtual void note_use(const Address& tunnel, TimeNs at) = 0;
  virtual void close(const Address& tunnel, Error why) = 0;
  virtual size_t size() const = 0;

 protected:
  ~Tunnels() = default;
};

}  // namespace aspen::net
