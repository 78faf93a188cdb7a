// How an origin vouches for its data.
//
// A seal is a signed JSON statement about a whole state, not about a change. So a cluster in between keeps
// only the latest one, and a mirror can verify whatever mixture of changes and comparisons led it there.
#pragma once

#include <array>

#include "layers/mirror/common.hpp"

namespace mirror {

using Digest = std::array<unsigned char, 32>;

Digest digest_of(std::initializer_list<string_view> pieces);
inline string_view bytes_of(const Digest& digest) {
  return {reinterpret_cast<const char*>(digest.data()), digest.size()};
}
inline string hex_of(const Digest& digest) {
  return layers::to_hex(bytes_of(digest));
}
// Throws kProtocol unless it is 64 hex digits.
Digest digest_from_hex(string_view hex);
bool is_hex_digest(string_view hex);

Digest hash_entry(string_view key, string_view value);
// A log's hash after one more record.
Digest hash_record(const Digest& before, uint64_t offset, string_view record);

// The hash of a set, to which entries are added and from which they are removed in any order: LtHash16 of
// Lewi, Kim, Maykov and Weis, "Securing Update Propagation with Homomorphic Hashing" (2019).
class SetHash {
 public:
  SetHash() = default;
  // Throws kProtocol unless `state` has the size of state().
  explicit SetHash(string_view state);

  void add(const Digest& entry) { mix(entry, 1); }
  void remove(const Digest& entry) { mix(entry, 0xffff); }
  string_view state() const { return {reinterpret_cast<const char*>(sums_.data()), sizeof sums_}; }
  string hex() const { return hex_of(digest_of({state()})); }

 private:
  void mix(const Digest& entry, uint16_t factor);

  std::array<uint16_t, 1024> sums_{};
};

// A cluster's Ed25519 key. Its id is the public half, in hex.
class Identity {
 public:
  Identity(string_view seed, string network);

  // {"text": the statement with `origin` and `network`, "signature": hex}
  Json seal(Json statement) const;
  const string& id() const { return id_; }
  const string& network() const { return network_; }

 private:
  std::array<unsigned char, 64> secret_{};
  string id_, network_;
};

// The statement. Throws Halt unless the cluster that it names as `origin` has signed it.
Json open_seal(const Json& seal);

}  // namespace mirror
