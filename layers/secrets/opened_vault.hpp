// A vault that a holder's key has opened. It follows the keyring's rotations, and refuses any other keyring.
//
// Thread safety: full.
#pragma once

#include <thread>

#include "layers/secrets/view.hpp"

namespace secrets {

class OpenedVault {
 public:
  // Throws if the vault is missing, or the key does not open it.
  OpenedVault(aspen::Node node, Place place, HolderKey key, const Deadline& deadline);

  // Includes every change that completed before the call.
  Snapshot snapshot(const Deadline& deadline);
  // As of the last snapshot, without the network.
  std::shared_ptr<const Keyring> keyring();
  // Why the key no longer opens the vault, once a snapshot has found that.
  std::optional<aspen::Error> lost();
  // Writes the `changed` key if it is absent, so that rows are cached again.
  void enable_cache(const Snapshot& snapshot);

 private:
  std::shared_ptr<const Keyring> open_keyring(uint64_t revision, const Deadline& deadline);
  // Notices rows that change without the `changed` key: by hand, or in one of a mirror's transactions.
  void watch_rows(const std::stop_token& stop);

  const aspen::Node node_;
  const Place place_;
  const string home_;
  std::mutex mutex_;
  HolderKey key_;  // its fingerprint moves on to the latest epoch
  Snapshot latest_;
  std::optional<aspen::Error> lost_;
  uint64_t cached_at_ = 0;  // the revision at which the cache was empty
  std::atomic<uint64_t> rows_changed_at_ = 0;
  std::jthread watcher_;
};

}  // namespace secrets
