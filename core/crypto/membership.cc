#include <algorithm>

#include "core/base/utf8.h"
#include "core/crypto/grant.h"

namespace aspen::crypto {

bool Membership::allows(Permission permission, BytesView name) const {
  if (roles == 0) return false;
  if (allow.empty()) return permission == Permission::admin ? scope.empty() : name.starts_with(scope);
  return std::ranges::any_of(allow, [&](const Allow& entry) { return entry.covers(permission, name); });
}

std::vector<Bytes> Membership::prefixes(Permission permission) const {
  std::vector<Bytes> found;
  if (allow.empty() && allows(permission, scope)) found.push_back(scope);
  for (const Allow& entry : allow) {
    if (roles != 0 && entry.permission == permission) found.push_back(entry.prefix);
  }
  return found;
}

AllowList Membership::permissions() const {
  AllowList all;
  for (uint8_t number = 1; number <= kPermissionCount; ++number) {
    const auto permission = static_cast<Permission>(number);
    for (Bytes& prefix : prefixes(permission)) all.push_back({permission, std::move(prefix)});
  }
  return all;
}

Error Membership::denial(Permission permission) const {
  constexpr size_t kShownBytes = 64;
  const std::string_view name = permission_name(permission);
  std::string held;
  for (const Bytes& prefix : prefixes(permission))
    held += (held.empty() ? "" : " or ") + quoted(prefix, kShownBytes);
  const bool keys = permission == Permission::kv_read || permission == Permission::kv_write;
  return {Code::PERMISSION_DENIED,
          held.empty()
              ? fmt::format("the ticket lacks the permission {0}; use one made with --allow {0}", name)
              : fmt::format("the ticket allows {} only for {} that begin with {}", name,
                            keys ? "keys" : "names", held)};
}

Result<> Membership::require(Permission permission, BytesView name) const {
  if (allows(permission, name)) return {};
  return std::unexpected(denial(permission));
}

Result<> Membership::require_some(Permission permission) const {
  if (!prefixes(permission).empty()) return {};
  return std::unexpected(denial(permission));
}

}  // namespace aspen::crypto
