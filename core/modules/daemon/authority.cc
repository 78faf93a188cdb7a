#include "core/modules/daemon/authority.h"

#include "core/crypto/tag_rules.h"

namespace aspen::daemon {

Principal Principal::of(const module::Authors& authors, const crypto::Membership& ticket,
                        const std::set<std::string>* tags) {
  Principal principal{authors.author_of(ticket), ticket.share, ticket.scope};
  for (const crypto::Allow& one : ticket.allow) principal.allow.push_back({one.permission, one.prefix});
  if (tags != nullptr) {
    principal.tags = *tags;
  } else if (ticket.tags) {
    principal.tags = crypto::required_tags(ticket.tags);
  }
  return principal;
}

crypto::Membership Principal::ticket() const {
  crypto::Membership ticket{.roles = crypto::kRoleClient, .scope = scope};
  for (const Right& one : allow) ticket.allow.push_back({one.permission, one.prefix});
  return ticket;
}

Authority Authority::parse(BytesView row) {
  return codec::decode<Authority>(row, "authority").value_or(Authority{});
}

bool Authority::is_revoked(const module::Authors& authors) const {
  return principals.empty() || std::ranges::any_of(principals, [&](const Principal& one) {
           return authors.is_revoked(one.author);
         });
}

bool Authority::depends_on(const std::string& ticket_id) const {
  return std::ranges::any_of(principals, [&](const Principal& one) {
    return std::ranges::count(one.author.tickets, ticket_id) > 0;
  });
}

Bytes authority_key(BytesView record_key, std::string_view pattern) {
  return Bytes(record_key).append(kAuthorityMark).append(pattern) + '\0';
}

std::optional<std::string> authority_pattern(BytesView key) {
  const BytesView suffix = key.substr(std::min(key.find('\0'), key.size()));
  if (!suffix.starts_with(kAuthorityMark) || suffix.back() != '\0') return {};
  return std::string(suffix.substr(kAuthorityMark.size(), suffix.size() - kAuthorityMark.size() - 1));
}

}  // namespace aspen::daemon
