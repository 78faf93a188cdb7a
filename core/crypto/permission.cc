#include "core/crypto/permission.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "core/base/limits.h"
#include "core/base/utf8.h"
#include "core/crypto/store_name.h"

namespace aspen::crypto {
namespace {

constexpr size_t kEntryShownBytes = 32;

AllowList canonical(AllowList list) {
  std::ranges::sort(list);
  AllowList kept;
  for (Allow& allow : list) {
    if (kept.empty() || !kept.back().covers(allow.permission, allow.prefix)) kept.push_back(std::move(allow));
  }
  return kept;
}

Result<Allow> parse_entry(std::string_view text) {
  const std::string_view name = text.substr(0, text.find(':'));
  const auto* known = std::ranges::find(kPermissionNames, name);
  if (known == std::end(kPermissionNames)) {
    return fail(Code::INVALID_ARGUMENT,
                "unknown permission {}; write PERMISSION or PERMISSION:PREFIX with one of {}",
                quoted(name, kEntryShownBytes), fmt::join(kPermissionNames, ", "));
  }
  const std::string_view prefix = text.substr(std::min(name.size() + 1, text.size()));
  // Taken literally, these two mistakes would give a ticket that allows nothing useful.
  if (split_store(prefix).name.ends_with('*')) {
    return fail(Code::INVALID_ARGUMENT, "permission {} takes a prefix, not a pattern; leave out the *",
                quoted(text, kEntryShownBytes));
  }
  for (const std::string_view other : kPermissionNames) {
    if (!prefix.contains(fmt::format(",{}", other))) continue;
    return fail(Code::INVALID_ARGUMENT, "{} holds several permissions; give each one separately",
                quoted(text, kEntryShownBytes));
  }
  const auto permission = static_cast<Permission>(known - kPermissionNames + 1);
  if (!can_name_store(permission) && !split_store(prefix).store.empty()) {
    return fail(Code::INVALID_ARGUMENT,
                "{} names a store, which only permissions on keys, channels, services, logs and blobs can; "
                "leave out {}",
                quoted(text, kEntryShownBytes), kStoreMark);
  }
  if (!prefix.starts_with('=') || !can_be_exact(permission)) return Allow{permission, Bytes(prefix)};
  const StoredName one = split_store(prefix.substr(1));
  if (one.name.empty() || std::ranges::any_of(one.name, [](uint8_t byte) { return byte <= ' '; })) {
    return fail(Code::INVALID_ARGUMENT, "permission {} needs one name after the =, without spaces",
                quoted(text, kEntryShownBytes));
  }
  return Allow{permission, name_in_store(one.store, Bytes(one.name) + kExactMark)};
}

}  // namespace

bool can_be_exact(Permission permission) {
  return !is_on_keys(permission) && permission != Permission::admin && permission != Permission::invite;
}

BytesView exact_name(Permission permission, BytesView prefix) {
  const bool is_exact = (prefix.ends_with(kExactMark) && can_be_exact(permission)) ||
                        (prefix.ends_with(' ') && permission == Permission::call);
  return is_exact ? prefix.substr(0, prefix.size() - 1) : BytesView();
}

bool covers_name(Permission permission, BytesView prefix, BytesView name) {
  return name.starts_with(prefix) || (!name.empty() && name == exact_name(permission, prefix));
}

std::string_view permission_name(Permission permission) {
  return kPermissionNames[static_cast<size_t>(permission) - 1];
}

std::string format_allow(const Allow& allow) {
  if (const auto [prefix, store] = split_entry(allow);
      prefix.ends_with(kExactMark) && can_be_exact(allow.permission))
    return fmt::format("{}:={}", permission_name(allow.permission),
                       name_in_store(store, lowest_name(prefix)));
  return fmt::format("{}{}{}", permission_name(allow.permission), allow.prefix.empty() ? "" : ":",
                     allow.prefix);
}

Result<AllowList> parse_allow(const std::vector<std::string>& texts) {
  AllowList list;
  for (const std::string& text : texts) {
    ASPEN_TRY(const Allow entry, parse_entry(text));
    list.push_back(entry);
    // The actors of a kind, and the members of a group, have such names.
    if (entry.permission == Permission::daemon && entry.prefix.ends_with(kExactMark))
      list.push_back({entry.permission, lowest_name(entry.prefix) + '/'});
  }
  list = canonical(std::move(list));
  ASPEN_CHECK(check_allow(list));
  return list;
}

AllowList narrow_allow(const AllowList& list, const std::vector<Bytes>& prefixes) {
  AllowList narrowed;
  for (const Allow& allow : list) {
    for (const Bytes& prefix : prefixes) {
      if (allow.prefix.starts_with(prefix)) narrowed.push_back(allow);
      if (prefix.starts_with(allow.prefix)) narrowed.push_back({allow.permission, prefix});
    }
  }
  return canonical(std::move(narrowed));
}

Result<> check_allow(const AllowList& list) {
  size_t bytes = 0;
  for (const Allow& allow : list) {
    bytes += allow.prefix.size();
    if (allow.prefix.size() <= limits::kGrantScopeBytesMax) continue;
    return fail(Code::LIMIT_EXCEEDED, "a permission's prefix is {} bytes; at most {}", allow.prefix.size(),
                limits::kGrantScopeBytesMax);
  }
  if (list.size() > kAllowEntriesMax || bytes > kAllowPrefixBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} permissions with {} bytes of prefixes; at most {} with {} bytes",
                list.size(), bytes, kAllowEntriesMax, kAllowPrefixBytesMax);
  }
  if (list != canonical(list))
    return fail(Code::INVALID_ARGUMENT, "permissions are not in order, or overlap");
  return {};
}

void encode_allow(wire::Writer& writer, const AllowList& list) {
  writer.u64(list.size());
  for (const Allow& allow : list) {
    writer.u8(static_cast<uint8_t>(allow.permission));
    writer.bytes(allow.prefix);
  }
}

AllowList decode_allow(wire::Reader& reader) {
  AllowList list(reader.count(kAllowEntriesMax, "permissions"));
  if (list.empty()) reader.refuse("the list of permissions is empty");
  for (Allow& allow : list) {
    const uint8_t number = reader.u8();
    if (number < 1 || number > kPermissionCount)
      reader.refuse(fmt::format("permission is of unknown kind {}", number));
    allow = {static_cast<Permission>(number),
             Bytes(reader.bytes(limits::kGrantScopeBytesMax, "permission prefix"))};
  }
  if (const Result<> valid = check_allow(list); !valid) reader.refuse(valid.error().message);
  return list;
}

}  // namespace aspen::crypto
