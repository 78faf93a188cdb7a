#include <algorithm>

#include "core/base/utf8.h"
#include "core/crypto/store_name.h"

namespace aspen::crypto {
namespace {

bool names_store(const Allow& entry) {
  return can_name_store(entry.permission) && !split_store(entry.prefix).store.empty();
}

}  // namespace

bool Membership::allows(Permission permission, BytesView name) const {
  if (roles == 0) return false;
  if (allow.empty() && scope.empty()) return true;
  if (is_outside_stores(permission)) {
    if (const StoredName stored = split_store(name); !stored.store.empty())
      return allows_in_store(*this, permission, stored);
  }
  if (allow.empty()) return permission != Permission::admin && name.starts_with(scope);
  return std::ranges::any_of(
      allow, [&](const Allow& entry) { return entry.covers(permission, name) && !names_store(entry); });
}

std::vector<Bytes> Membership::prefixes(Permission permission) const {
  std::vector<Bytes> found;
  if (roles != 0 && allow.empty() && (scope.empty() || permission != Permission::admin))
    found.push_back(scope);
  for (const Allow& entry : allow) {
    if (roles != 0 && entry.permission == permission && !names_store(entry)) found.push_back(entry.prefix);
  }
  return found;
}

AllowList Membership::permissions() const {
  if (roles != 0 && !allow.empty()) return allow;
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
  for (const Allow& entry : permissions()) {
    if (entry.permission != permission) continue;
    const auto [prefix, store] =
        names_store(entry) ? split_store(entry.prefix) : StoredName{entry.prefix, {}};
    held += (held.empty() ? "" : " or ") + quoted(prefix, kShownBytes);
    if (!store.empty()) held += " in the store " + quoted(store, kShownBytes);
  }
  const bool keys = permission == Permission::kv_read || permission == Permission::kv_write;
  return {Code::PERMISSION_DENIED,
          held.empty()
              ? fmt::format("the ticket lacks the permission {0}; use one made with --allow {0}", name)
              : fmt::format("the ticket allows {} only for {} that begin with {}", name,
                            keys ? "keys" : "names", held)};
}

Result<> Membership::require(Permission permission, BytesView name) const {
  if (allows(permission, name)) return {};
  const std::string_view store = is_outside_stores(permission) ? split_store(name).store : "";
  if (!store.empty() && !may_use_store(*this, store)) return std::unexpected(store_denial(store));
  return std::unexpected(denial(permission));
}

Result<> Membership::require_some(Permission permission) const {
  // Inside a store, its permissions on keys have no mark (inside_store).
  const auto in_a_store = [&](const Allow& entry) {
    return roles != 0 && entry.permission == permission && is_outside_stores(permission);
  };
  if (!prefixes(permission).empty() || std::ranges::any_of(allow, in_a_store)) return {};
  return std::unexpected(denial(permission));
}

}  // namespace aspen::crypto
