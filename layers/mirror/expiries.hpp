// When a set's keys and pins expire. A copy's own keys and pins are permanent, because the origin may renew
// them. The mirror keeps this table beside them, under expiries/, and applies it when it ends.
//
//   'x' 'b' DIGEST NAME    when the pin expires
//   'x' 'k' HASH           the key's lease, a space and its NAME, which may be too long for a row's name
//   'x' 'l' LEASE          when the lease expires; 0 if the origin's runner may not see it
//
// Times are Unix milliseconds. A mirror that asks for `expiries` gets these entries with the `changes`: the
// whole table in a stream's first message. They are outside a seal's `hash`; its `expiries` covers them.
#pragma once

#include "layers/mirror/set.hpp"

namespace mirror {

inline constexpr char kExpiryTag = 'x', kLeaseTag = 'l';
inline constexpr size_t kExpiriesBytesMax = 48 * kMiB;

inline Area expiry_area(const Catalog& catalog, const Definition& definition) {
  return {kExpiryTag, catalog.state_key(definition.name, "expiries/")};
}

// The origin's table. Beyond kExpiriesBytesMax it gives up, and the mirror continues without one.
class ExpiryTable {
 public:
  using Updates = std::map<string, std::optional<string>>;

  ExpiryTable(const Catalog& catalog, bool wanted);

  // Leases are 0 for none.
  void move_key(string_view name, uint64_t from_lease, uint64_t to_lease);
  void set_pin(const string& entry_key, int64_t expires_ms);
  // Renewals cause no events. Looking for them takes at most a twentieth of the time.
  void find_renewals();

  bool active() const { return active_; }
  bool changed() const { return !updates_.empty(); }
  Updates take_updates();
  string hash() const { return hash_.hex(); }

 private:
  struct Lease {
    size_t keys = 0;
    int64_t expires_ms = -1;
  };

  void read_leases();
  void set(const string& row, std::optional<string> value);

  const Catalog& catalog_;
  bool active_;
  const bool sees_all_leases_;
  std::map<string, string> rows_;
  size_t bytes_ = 0;
  SetHash hash_;
  Updates updates_;
  std::map<uint64_t, Lease> leases_;
  std::set<uint64_t> unread_;
  Clock::time_point renewals_due_;
};

}  // namespace mirror
