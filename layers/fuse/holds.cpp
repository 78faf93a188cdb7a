#include "layers/fuse/holds.hpp"

namespace layers::fuse {
namespace {

constexpr aspen::Duration kHoldTtl = 60s;
constexpr aspen::Duration kReaderTimeout = 2s;  // a full disk answers only at the timeout

bool reads_all_blobs(Store& store) {
  return std::ranges::any_of(store.wait(store.node.ticket_prefixes("blob-read")),
                             [](const aspen::AllowedPrefix& each) { return each.prefix.empty(); });
}

}  // namespace

Holds::Holds(Store& store, const Layout& layout, uint64_t mount)
    : store_(store),
      layout_(layout),
      mount_(mount),
      needs_pins_(!reads_all_blobs(store)),
      lease_(store, kHoldTtl) {}

uint64_t Holds::lease() {
  const std::lock_guard lock(mutex_);
  return lease_.id();
}

void Holds::drop_lease() {
  const std::lock_guard lock(mutex_);
  lease_.drop();
}

void Holds::add_orphan(InodeId id, uint64_t lease) {
  const std::lock_guard lock(mutex_);
  orphans_[id] = lease;
}

void Holds::add_reader(InodeId id) {
  if (!needs_pins_) return;
  std::unique_lock lock(mutex_);
  if (readers_.contains(id) || Clock::now() < refused_until_) return;
  try {
    const uint64_t lease = readers_[id] = lease_.id();
    lock.unlock();
    store_.node.kv_put(layout_.reader(id, mount_), "", {.timeout = kReaderTimeout, .lease = lease}).get();
  } catch (const aspen::Error& error) {
    if (!lock) lock.lock();
    if (error.applied != aspen::Applied::kMaybe) readers_.erase(id);
    refused_until_ = Clock::now() + 10s;
  }
}

bool Holds::release(InodeId id) {
  std::unique_lock lock(mutex_);
  const bool orphan = orphans_.erase(id) != 0, reader = readers_.erase(id) != 0;
  lock.unlock();
  if (reader) store_.apply(aspen::Batch().erase(layout_.reader(id, mount_)));
  return orphan || (reader && !store_.get(layout_.inode(id)));
}

void Holds::maintain() {
  const std::lock_guard lock(mutex_);
  if (orphans_.empty() && readers_.empty()) return;
  const uint64_t current = lease_.id();
  for (auto& [id, lease] : orphans_) {
    if (lease == current) continue;
    aspen::Batch batch;
    batch.check(layout_.inode(id), aspen::If::present());
    store_.apply(batch.put(layout_.orphan(id), "").put(layout_.hold(id), "", current));
    lease = current;
  }
  for (auto& [id, lease] : readers_) {
    if (lease != current) store_.apply(aspen::Batch().put(layout_.reader(id, mount_), "", current));
    lease = current;
  }
}

}  // namespace layers::fuse
