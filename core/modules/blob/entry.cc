#include "core/modules/blob/entry.h"

#include "core/base/mutant.h"

namespace aspen::blob {

using crypto::Permission;

constexpr WallNs kUnpinned = 1;  // as Pin::expires: over by any clock

std::optional<Shard> Coding::shard_of(const NodeId& node) const {
  for (uint32_t number = 0; number < holders.size(); ++number) {
    if (holders[number] == node) return Shard{code, number};
  }
  return std::nullopt;
}

std::set<NodeId> Coding::nodes() const {
  std::set<NodeId> all;
  for (const std::optional<NodeId>& holder : holders) {
    if (holder) all.insert(*holder);
  }
  return all;
}

size_t Coding::count(const std::set<NodeId>& among) const {
  return std::ranges::count_if(holders,
                               [&](const auto& holder) { return holder && among.contains(*holder); });
}

std::set<NodeId> Entry::nodes() const {
  std::set<NodeId> all = coding ? coding->nodes() : std::set<NodeId>();
  all.insert(holders.begin(), holders.end());
  return all;
}

void Entry::keep_holders(const std::vector<NodeId>& members) {
  const auto gone = [&](const NodeId& node) { return std::ranges::count(members, node) == 0; };
  std::erase_if(holders, gone);
  if (!coding) return;
  for (std::optional<NodeId>& holder : coding->holders) {
    if (holder && gone(*holder)) holder.reset();
  }
}

void Entry::spell_links() {
  if (!links) links = location.empty() ? std::vector<Link>() : std::vector{Link{"", location}};
}

Result<> Entry::pin(const std::string& name, DurationNs ttl, WallNs now, const Pinner& pinner) {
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
  const size_t held =
      std::ranges::count_if(pins, [&](const Pin& one) { return under_any(pinner.prefixes, one.name); });
  ASPEN_CHECK(
      check_share(pinner.share, {held, pins.size(), kPinsMax}, "this blob's pins", Code::LIMIT_EXCEEDED));
  pins.insert(std::ranges::upper_bound(pins, name, {}, &Pin::name), {name, expires});
  return {};
}

void Entry::unpin(const std::string& name, WallNs now) {
  const auto same = std::ranges::find(pins, name, &Pin::name);
  if (same == pins.end() || same->expires == kUnpinned) return;
  released = now;
  same->expires = kUnpinned;
  if (pinned(now)) pins.erase(same);
}

Result<> Entry::link(Link link, const Pinner& pinner) {
  std::vector<Link> all = links.value_or(std::vector<Link>());
  if (!links && !location.empty()) all.push_back({"", location});
  const auto serves = [this](const Link& one, const auto& is_wanted) {
    return std::ranges::any_of(
        pins, [&](const Pin& pin) { return pin.name.starts_with(one.prefix) && is_wanted(pin); });
  };
  // One for all names is also replaced by the only team that it serves.
  std::erase_if(all, [&](const Link& one) {
    return one.prefix == link.prefix || !serves(one, [&](const Pin& pin) {
             return !one.prefix.empty() || !pin.name.starts_with(link.prefix);
           });
  });
  const size_t held =
      std::ranges::count_if(all, [&](const Link& one) { return under_any(pinner.prefixes, one.prefix); });
  if (all.size() >= kLinksMax)
    return fail(Code::LIMIT_EXCEEDED, "blob {} is linked for {} prefixes, which is the limit; put it instead",
                digest, all.size());
  ASPEN_CHECK(
      check_share(pinner.share, {held, all.size(), kLinksMax}, "this blob's links", Code::LIMIT_EXCEEDED));
  all.push_back(std::move(link));
  location = all.front().location;
  links = std::move(all);
  return {};
}

std::vector<std::string> Entry::locations() const {
  std::vector<std::string> all;
  if (!links && !location.empty()) all.push_back(location);
  for (const Link& one : links.value_or(std::vector<Link>())) all.push_back(one.location);
  return all;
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
  std::erase_if(pins, [now](const Pin& one) { return !one.live(now); });
  const size_t hidden = std::erase_if(pins, [&](const Pin& one) {
    return !reads_all_blobs(who) && !who.allows(Permission::blob_read, one.name) &&
           !who.allows(Permission::blob_write, one.name);
  });
  if (location.empty()) return;
  spell_links();
  const auto callable = [&](const Link& one) {
    return who.allows(Permission::call, BytesView(one.location).substr(0, one.location.find(':')));
  };
  std::erase_if(*links, [&](const Link& one) {
    if (reads_all_blobs(who) || ASPEN_MUTANT("blob-link-serves-all")) return false;
    if (one.prefix.empty()) return hidden > 0 && !callable(one);
    return std::ranges::none_of(pins, [&](const Pin& pin) { return pin.name.starts_with(one.prefix); }) &&
           !callable(one);
  });
  std::ranges::sort(*links, {},
                    [&](const Link& one) { return std::pair(!callable(one), -std::ssize(one.prefix)); });
  location = links->empty() ? "" : links->front().location;
}

// An administrator's backups contain all blobs.
bool reads_all_blobs(const crypto::Membership& who) {
  return who.allows(Permission::blob_read, "") || who.allows(Permission::admin, "");
}

std::string default_pin(const crypto::Membership& who) {
  const std::vector<Bytes> prefixes = who.prefixes(Permission::blob_write);
  return (prefixes.empty() ? "" : prefixes.front()) + "default";
}

Result<std::string> authorize_pin(const crypto::Membership& who, std::string name, DurationNs ttl) {
  ASPEN_CHECK(who.require_some(Permission::blob_write));
  if (name.empty()) name = default_pin(who);
  ASPEN_CHECK(module::check_name("pin name", name));
  ASPEN_CHECK(who.require(Permission::blob_write, name));
  if (ttl <= kTtlMax) return name;
  return fail(Code::LIMIT_EXCEEDED, "a pin's ttl is at most 100 years; leave it out for a permanent pin");
}

Result<std::string> authorize_unpin(const crypto::Membership& who, std::string name) {
  if (name.empty() && who.require_some(Permission::blob_write)) return authorize_pin(who, {}, 0);
  return authorize_pin(
      who.allows(Permission::admin, "") ? crypto::Membership{.roles = crypto::kRolesAll} : who,
      std::move(name), 0);
}

std::unexpected<Error> no_such_blob(const std::string& digest) {
  return fail(Code::NOT_FOUND, "there is no blob {}: it was never stored, or was collected without a pin",
              digest);
}

}  // namespace aspen::blob
