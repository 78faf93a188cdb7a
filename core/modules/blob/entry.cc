#include "core/modules/blob/entry.h"

#include "core/base/mutant.h"

namespace aspen::blob {

using crypto::Permission;

Result<> Entry::pin(const std::string& name, DurationNs ttl, WallNs now) {
  std::erase_if(pins, [now](const Pin& one) { return !one.live(now); });
  const WallNs expires = ttl == 0 ? 0 : now + ttl;
  if (const auto same = std::ranges::find(pins, name, &Pin::name); same != pins.end()) {
    if (same->expires != 0 && (expires == 0 || expires > same->expires)) same->expires = expires;
    return {};
  }
  if (pins.size() >= kPinsMax) {
    return fail(Code::LIMIT_EXCEEDED, "blob {} has {} pins, which is the limit; remove one or share a name",
                digest, pins.size());
  }
  pins.insert(std::ranges::upper_bound(pins, name, {}, &Pin::name), {name, expires});
  return {};
}

void Entry::unpin(const std::string& name, WallNs now) {
  if (std::erase_if(pins, [&name](const Pin& one) { return one.name == name; }) > 0) released = now;
}

bool Entry::collectable(WallNs now, DurationNs grace) const {
  if (ASPEN_MUTANT("blob-collects-pinned")) return true;
  // Without a grace period, a clock that is behind that of the unpin must not matter.
  if (grace > 0 && released > now - grace) return false;
  return std::ranges::none_of(pins, [&](const Pin& one) { return one.live(now - grace); });
}

Result<> Entry::authorize_read(const crypto::Membership& who, WallNs now) const {
  const auto visible = [&](const Pin& one) {
    return one.live(now) && who.allows(Permission::blob_read, one.name);
  };
  if (reads_all_blobs(who) || std::ranges::any_of(pins, visible)) return {};
  return fail(Code::PERMISSION_DENIED, "blob {} has no pin that the ticket may read: {}", digest,
              who.denial(Permission::blob_read).message);
}

void Entry::hide_pins(const crypto::Membership& who, WallNs now) {
  std::erase_if(pins, [&](const Pin& one) {
    return !one.live(now) || !(reads_all_blobs(who) || who.allows(Permission::blob_read, one.name) ||
                               who.allows(Permission::blob_write, one.name));
  });
}

// An administrator's backups contain all blobs.
bool reads_all_blobs(const crypto::Membership& who) {
  return who.allows(Permission::blob_read, "") || who.allows(Permission::admin, "");
}

Result<std::string> authorize_pin(const crypto::Membership& who, std::string name, DurationNs ttl) {
  ASPEN_CHECK(who.require_some(Permission::blob_write));
  if (name.empty()) name = who.prefixes(Permission::blob_write).front() + "default";
  ASPEN_CHECK(module::check_name("pin name", name));
  ASPEN_CHECK(who.require(Permission::blob_write, name));
  if (ttl <= kTtlMax) return name;
  return fail(Code::LIMIT_EXCEEDED, "a pin's ttl is at most 100 years; leave it out for a permanent pin");
}

std::unexpected<Error> no_such_blob(const std::string& digest) {
  return fail(Code::NOT_FOUND, "there is no blob {}: it was never stored, or was collected without a pin",
              digest);
}

}  // namespace aspen::blob
