#include "layers/secrets/role.hpp"

#include <arpa/inet.h>

#include <charconv>

#include "layers/secrets/bech32.hpp"

namespace secrets {
namespace {

constexpr size_t kNamesMax = 100;
constexpr size_t kCommonNameBytesMax = 64;
constexpr int64_t kDaySeconds = 86400;

std::optional<string> parse_address(const string& text) {
  string bytes(16, '\0');
  if (text.find('\0') != string::npos) return std::nullopt;
  if (inet_pton(AF_INET, text.c_str(), bytes.data()) == 1) return bytes.substr(0, 4);
  if (inet_pton(AF_INET6, text.c_str(), bytes.data()) == 1) return bytes;
  return std::nullopt;
}

struct Network {
  explicit Network(const string& text) {
    const size_t slash = text.find('/');
    address = parse_address(text.substr(0, slash)).value_or("");
    bits = 8 * address.size();
    const char* end = text.data() + text.size();
    bool valid = !address.empty();
    if (slash != string::npos) {
      const auto [stop, error] = std::from_chars(text.data() + slash + 1, end, bits);
      valid = valid && stop == end && error == std::errc() && bits <= 8 * address.size();
    }
    if (!valid)
      fail(Code::kInvalidArgument, "`" + layers::display(text, 80) + "` is not a network such as 10.0.0.0/8");
  }

  bool contains(const string& other) const {
    if (other.size() != address.size()) return false;
    for (size_t i = 0; i < bits; ++i) {
      if ((static_cast<unsigned char>(address[i / 8] ^ other[i / 8]) & (0x80U >> (i % 8))) != 0) return false;
    }
    return true;
  }

  string address;
  size_t bits;
};

bool is_host(string_view text) {
  const string host = lower_case(text);
  bool valid = host.size() <= 253;
  for (size_t start = 0; valid && start <= host.size();) {
    const string label = host.substr(start, host.find('.', start) - start);
    valid = !label.empty() && label.size() <= 63 && label.front() != '-' && label.back() != '-' &&
            label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == string::npos;
    start += label.size() + 1;
  }
  return valid;
}

// In lower case.
string checked_host(string_view text) {
  if (!is_host(text))
    fail(Code::kInvalidArgument, "`" + layers::display(text, 80) + "` is not a DNS name in ASCII");
  return lower_case(text);
}

bool allows_host(const Json& role, const string& host) {
  const bool wildcard = host.starts_with("*.");
  checked_host(host.substr(wildcard ? 2 : 0));
  if (wildcard && !role.at("wildcards").get<bool>()) return false;
  return std::ranges::any_of(role.at("domains"), [&](const Json& each) {
    const auto& domain = each.get_ref<const string&>();
    return host == domain || (role.at("subdomains").get<bool>() && host.ends_with('.' + domain));
  });
}

void sort_out_repeats(aspen::Strings& list) {
  std::ranges::sort(list);
  list.erase(std::unique(list.begin(), list.end()), list.end());
}

}  // namespace

int64_t lifetime_field(const Json& request, const string& name, int64_t by_default) {
  const auto seconds = field<int64_t>(request, name, by_default);
  if (seconds < 1 || seconds > kDaySeconds * 366 * 30)
    fail(Code::kInvalidArgument, "`" + name + "` must be from 1 second to 30 years");
  return seconds;
}

Json make_role(const Json& request) {
  auto domains = field<aspen::Strings>(request, "domains", {});
  const auto networks = field<aspen::Strings>(request, "networks", {});
  if (const size_t count = domains.size() + networks.size(); count == 0 || count > kNamesMax)
    fail(Code::kInvalidArgument, "a role needs 1 to 100 domains and networks");
  for (string& domain : domains) domain = checked_host(domain);
  for (const string& network : networks) static_cast<void>(Network(network));
  const int64_t ttl_max = lifetime_field(request, "ttl_max", 30 * kDaySeconds);
  const int64_t ttl = lifetime_field(request, "ttl", std::min(kDaySeconds, ttl_max));
  if (ttl > ttl_max)
    fail(Code::kInvalidArgument, "the lifetime is above the longest, which is 30 days unless it is set");
  const auto usage = field<string>(request, "usage", "both");
  if (usage != "server" && usage != "client" && usage != "both")
    fail(Code::kInvalidArgument, "the usage is server, client or both");
  const bool subdomains = field(request, "subdomains", false), wildcards = field(request, "wildcards", false);
  if (wildcards && !subdomains)
    fail(Code::kInvalidArgument, "a role that allows wildcards must allow subdomains");
  return {{"ca", checked_name(field<string>(request, "ca"))},
          {"domains", domains},
          {"networks", networks},
          {"subdomains", subdomains},
          {"wildcards", wildcards},
          {"ttl", ttl},
          {"ttl_max", ttl_max},
          {"usage", usage}};
}

void add_name(x509::Names& names, const string& text) {
  const std::optional<string> address = parse_address(text);
  (address ? names.addresses : names.hosts).push_back(address.value_or(text));
}

x509::Names requested_names(const string& csr) {
  x509::Names names = x509::read_request(csr);
  const string& title = names.common_name;
  const bool is_name = is_host(title.substr(title.starts_with("*.") ? 2 : 0)) || parse_address(title);
  if (!is_name && names.hosts.size() + names.addresses.size() > 0) names.common_name.clear();
  return names;
}

x509::Names allowed_names(const Json& role, x509::Names names) {
  if (names.common_name.empty() && !names.hosts.empty()) names.common_name = names.hosts[0];
  if (names.common_name.empty() && !names.addresses.empty())
    names.common_name = x509::address_text(names.addresses[0]);
  names.common_name = lower_case(names.common_name);
  if (names.common_name.empty())
    fail(Code::kInvalidArgument, "a certificate needs a DNS name or an IP address");
  add_name(names, names.common_name);
  if (names.common_name.size() > kCommonNameBytesMax) names.common_name.clear();
  for (string& host : names.hosts) host = lower_case(host);
  sort_out_repeats(names.hosts);
  sort_out_repeats(names.addresses);
  if (names.hosts.size() + names.addresses.size() > kNamesMax)
    fail(Code::kLimitExceeded, "a certificate has at most 100 names");
  const auto refuse = [](const string& name) {
    fail(Code::kPermissionDenied,
         "the role does not allow `" + name + "`; `aspen secret role info` shows its rules");
  };
  for (const string& host : names.hosts) {
    if (!allows_host(role, host)) refuse(host);
  }
  for (const string& address : names.addresses) {
    const auto contains = [&](const Json& network) {
      return Network(network.get<string>()).contains(address);
    };
    if (!std::ranges::any_of(role.at("networks"), contains)) refuse(x509::address_text(address));
  }
  return names;
}

}  // namespace secrets
