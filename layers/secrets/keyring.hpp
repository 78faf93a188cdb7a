// A vault's keys, and the public row that carries them.
//
// Each epoch has a random root key, from which its row key, exchange key and signing key are derived. The row
// holds the current root sealed to each holder, and the older roots sealed with the current one. Every
// epoch's signing key signs the next, and the last signs the row. So whoever knows one epoch's fingerprint
// can check all later rows, and a writer of the store cannot add a holder or substitute a keyring.
//
// Thread safety: const methods may be shared.
#pragma once

#include "layers/secrets/crypto.hpp"

namespace secrets {

// What a key file holds.
struct HolderKey {
  // Skips comments and white space. Throws kInvalidArgument.
  static HolderKey parse(string_view text);
  string text() const;

  string fingerprint;  // of the vault, when the key was made
  string seed;
};

// The row of a vault, with its signatures checked.
class VaultRow {
 public:
  // Throws kNotFound or kCorrupt.
  VaultRow(const Place& place, const std::optional<aspen::Entry>& entry);

  uint64_t revision() const { return revision_; }
  uint32_t epoch() const { return static_cast<uint32_t>(fingerprints_.size()); }
  const string& fingerprint() const { return fingerprints_.back(); }
  // True if this row is of that epoch, or of a later one that follows from it.
  bool follows(const string& fingerprint) const { return std::ranges::count(fingerprints_, fingerprint) > 0; }
  string exchange_key() const { return stored_bytes(body_.at("exchange")); }
  aspen::Strings holders() const;

 private:
  friend class Keyring;

  Json body_;
  aspen::Strings fingerprints_;
  uint64_t revision_ = 0;
  uint64_t create_revision_ = 0;
};

// Names the node's cluster and store, so that a vault notices when a mirror has copied it elsewhere.
string home_of(const aspen::Node& node, const Deadline& deadline);

class Keyring {
 public:
  // A new one, without holders.
  explicit Keyring(const Place& place, const string& home = "");
  // Throws kPermissionDenied if the key does not open it.
  Keyring(const Place& place, const VaultRow& row, const HolderKey& key, const string& home = "");

  uint32_t epoch() const { return static_cast<uint32_t>(roots_.size()); }
  string fingerprint() const;
  uint64_t create_revision() const { return create_revision_; }
  // Requires: 1 <= epoch <= this->epoch().
  KeyPair exchange_keys(uint32_t epoch) const;
  // The material of an encryption key's first version, if it is created in that epoch with that number.
  string first_material(const string& name, uint64_t number, uint32_t epoch) const;
  // What a transit key's material becomes in that epoch, and the lowest number of that version.
  string successor_of(string_view material, uint32_t epoch) const;
  uint64_t version_floor(uint32_t epoch) const;
  // The lowest number for a version that is made at this revision. A restored vault cannot know which numbers
  // were used after its backup, so it takes them from the clock. 0 if the vault was never restored or copied.
  uint64_t version_floor_at(uint64_t revision) const;

  // The key is associated data, so a row cannot be moved to another name or version.
  string seal_row(string_view key, string_view plaintext) const;
  std::optional<string> open_row(string_view key, string_view sealed) const;

  HolderKey add_holder(const string& name);
  void remove_holder(const string& name);
  void rotate(uint64_t version_floor = 0);
  string row() const;

 private:
  string vault_;
  uint64_t create_revision_ = 0;
  bool copied_ = false;
  aspen::Strings roots_;
  Json epochs_ = Json::array();
  std::map<string, string> holders_;  // their public keys
};

}  // namespace secrets
