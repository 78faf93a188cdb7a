#include <algorithm>

#include "core/base/utf8.h"
#include "core/crypto/store_name.h"

namespace aspen::crypto {

bool Membership::allows(Permission permission, BytesView name) const {
  if (roles == 0) return false;
  if (allow.empty() && scope.empty()) return true;
  if (is_outside_stores(permission)) {
    if (const StoredName stored = split_store(name); !stored.store.empty())
      return allows_in_store(*this, permission, stored);
  }
  if (allow.empty()) return permission != Permission::admin && name.starts_with(scope);
  return std::ranges::any_of(allow, [&](const Allow& entry) {
    if (entry.permission != permission) return false;
    const StoredName prefix = split_entry(entry);
    return covers_name(permission, prefix.name, name) &&
           (prefix.store.empty() || (prefix.store == store && is_on_keys(permission)));
  });
}

std::vector<Bytes> Membership::prefixes(Permission permission) const {
  return prefixes_in_store(*this, permission, is_on_keys(permission) ? store : std::string());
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
  std::string names, beginnings;
  for (const Allow& entry : permissions()) {
    if (entry.permission != permission) continue;
    const auto [prefix, its_store] = split_entry(entry);
    const bool is_exact = prefix.ends_with(kExactMark) && can_be_exact(permission);
    std::string& list = is_exact ? names : beginnings;
    list += (list.empty() ? "" : " or ") + quoted(is_exact ? lowest_name(prefix) : prefix, kShownBytes);
    if (!its_store.empty()) list += " in the store " + quoted(its_store, kShownBytes);
  }
  if (!beginnings.empty()) {
    names += fmt::format("{}{} that begin with {}", names.empty() ? "" : ", and for ",
                         is_on_keys(permission) ? "keys" : "names", beginnings);
  }
  return {Code::PERMISSION_DENIED,
          names.empty()
              ? fmt::format("the ticket lacks the permission {0}; use one made with --allow {0}", name)
              : fmt::format("the ticket allows {} only for {}", name, names)};
}

Result<> Membership::require(Permission permission, BytesView name) const {
  if (allows(permission, name)) return {};
  const std::string_view its_store = is_outside_stores(permission) ? split_store(name).store : "";
  if (!its_store.empty() && !may_use_store(*this, its_store)) return std::unexpected(store_denial(its_store));
  return std::unexpected(denial(permission));
}

Result<> Membership::require_some(Permission permission) const {
  const auto in_a_store = [&](const Allow& entry) {
    return roles != 0 && entry.permission == permission && is_outside_stores(permission);
  };
  if (!prefixes(permission).empty() || std::ranges::any_of(allow, in_a_store)) return {};
  return std::unexpected(denial(permission));
}

}  // namespace aspen::crypto
