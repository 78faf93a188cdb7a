#include "layers/secrets/opened_vault.hpp"

#include "layers/support/basics.hpp"

namespace secrets {

OpenedVault::OpenedVault(aspen::Node node, Place place, HolderKey key, const Deadline& deadline)
    : node_(std::move(node)),
      place_(std::move(place)),
      home_(home_of(node_, deadline)),
      key_(std::move(key)) {
  snapshot(deadline);
  watcher_ = std::jthread([this](const std::stop_token& stop) { watch_rows(stop); });
}

void OpenedVault::watch_rows(const std::stop_token& stop) {
  const string rows = place_.rows();
  do {
    try {
      const aspen::Watch watch = node_.watch_open({.prefix = rows}).get(stop);
      rows_changed_at_ = watch.opened_at();
      while (!stop.stop_requested()) {
        for (const aspen::WatchEvent& event : watch.next().get(stop).events) {
          const string_view row = string_view(event.entry.key).substr(rows.size());
          if (!row.starts_with("issued/") && !row.starts_with("revoked/")) rows_changed_at_ = event.revision;
        }
      }
    } catch (const aspen::Error&) {
      rows_changed_at_ = UINT64_MAX;  // nothing stays in the cache until the watch is back
    }
  } while (!aspen::Cancellable(stop).wait_cancelled(1s));
}

Snapshot OpenedVault::snapshot(const Deadline& deadline) {
  const string vault_key = place_.vault_key(), changed_key = place_.changed_key();
  const aspen::Page page =
      node_
          .kv_range(
              {.timeout = deadline.left(), .start = vault_key, .end = changed_key + '\0', .keys_only = true})
          .get();
  uint64_t of_vault = 0, of_change = 0;
  for (const aspen::Entry& entry : page.entries) {
    if (entry.key == vault_key) of_vault = entry.mod_revision;
    if (entry.key == changed_key) of_change = entry.mod_revision;
  }
  const std::lock_guard lock(mutex_);
  if (lost_) throw *lost_;
  const bool stale = cached_at_ < rows_changed_at_;
  if (latest_.cache && (page.revision < latest_.revision || (page.revision == latest_.revision && !stale)))
    return latest_;
  const bool same_keyring = latest_.cache && latest_.cache->vault_revision == of_vault;
  if (stale || !same_keyring || of_change == 0 || of_change != latest_.cache->changed_revision) {
    latest_.cache = std::make_shared<Cache>(
        same_keyring ? latest_.cache->keyring : open_keyring(page.revision, deadline), of_vault, of_change);
    cached_at_ = page.revision;
  }
  latest_.revision = page.revision;
  return latest_;
}

std::shared_ptr<const Keyring> OpenedVault::open_keyring(uint64_t revision, const Deadline& deadline) {
  const auto entry =
      node_.kv_get(place_.vault_key(), {.timeout = deadline.left(), .revision = revision}).get();
  try {
    const VaultRow row(place_, entry);
    if (latest_.cache && !row.follows(key_.fingerprint))
      fail(Code::kWrongPeer, place_.title() + " was replaced by another, or by an older copy of itself");
    auto keyring = std::make_shared<const Keyring>(place_, row, key_, home_);
    key_.fingerprint = row.fingerprint();
    return keyring;
  } catch (const aspen::Error& error) {
    lost_ = error;
    throw;
  }
}

std::shared_ptr<const Keyring> OpenedVault::keyring() {
  const std::lock_guard lock(mutex_);
  return latest_.cache->keyring;
}

std::optional<aspen::Error> OpenedVault::lost() {
  const std::lock_guard lock(mutex_);
  return lost_;
}

void OpenedVault::enable_cache(const Snapshot& snapshot) {
  aspen::Batch batch;
  batch.check(place_.vault_key(), aspen::If::revision(snapshot.cache->vault_revision));
  batch.check(place_.changed_key(), aspen::If::absent()).put(place_.changed_key(), layers::random_hex(16));
  static_cast<void>(node_.kv_apply(batch, {.timeout = 1s}).result());
}

}  // namespace secrets
