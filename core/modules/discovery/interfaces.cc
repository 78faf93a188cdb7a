#include "core/modules/discovery/interfaces.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <net/route.h>

#include <cstdio>
#include <cstring>
#include <set>

namespace aspen::discovery {
namespace {

bool has_address(const ifaddrs& one, const net::Address& address) {
  if (one.ifa_addr == nullptr || one.ifa_addr->sa_family != address.family()) return false;
  if (address.family() == AF_INET6) {
    return IN6_ARE_ADDR_EQUAL(&reinterpret_cast<const sockaddr_in6*>(one.ifa_addr)->sin6_addr,
                              &reinterpret_cast<const sockaddr_in6*>(address.data())->sin6_addr);
  }
  const in_addr_t difference = ip_of(one.ifa_addr) ^ ip_of(address.data());
  // The loopback interface has all addresses of its subnet.
  return ((one.ifa_flags & IFF_LOOPBACK) != 0 ? difference & ip_of(one.ifa_netmask) : difference) == 0;
}

}  // namespace

std::vector<Interface> interfaces_of(const net::Address& bound) {
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return {};
  std::set<std::string> names;
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    if (bound.is_wildcard() || has_address(*one, bound)) names.insert(one->ifa_name);
  }
  std::vector<Interface> found;
  for (const ifaddrs* one = list; one != nullptr; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
    if ((one->ifa_flags & IFF_UP) == 0 || !names.contains(one->ifa_name)) continue;
    if (bound.family() == AF_INET && !bound.is_wildcard() && !has_address(*one, bound)) continue;
    const bool loopback = (one->ifa_flags & IFF_LOOPBACK) != 0;
    found.push_back({::if_nametoindex(one->ifa_name), ip_of(one->ifa_addr), loopback,
                     loopback || (one->ifa_flags & IFF_MULTICAST) != 0});
  }
  ::freeifaddrs(list);
  return found;
}

std::optional<in_addr_t> default_router() {
  std::FILE* routes = std::fopen("/proc/thread-self/net/route", "re");
  if (routes == nullptr) return std::nullopt;
  std::optional<in_addr_t> found;
  // The kernel lists the routes to one destination by metric.
  for (char line[256]; !found && std::fgets(line, sizeof line, routes) != nullptr;) {
    unsigned destination = 0, router = 0, flags = 0, mask = 0;
    const int fields = std::sscanf(line, "%*s %x %x %x %*s %*s %*s %x", &destination, &router, &flags, &mask);
    if (fields == 4 && destination == 0 && mask == 0 && (flags & RTF_GATEWAY) != 0) found = router;
  }
  std::fclose(routes);
  return found;
}

std::string ip_text(in_addr_t ip) {
  char text[INET_ADDRSTRLEN] = {};
  return ::inet_ntop(AF_INET, &ip, text, sizeof text);
}

in_addr_t ip_of(const sockaddr* address) {
  return reinterpret_cast<const sockaddr_in*>(address)->sin_addr.s_addr;
}

sockaddr_in socket_address(in_addr_t ip, uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = ip;
  return address;
}

}  // namespace aspen::discovery
