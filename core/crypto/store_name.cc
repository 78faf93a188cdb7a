#include "core/crypto/store_name.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/base/utf8.h"

namespace aspen::crypto {

bool is_outside_stores(Permission permission) {
  using enum Permission;
  return std::ranges::count(
             std::array{publish, subscribe, call, serve, log_read, log_write, blob_read, blob_write},
             permission) > 0;
}

bool can_name_store(Permission permission) {
  return is_outside_stores(permission) || permission == Permission::kv_read ||
         permission == Permission::kv_write;
}

bool may_use_store(const Membership& who, std::string_view store) {
  using enum Permission;
  if (who.roles == 0) return false;
  const auto on_its_name = [&](Permission one) { return who.allows(one, store); };
  const auto names_it = [&](const Allow& entry) {
    return can_name_store(entry.permission) && split_store(entry.prefix).store == store;
  };
  return store.empty() ||
         std::ranges::any_of(std::array{kv_read, kv_write, coordinate, job, daemon, admin}, on_its_name) ||
         std::ranges::any_of(who.allow, names_it);
}

Error store_denial(std::string_view store) {
  return {
      Code::PERMISSION_DENIED,
      fmt::format("the ticket does not allow store {}: it needs kv-read, kv-write, coordinate, job, daemon "
                  "or admin on a prefix of that name",
                  quoted(store, store.size()))};
}

std::vector<Bytes> prefixes_in_store(const Membership& who, Permission permission, std::string_view store) {
  if (store.empty()) return who.prefixes(permission);
  if (!may_use_store(who, store) && !ASPEN_MUTANT("store-names-open-to-all")) return {};
  AllowList held;
  for (Bytes& prefix : who.prefixes(permission)) held.push_back({permission, std::move(prefix)});
  for (const Allow& entry : who.allow) {
    const StoredName prefix = split_store(entry.prefix);
    if (entry.permission == permission && can_name_store(permission) && prefix.store == store)
      held.push_back({permission, Bytes(prefix.name)});
  }
  std::vector<Bytes> prefixes;
  for (Allow& entry : narrow_allow(held, {Bytes()})) prefixes.push_back(std::move(entry.prefix));
  return prefixes;
}

bool allows_in_store(const Membership& who, Permission permission, StoredName name) {
  return std::ranges::any_of(prefixes_in_store(who, permission, name.store),
                             [&](const Bytes& prefix) { return name.name.starts_with(prefix); });
}

Membership inside_store(Membership who, std::string_view store) {
  if (store.empty() || who.allow.empty()) return who;
  // The marked entries stay, because they are the right to the store.
  AllowList all;
  for (const Allow& entry : who.allow) {
    const bool on_keys = entry.permission == Permission::kv_read || entry.permission == Permission::kv_write;
    if (!on_keys || !split_store(entry.prefix).store.empty()) all.push_back(entry);
  }
  for (const Permission permission : {Permission::kv_read, Permission::kv_write}) {
    for (Bytes& prefix : prefixes_in_store(who, permission, store))
      all.push_back({permission, std::move(prefix)});
  }
  std::ranges::sort(all);
  who.allow = std::move(all);
  return who;
}

}  // namespace aspen::crypto
