#include "core/modules/wasm/grant.h"

#include "core/base/utf8.h"
#include "core/crypto/store_name.h"

namespace aspen::wasm {
namespace {

using crypto::Permission;

constexpr std::array kGuestPermissions{Permission::kv_read,   Permission::kv_write,   Permission::publish,
                                       Permission::call,      Permission::daemon,     Permission::coordinate,
                                       Permission::blob_read, Permission::blob_write, Permission::job,
                                       Permission::log_read,  Permission::log_write};

Result<> check_range(const char* what, uint64_t value, uint64_t max) {
  if (value <= max) return {};
  return fail(Code::LIMIT_EXCEEDED, "a guest's {} is {}; at most {}", what, value, max);
}

}  // namespace

Result<Grant> parse_grant(const Terms& terms) {
  ASPEN_TRY(crypto::AllowList allow, crypto::parse_allow(terms.allow));
  for (const crypto::Allow& entry : allow) {
    if (!crypto::split_entry(entry).store.empty())
      return fail(Code::INVALID_ARGUMENT, "a guest runs in the default store; leave out {}",
                  crypto::kStoreMark);
    if (std::ranges::count(kGuestPermissions, entry.permission) > 0) continue;
    return fail(Code::INVALID_ARGUMENT,
                "a guest cannot use the permission {}; grant kv-read, kv-write, publish, call, daemon, "
                "coordinate, job, log-read, log-write, blob-read or blob-write",
                crypto::permission_name(entry.permission));
  }
  ASPEN_CHECK(check_range("memory in bytes", terms.memory_bytes, kMemoryBytesMax));
  ASPEN_CHECK(check_range("fuel", terms.fuel, kFuelMax));
  ASPEN_CHECK(check_range("number of children", terms.children, kChildrenMax));
  if (terms.time_limit < 0 || terms.time_limit > kTimeLimitMax)
    return fail(Code::INVALID_ARGUMENT, "a guest's time limit must be at most 365 days");
  return Grant{std::move(allow), terms.memory_bytes, terms.fuel, terms.children, terms.time_limit};
}

Result<Grant> narrow(Grant wanted, const Grant& ceiling, std::string_view owner) {
  for (const crypto::Allow& entry : wanted.allow) {
    if (crypto::has_right(crypto::holder_of(ceiling.allow), entry)) continue;
    return fail(Code::PERMISSION_DENIED, "the guest asks for the permission {}, which {} does not have",
                quoted(crypto::format_allow(entry), module::kNameBytesMax), owner);
  }
  const auto limit = [owner]<typename T>(const char* what, T& value, T most, T usual,
                                         T unit = 1) -> Result<> {
    if (value == 0) value = std::min(usual, most);
    if (value <= most) return {};
    return fail(Code::PERMISSION_DENIED, "the guest asks for {} {}, and {} allows {}", value / unit, what,
                owner, most / unit);
  };
  ASPEN_CHECK(limit("bytes of memory", wanted.memory_bytes, ceiling.memory_bytes, kMemoryBytesDefault));
  ASPEN_CHECK(limit("units of fuel", wanted.fuel, ceiling.fuel, kFuelDefault));
  ASPEN_CHECK(limit("children", wanted.children, ceiling.children, 0U));
  ASPEN_CHECK(limit("ms", wanted.time_limit, ceiling.time_limit, kTimeLimitDefault, kMillisecond));
  return wanted;
}

bool allows(const Grant& grant, Permission permission, BytesView name) {
  // Its host may use stores that its author may not.
  if (crypto::is_outside_stores(permission) && !crypto::split_store(name).store.empty()) return false;
  return std::ranges::any_of(grant.allow, [&](const crypto::Allow& entry) {
    return entry.permission == permission && crypto::covers_name(permission, entry.prefix, name);
  });
}

Result<> require(const Grant& grant, Permission permission, BytesView name) {
  if (allows(grant, permission, name)) return {};
  return fail(Code::PERMISSION_DENIED, "the guest was denied {} on {}; grant it with `allow`",
              crypto::permission_name(permission), quoted(name, module::kNameBytesMax));
}

}  // namespace aspen::wasm
