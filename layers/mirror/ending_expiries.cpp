// Gives the keys and pins of a mirror that ends the time that they had left at their origin.
#include <charconv>
#include <span>

#include "layers/mirror/ending.hpp"
#include "layers/mirror/expiries.hpp"
#include "layers/support/basics.hpp"

namespace mirror {
namespace {

constexpr size_t kAttachesAtOnce = 256;
constexpr Duration kLeaseTimeMin = 100ms, kLeaseTimeMax = 365 * 24h, kPinTimeMax = 100 * kLeaseTimeMax;

Duration time_until(string_view unix_ms) {
  int64_t value = 0;
  std::from_chars(unix_ms.data(), unix_ms.data() + unix_ms.size(), value);
  const int64_t now_ms = layers::unix_ms();
  return 1ms * (std::clamp<int64_t>(value, now_ms, now_ms + kPinTimeMax / 1ms) - now_ms);
}

class Expirer {
 public:
  Expirer(const Catalog& catalog, const Definition& definition) : catalog_(catalog), definition_(definition) {
    const Area area = expiry_area(catalog, definition);
    for (const aspen::Entry& row : catalog.node.kv_scan({.prefix = area.prefix})) {
      hash_.add(hash_entry(area.entry_key(row.key), row.value));
      const string name = row.key.substr(area.prefix.size());
      const size_t space = row.value.find(' ');
      if (name.starts_with(kPinTag) && name.size() > 64) pins_[name] = row.value;
      if (name.starts_with(kLeaseTag) && row.value != "0") ends_[name.substr(1)] = row.value;
      if (name.starts_with(kKeyTag) && space != string::npos)
        keys_.push_back({row.value.substr(0, space), definition.into + row.value.substr(space + 1)});
    }
  }

  uint64_t run(Strings& warnings) {
    const Json position = catalog_.position_of_copy(definition_.name);
    if (position.empty()) return 0;
    const Json seal = position.value("seal", Json());
    if (seal.is_null()) {
      warnings.emplace_back("the copy is incomplete, so some keys or pins may have lost their expiry");
      if (!definition_.origin.empty()) return 0;  // a cluster in between could have made the table up
    } else if (text(open_seal(seal), "expiries") != hash_.hex()) {
      warnings.emplace_back(
          "any keys or pins with an expiry are now permanent: a runner was of an earlier release, or the "
          "expiries exceeded 48 MiB");
      return 0;
    }
    if (const size_t unknown =
            std::erase_if(keys_, [&](const Key& key) { return !ends_.contains(key.lease); })) {
      warnings.push_back(
          std::to_string(unknown) +
          " keys with a lease are now permanent: the origin's runner may not see their leases");
    }
    for (size_t at = 0; at < keys_.size(); at += kAttachesAtOnce)
      expire_keys(std::span(keys_).subspan(at, std::min(kAttachesAtOnce, keys_.size() - at)));
    for (const auto& [entry, end] : pins_) expire_pin(entry.substr(1, 64), entry.substr(65), time_until(end));
    return keys_.size() + pins_.size();
  }

 private:
  struct Key {
    string lease, name;
  };

  void expire_keys(std::span<const Key> keys) {
    std::map<string, aspen::Op<aspen::Lease>> grants;
    for (const Key& key : keys) {
      const Duration left = time_until(ends_.at(key.lease));
      if (leases_.emplace(key.lease, 0).second && left > 0s)
        grants.emplace(key.lease, catalog_.node.lease_grant(std::clamp(left, kLeaseTimeMin, kLeaseTimeMax)));
    }
    for (const auto& [lease, grant] : grants) leases_[lease] = catalog_.wait(grant).id;
    std::vector<aspen::Op<aspen::Outcome>> writes;
    for (const Key& key : keys) writes.push_back(attach(key.name, leases_.at(key.lease)));
    for (size_t i = 0; i < keys.size(); ++i) {
      if (!if_found(writes[i])) catalog_.wait(attach(keys[i].name, 0));
    }
  }

  // The lease 0 has expired.
  aspen::Op<aspen::Outcome> attach(const string& key, uint64_t lease) const {
    aspen::Batch batch;
    batch.compare({.key = key,
                   .target = aspen::Comparison::Target::kModRevision,
                   .relation = aspen::Comparison::Relation::kLess,
                   .number = definition_.revision});
    return catalog_.node.kv_apply(lease == 0 ? batch.erase(key) : batch.attach(key, lease));
  }

  // A pin is only ever extended, so it is made anew. Another pin keeps the blob meanwhile.
  void expire_pin(const string& digest, const string& rest, Duration left) const {
    const string store = catalog_.store_of(definition_.subject(""));
    const string pin = layers::StoredName{definition_.into + rest, store}.marked();
    const string spare = layers::StoredName{definition_.into + ".mirror-ending", store}.marked();
    if (!if_found(catalog_.node.blob_pin(digest, spare, {.ttl = left + 1min}))) return;
    catalog_.wait(catalog_.node.blob_unpin(digest, pin));
    if (left > 0s) catalog_.wait(catalog_.node.blob_pin(digest, pin, {.ttl = left}));
    catalog_.wait(catalog_.node.blob_unpin(digest, spare));
  }

  const Catalog& catalog_;
  const Definition& definition_;
  SetHash hash_;
  std::vector<Key> keys_;
  std::map<string, string> pins_, ends_;  // when each pin, and each lease, expires
  std::map<string, uint64_t> leases_;     // the local lease for each of the origin's
};

}  // namespace

uint64_t start_expiries(const Catalog& catalog, const Definition& definition, Strings& warnings) {
  const Subject subject = definition.subject("");
  return subject.has_keys() || subject.has_pins() ? Expirer(catalog, definition).run(warnings) : 0;
}

}  // namespace mirror
