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

bool is_on_keys(Permission permission) {
  return permission == Permission::kv_read || permission == Permission::kv_write;
}

bool can_name_store(Permission permission) {
  return is_outside_stores(permission) || is_on_keys(permission);
}

StoredName split_entry(const Allow& entry) {
  return can_name_store(entry.permission) ? split_store(entry.prefix) : StoredName{entry.prefix, {}};
}

bool may_use_store(const Membership& who, std::string_view store) {
  using enum Permission;
  const auto gives_it = [&](const Allow& entry) {
    const StoredName prefix = split_entry(entry);
    if (!prefix.store.empty()) return prefix.store == store;
    return std::ranges::count(std::array{kv_read, kv_write, coordinate, job, daemon, admin},
                              entry.permission) > 0 &&
           store.starts_with(prefix.name);
  };
  if (who.roles == 0) return false;
  if (store.empty()) return true;
  return who.allow.empty() ? store.starts_with(who.scope) : std::ranges::any_of(who.allow, gives_it);
}

Error store_denial(std::string_view store) {
  return {
      Code::PERMISSION_DENIED,
      fmt::format("the ticket does not allow store {}: it needs kv-read, kv-write, coordinate, job, daemon "
                  "or admin on a prefix of that name",
                  quoted(store, store.size()))};
}

std::vector<Bytes> prefixes_in_store(const Membership& who, Permission permission, std::string_view store) {
  if (!may_use_store(who, store) && (who.roles == 0 || !ASPEN_MUTANT("store-names-open-to-all"))) return {};
  if (who.allow.empty()) {
    return who.scope.empty() || permission != Permission::admin ? std::vector{who.scope}
                                                                : std::vector<Bytes>();
  }
  AllowList held;
  for (const Allow& entry : who.allow) {
    const StoredName prefix = split_entry(entry);
    if (entry.permission == permission && (prefix.store.empty() || prefix.store == store))
      held.push_back({permission, Bytes(prefix.name)});
  }
  std::vector<Bytes> prefixes;
  for (Allow& entry : narrow_allow(held, {Bytes()})) prefixes.push_back(std::move(entry.prefix));
  return prefixes;
}

bool has_right(const Membership& who, const Allow& entry) {
  const StoredName wanted = split_entry(entry);
  const BytesView one = exact_name(entry.permission, wanted.name);
  return std::ranges::any_of(prefixes_in_store(who, entry.permission, wanted.store), [&](const Bytes& held) {
    return wanted.name.starts_with(held) || (!one.empty() && one == exact_name(entry.permission, held));
  });
}

bool allows_in_store(const Membership& who, Permission permission, StoredName name) {
  return std::ranges::any_of(prefixes_in_store(who, permission, name.store),
                             [&](const Bytes& prefix) { return covers_name(permission, prefix, name.name); });
}

Membership inside_store(Membership who, std::string_view store) {
  who.store = store;
  return who;
}

}  // namespace aspen::crypto
