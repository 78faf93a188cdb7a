// The permissions that a ticket can list, each on a name prefix (docs/operating/tickets.md).
#pragma once

#include <vector>

#include "core/base/wire.h"

namespace aspen::crypto {

enum class Permission : uint8_t {
#define ASPEN_PERMISSION(id, number, name) id = (number),
#include "core/crypto/permissions.def"
};
inline constexpr std::string_view kPermissionNames[] = {
#define ASPEN_PERMISSION(id, number, name) name,
#include "core/crypto/permissions.def"
};
inline constexpr uint8_t kPermissionCount = std::size(kPermissionNames);

// With these, a ticket that was delegated twice still has room for a member's address.
inline constexpr size_t kAllowEntriesMax = 32;
inline constexpr size_t kAllowPrefixBytesMax = 512;  // of all entries together

// No name has this byte, and the keys of a name's rows continue with it. So a prefix that ends with it stands
// for one name. It is written PERMISSION:=NAME.
inline constexpr char kExactMark = '\0';

// False for the permissions on keys, which may have any byte.
bool can_be_exact(Permission permission);
// The one name that the prefix stands for, or empty. For `call`, a space may take the place of kExactMark.
BytesView exact_name(Permission permission, BytesView prefix);
bool covers_name(Permission permission, BytesView prefix, BytesView name);
// Where a list of the names that the prefix covers begins. Requires: its permission can be exact.
inline Bytes lowest_name(BytesView prefix) {
  return Bytes(prefix.substr(0, prefix.size() - (prefix.ends_with(kExactMark) ? 1 : 0)));
}

struct Allow {
  Permission permission = Permission::kv_read;
  Bytes prefix;
  bool covers(Permission wanted, BytesView name) const {
    return wanted == permission && name.starts_with(prefix);
  }
  auto operator<=>(const Allow&) const = default;
};

// Canonical when it is sorted and no entry covers another.
using AllowList = std::vector<Allow>;

std::string_view permission_name(Permission permission);
// "kv-read:app/", "call:=pay", or "kv-read" for all names. The prefix is not escaped.
std::string format_allow(const Allow& allow);
// Returns a canonical list. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<AllowList> parse_allow(const std::vector<std::string>& texts);
// The part of `list` that lies under one of `prefixes`, canonical.
AllowList narrow_allow(const AllowList& list, const std::vector<Bytes>& prefixes);
// Errors: LIMIT_EXCEEDED; INVALID_ARGUMENT when it is not canonical.
Result<> check_allow(const AllowList& list);

void encode_allow(wire::Writer& writer, const AllowList& list);
// Refuses an empty list, an unknown permission and whatever check_allow refuses.
AllowList decode_allow(wire::Reader& reader);

}  // namespace aspen::crypto
