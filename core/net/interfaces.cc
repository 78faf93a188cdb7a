#include "core/net/interfaces.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <span>

#include "core/base/fork.h"

namespace aspen::net {
namespace {

enum class Reach : uint8_t { default_route, device, bridge, down, loopback };

// A socket for questions to the kernel. Connecting it sends nothing.
class Inquiry {
 public:
  explicit Inquiry(int family)
      : fd_(open_private([family] { return ::socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0); })) {}
  Inquiry(const Inquiry&) = delete;
  Inquiry& operator=(const Inquiry&) = delete;
  ~Inquiry() {
    if (fd_ >= 0) close_private(fd_);
  }

  int fd() const { return fd_; }
  bool connect(const Address& to) const { return ::connect(fd_, to.data(), to.size()) == 0; }

 private:
  int fd_;
};

// Empty without a route.
Address source_towards(const Address& to) {
  const Inquiry inquiry(to.family());
  sockaddr_in6 source{};
  socklen_t size = sizeof source;
  auto* address = reinterpret_cast<sockaddr*>(&source);
  if (!inquiry.connect(to) || getsockname(inquiry.fd(), address, &size) != 0) return {};
  return Address(address).with_port(0);
}

bool is_bridge(const Inquiry& inquiry, std::string_view device) {
  ethtool_drvinfo driver{};
  driver.cmd = ETHTOOL_GDRVINFO;
  ifreq request{};
  device.copy(request.ifr_name, sizeof request.ifr_name - 1);
  request.ifr_data = reinterpret_cast<char*>(&driver);
  return ioctl(inquiry.fd(), SIOCETHTOOL, &request) == 0 && std::string_view(driver.driver) == "bridge";
}

Reach reach_of(const Inquiry& inquiry, const ifaddrs& interface) {
  if ((interface.ifa_flags & IFF_LOOPBACK) != 0) return Reach::loopback;
  if ((interface.ifa_flags & IFF_RUNNING) == 0) return Reach::down;
  return is_bridge(inquiry, interface.ifa_name) ? Reach::bridge : Reach::device;
}

bool is_offered(const sockaddr* address) {
  if (address == nullptr) return false;
  if (address->sa_family != AF_INET6) return address->sa_family == AF_INET;
  return !IN6_IS_ADDR_LINKLOCAL(&reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr);
}

std::span<const uint8_t> host_bytes(const sockaddr* address, int family) {
  if (family == AF_INET)
    return {reinterpret_cast<const uint8_t*>(&reinterpret_cast<const sockaddr_in*>(address)->sin_addr), 4};
  return reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr.s6_addr;
}

// A tunnel's subnet may span the world.
bool is_on_subnet(const Address& to, const ifaddrs& interface) {
  if (interface.ifa_addr == nullptr || interface.ifa_addr->sa_family != to.family() ||
      interface.ifa_netmask == nullptr)
    return false;
  const auto peer = host_bytes(to.data(), to.family());
  const auto own = host_bytes(interface.ifa_addr, to.family());
  const auto mask = host_bytes(interface.ifa_netmask, to.family());
  const bool shared = (interface.ifa_flags & (IFF_BROADCAST | IFF_LOOPBACK)) != 0;
  for (size_t i = 0; i < peer.size(); ++i) {
    if (((peer[i] ^ own[i]) & (shared ? mask[i] : UINT8_MAX)) != 0) return false;
  }
  return true;
}

}  // namespace

int route_mtu(const Address& to) {
  const Inquiry inquiry(to.family());
  int mtu = 0;
  socklen_t size = sizeof mtu;
  const auto [level, name] =
      to.family() == AF_INET ? std::pair(IPPROTO_IP, IP_MTU) : std::pair(IPPROTO_IPV6, IPV6_MTU);
  return inquiry.connect(to) && getsockopt(inquiry.fd(), level, name, &mtu, &size) == 0 ? mtu : 0;
}

Interfaces Interfaces::list() {
  Interfaces interfaces;
  if (ifaddrs* first = nullptr; getifaddrs(&first) == 0) interfaces.first_.reset(first, freeifaddrs);
  return interfaces;
}

bool Interfaces::is_neighbour(const Address& to) const {
  for (const ifaddrs* one = first_.get(); one != nullptr; one = one->ifa_next) {
    if (is_on_subnet(to, *one)) return true;
  }
  return false;
}

std::vector<Address> Interfaces::ranked_addresses() const {
  // Only a default route leads to the networks that are reserved for documentation.
  const std::array defaults{source_towards(*Address::parse("203.0.113.255:9")),
                            source_towards(*Address::parse("[2001:db8:ffff::1]:9"))};
  const Inquiry inquiry(AF_INET);
  std::map<std::string_view, size_t> earlier;  // by device
  std::multimap<std::pair<Reach, size_t>, Address> ranked;
  for (const ifaddrs* one = first_.get(); one != nullptr; one = one->ifa_next) {
    if (!is_offered(one->ifa_addr)) continue;
    const Address address = Address(one->ifa_addr).with_port(0);
    const Reach reach =
        std::ranges::count(defaults, address) > 0 ? Reach::default_route : reach_of(inquiry, *one);
    const std::string_view name = one->ifa_name;  // an alias adds a colon and a label
    ranked.emplace(std::pair(reach, earlier[name.substr(0, name.find(':'))]++), address);
  }
  std::vector<Address> addresses;
  for (const auto& [rank, address] : ranked) addresses.push_back(address);
  return addresses;
}

}  // namespace aspen::net
