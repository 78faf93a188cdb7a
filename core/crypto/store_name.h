// Names and permissions that belong to a named store (docs/guides/stores.md).
//
// Services, channels, logs and pins are the node's. One that belongs to the store S is NAME@store=S. The
// store comes last, so that the prefixes of permissions, quotas and shares cover the name as they cover NAME.
// A permission whose prefix has this form holds only in that store.
#pragma once

#include "core/crypto/grant.h"

namespace aspen::crypto {

inline constexpr std::string_view kStoreMark = "@store=";

// The default store is "", and its names have no mark.
inline std::string name_in_store(std::string_view store, std::string_view name) {
  return store.empty() ? std::string(name) : fmt::format("{}{}{}", name, kStoreMark, store);
}

struct StoredName {
  std::string_view name, store;
};

inline StoredName split_store(std::string_view name) {
  const size_t mark = name.find(kStoreMark);
  if (mark == std::string_view::npos || mark + kStoreMark.size() == name.size()) return {name, {}};
  return {name.substr(0, mark), name.substr(mark + kStoreMark.size())};
}

// Whether it is on services, channels, logs or pins.
bool is_outside_stores(Permission permission);
bool is_on_keys(Permission permission);
// Either of those.
bool can_name_store(Permission permission);
StoredName split_entry(const Allow& entry);

// It may if it has a permission for stored data on a prefix of the store's name, or one that names the store.
bool may_use_store(const Membership& who, std::string_view store);
// PERMISSION_DENIED, for a ticket that may not.
Error store_denial(std::string_view store);
// The prefixes that hold in a store, without its mark. None if `who` may not use it.
std::vector<Bytes> prefixes_in_store(const Membership& who, Permission permission, std::string_view store);
// As Membership::allows, for NAME@store=S under any permission.
bool allows_in_store(const Membership& who, Permission permission, StoredName name);
// Whether `who` may do all that the entry allows.
bool has_right(const Membership& who, const Allow& entry);
// For the checks on a store's keys, which have no mark.
Membership inside_store(Membership who, std::string_view store);

}  // namespace aspen::crypto
