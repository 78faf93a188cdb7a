#include "core/net/tunnel/tunnels.h"

#include <cstring>

namespace aspen::net {
namespace {

constexpr std::array<uint8_t, 8> kDiscardPrefix = {1};

}  // namespace

Address tunnel_address(uint64_t number) {
  sockaddr_in6 address{};
  address.sin6_family = AF_INET6;
  std::memcpy(address.sin6_addr.s6_addr, kDiscardPrefix.data(), kDiscardPrefix.size());
  std::memcpy(address.sin6_addr.s6_addr + kDiscardPrefix.size(), &number, sizeof number);
  return Address(reinterpret_cast<const sockaddr*>(&address));
}

uint64_t tunnel_number(const Address& address) {
  if (address.family() != AF_INET6 || address.port() != 0) return 0;
  const uint8_t* host = reinterpret_cast<const sockaddr_in6*>(address.data())->sin6_addr.s6_addr;
  if (std::memcmp(host, kDiscardPrefix.data(), kDiscardPrefix.size()) != 0) return 0;
  uint64_t number = 0;
  std::memcpy(&number, host + kDiscardPrefix.size(), sizeof number);
  return number;
}

}  // namespace aspen::net
