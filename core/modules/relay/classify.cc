#include "core/modules/relay/classify.h"

#include <algorithm>
#include <map>

namespace aspen::relay {

mesh::NatClass classify(const std::vector<net::Address>& local, const std::vector<net::Address>& observed) {
  // By host, because IPv4 and IPv6, or two uplinks, have mappings of their own.
  std::map<std::string, uint16_t> ports;
  bool confirmed = false;
  for (const net::Address& address : observed) {
    if (std::ranges::count(local, address) > 0) continue;
    const std::string text = address.to_string();
    const auto [first, is_new] = ports.emplace(text.substr(0, text.rfind(':')), address.port());
    if (first->second != address.port()) return mesh::NatClass::symmetric;
    confirmed |= !is_new;
  }
  if (confirmed) return mesh::NatClass::cone;
  return ports.empty() && !observed.empty() ? mesh::NatClass::open : mesh::NatClass::unknown;
}

bool is_external(const net::Address& address) {
  const std::string text = address.to_string();
  return !text.starts_with("127.") && !text.starts_with("[::1]:");
}

}  // namespace aspen::relay
