// A vault's rows, decrypted, at one revision, and the changes that one request makes to them.
//
// Every change also writes the vault's `changed` key. So one linearizable read of that key's revision tells a
// keeper, for a whole batch of requests, whether its cache is current. A change that only deletes rows
// deletes that key instead, because a full disk refuses puts. While the key is absent nothing is kept in the
// cache. Its value is random, because a mirror that compares keys copies only those that differ.
#pragma once

#include <unordered_map>

#include "layers/secrets/keyring.hpp"

namespace secrets {

// Null if there is no such row.
using Row = std::shared_ptr<const Json>;

// The rows that were read while neither the keyring nor the `changed` key changed.
//
// Thread safety: full.
class Cache {
 public:
  struct Item {
    Row row;
    uint64_t revision = 0;
  };

  Cache(std::shared_ptr<const Keyring> keys, uint64_t of_vault, uint64_t of_change)
      : keyring(std::move(keys)), vault_revision(of_vault), changed_revision(of_change) {}

  std::optional<Item> find(const string& key);
  void add(const string& key, const Item& item, size_t bytes);

  const std::shared_ptr<const Keyring> keyring;
  const uint64_t vault_revision;
  const uint64_t changed_revision;

 private:
  std::mutex mutex_;
  std::unordered_map<string, Item> items_;
  size_t bytes_ = 0;
};

struct Snapshot {
  std::shared_ptr<Cache> cache;
  uint64_t revision = 0;
};

// Thrown by a View that may not wait, when it would need the store.
struct MustWait {};

// Keys are relative to Place::rows(). Reads do not see the view's own changes.
//
// Thread safety: none.
class View {
 public:
  // Without a deadline it may not wait.
  View(const aspen::Node& node, const Place& place, Snapshot snapshot, const Deadline* deadline)
      : node_(node), place_(place), snapshot_(std::move(snapshot)), deadline_(deadline) {}

  const Keyring& keyring() const { return *snapshot_.cache->keyring; }
  // See read_version_floor().
  uint64_t version_floor() const;
  // The same, for a request that makes a version. Its commit then stamps the vault.
  uint64_t floor_of_new_version();

  Row get(const string& key);
  // Up to `limit` keys, without values. 0 is no limit.
  aspen::Strings keys(const string& start, const string& end, size_t limit);
  void scan(const string& start, const string& end,
            const std::function<void(const string&, const Json&)>& visit);

  void put(const string& key, const Json& row);
  void erase(const string& key);
  void erase_range(const string& start, const string& end);
  // For rows that get() never reads, so that caches stay valid. OpenedVault::watch_rows() names them.
  void put_uncached(const string& key, const Json& row);
  void erase_uncached(const string& key);
  // Deletes, in as many steps as it takes, rows that the commit has made unreachable.
  void sweep_afterwards(const string& prefix) { sweeps_.push_back(prefix); }
  // Writes a row after the commit, so that a full disk refuses only this row.
  void try_put_afterwards(const string& key, const Json& row) {
    afterwards_ = {key, keyring().seal_row(key, row.dump())};
  }

  bool has_changes() const { return !changes_.empty(); }
  // False if the keyring, or a row that get() returned, has changed.
  bool commit();

 private:
  struct Change {
    string key;
    string value{};  // sealed; empty for a deletion
    string end{};    // of a range
  };

  aspen::Duration timeout() const;
  Json opened(const string& key, const string& value) const;

  const aspen::Node& node_;
  const Place& place_;
  const Snapshot snapshot_;
  const Deadline* deadline_;
  std::vector<std::pair<string, uint64_t>> read_;
  std::vector<Change> changes_;
  bool invalidates_ = false;
  bool stamps_ = false;
  aspen::Strings sweeps_;
  Change afterwards_;
};

}  // namespace secrets
