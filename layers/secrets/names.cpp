#include "layers/secrets/names.hpp"

#include <arpa/inet.h>

#include "layers/secrets/bech32.hpp"

namespace secrets::x509 {
namespace {

// A leading dot means only the names below, as verifiers read it.
bool in_domain(const string& host, const string& subtree) {
  const string domain = lower_case(subtree);
  return domain.empty() || host == domain || host.ends_with(domain[0] == '.' ? domain : '.' + domain);
}

bool in_network(const string& address, const string& subtree) {
  if (subtree.size() != 2 * address.size()) return false;
  for (size_t i = 0; i < address.size(); ++i) {
    if (((address[i] ^ subtree[i]) & subtree[address.size() + i]) != 0) return false;
  }
  return true;
}

// The subjects that this layer makes have one attribute.
bool in_directory(const string& subject, const string& subtree) {
  return subtree.empty() || lower_case(subject) == lower_case(subtree);
}

}  // namespace

string address_text(const string& bytes) {
  char text[INET6_ADDRSTRLEN] = "";
  if (bytes.size() != 4 && bytes.size() != 16)
    fail(Code::kInvalidArgument, "an IP address has 4 or 16 bytes");
  return inet_ntop(bytes.size() == 4 ? AF_INET : AF_INET6, bytes.data(), text, sizeof text);
}

void NameConstraints::check(const Names& names) const {
  const auto require = [this](aspen::Strings Subtrees::* kind, auto is_within, const string& name,
                              const string& shown) {
    const auto has_name = [&](const string& subtree) { return is_within(name, subtree); };
    const bool is_permitted = (permitted.*kind).empty() || std::ranges::any_of(permitted.*kind, has_name);
    if (is_permitted && std::ranges::none_of(excluded.*kind, has_name)) return;
    fail(Code::kPermissionDenied,
         "the name constraints of the CA's chain do not allow `" + shown + "`; use another CA");
  };
  for (const string& host : names.hosts) require(&Subtrees::domains, in_domain, host, host);
  for (const string& address : names.addresses)
    require(&Subtrees::networks, in_network, address, address_text(address));
  const string subject = "CN=" + names.common_name;
  require(&Subtrees::subjects, in_directory, subject, subject);
}

}  // namespace secrets::x509
