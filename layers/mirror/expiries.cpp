#include "layers/mirror/expiries.hpp"

#include "layers/support/basics.hpp"

namespace mirror {
namespace {

// Two readings of one lease differ by their round trips.
constexpr int64_t kLeaseJitterMs = 500;

}  // namespace

ExpiryTable::ExpiryTable(const Catalog& catalog, bool wanted)
    : catalog_(catalog),
      active_(wanted),
      sees_all_leases_(catalog.allows(catalog.permission("kv-write", "")) ||
                       catalog.allows(catalog.permission("admin", ""))) {}

void ExpiryTable::move_key(string_view name, uint64_t from_lease, uint64_t to_lease) {
  if (!active_ || from_lease == to_lease) return;
  if (from_lease != 0 && --leases_[from_lease].keys == 0) {
    leases_.erase(from_lease);
    unread_.erase(from_lease);
    set(kLeaseTag + std::to_string(from_lease), std::nullopt);
  }
  const string row = kKeyTag + hex_of(digest_of({name})).substr(0, 32);
  if (to_lease == 0) return set(row, std::nullopt);
  if (++leases_[to_lease].keys == 1) unread_.insert(to_lease);
  set(row, std::to_string(to_lease) + " " + string(name));
}

void ExpiryTable::set_pin(const string& entry_key, int64_t expires_ms) {
  set(entry_key, expires_ms == 0 ? std::nullopt : std::optional(std::to_string(expires_ms)));
}

void ExpiryTable::find_renewals() {
  const Clock::time_point began = Clock::now();
  if (!active_ || began < renewals_due_) return;
  for (const auto& [id, lease] : leases_) unread_.insert(id);
  read_leases();
  renewals_due_ = began + 20 * (Clock::now() - began);
}

ExpiryTable::Updates ExpiryTable::take_updates() {
  read_leases();
  return std::exchange(updates_, {});
}

void ExpiryTable::read_leases() {
  while (!unread_.empty()) {
    const std::vector<aspen::Lease> page = catalog_.wait(catalog_.node.lease_list(*unread_.begin() - 1));
    const int64_t now_ms = layers::unix_ms();
    while (!unread_.empty() && (page.empty() || *unread_.begin() <= page.back().id)) {
      const uint64_t id = unread_.extract(unread_.begin()).value();
      const auto found = std::ranges::lower_bound(page, id, {}, &aspen::Lease::id);
      int64_t& known_ms = leases_[id].expires_ms;
      int64_t expires_ms = sees_all_leases_ || known_ms > 0 ? 1 : 0;  // 1: it has ended
      if (found != page.end() && found->id == id) expires_ms = now_ms + found->remaining / 1ms;
      if (expires_ms <= known_ms && known_ms - expires_ms <= 2 * kLeaseJitterMs) continue;
      known_ms = expires_ms == 0 ? 0 : expires_ms + kLeaseJitterMs;
      set(kLeaseTag + std::to_string(id), std::to_string(known_ms));
    }
  }
}

void ExpiryTable::set(const string& row, std::optional<string> value) {
  const string key = kExpiryTag + row;
  const auto old = rows_.find(key);
  if (!active_ || (old == rows_.end() ? !value : value == old->second)) return;
  if (old != rows_.end()) {
    hash_.remove(hash_entry(key, old->second));
    bytes_ -= key.size() + old->second.size();
    rows_.erase(old);
  }
  if (value) {
    hash_.add(hash_entry(key, *value));
    bytes_ += key.size() + value->size();
    rows_[key] = *value;
  }
  updates_[key] = std::move(value);
  if (bytes_ <= kExpiriesBytesMax) return;
  active_ = false;
  rows_.clear();
  updates_.clear();
}

}  // namespace mirror
