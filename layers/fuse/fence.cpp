#include "layers/fuse/fence.hpp"

namespace layers::fuse {
namespace {

constexpr aspen::Duration kLockTtl = 10s;

// Not EIO, which SQLite takes to mean that its database is damaged.
Errno lost_lock(InodeId id) {
  return Errno(ESTALE, "this mount was unreachable and has lost its lock on inode " + std::to_string(id) +
                           "; the program that took the lock must unlock or close that file");
}

}  // namespace

Fence::Fence(Store& store, const Layout& layout, uint64_t mount)
    : key(layout.mount(mount)), store_(store), layout_(layout), mount_(mount), lease_(store, kLockTtl) {}

void Fence::renew() {
  token_ = 0;
  uint64_t revision = 0;
  store_.retry([&] {
    try {
      revision = store_.apply(aspen::Batch().put(key, "", lease_.id())).revision;
    } catch (const aspen::Error& error) {
      if (error.code != aspen::Code::kNotFound) throw;
      lease_.drop();
    }
    return revision != 0;
  });
  for (const InodeId id : guarded_) {
    if (!store_.get(layout_.lock(id, mount_)) && lost_.insert(id).second) ++losses_;
  }
  token_ = revision;
  ++renewals_;
}

uint64_t Fence::token() {
  const std::lock_guard lock(mutex_);
  if (token_ == 0 || lease_.lapsed()) renew();
  return token_;
}

uint64_t Fence::token_if_locked() {
  const std::lock_guard lock(mutex_);
  const uint64_t current = guarded_.empty() ? 0 : token();
  require_none_lost();
  return current;
}

void Fence::retire(uint64_t token) {
  const std::lock_guard lock(mutex_);
  if (token == token_) token_ = 0;
}

void Fence::guard(InodeId id, uint64_t token) {
  const std::lock_guard lock(mutex_);
  // A renewal since that batch has not checked this file.
  if (guarded_.insert(id).second && token != token_) token_ = 0;
}

void Fence::observe(InodeId id, uint64_t revision) {
  const std::lock_guard lock(mutex_);
  observed_.emplace(id, revision);
}

void Fence::release(InodeId id) {
  const std::lock_guard lock(mutex_);
  guarded_.erase(id);
  lost_.erase(id);
  observed_.erase(id);
}

bool Fence::lost(InodeId id) {
  const std::lock_guard lock(mutex_);
  if (guarded_.contains(id)) token();
  return lost_.contains(id);
}

void Fence::require_held(InodeId id, uint64_t content_revision) {
  const std::lock_guard lock(mutex_);
  if (lost(id)) throw lost_lock(id);
  if (const auto found = observed_.find(id); found != observed_.end() && content_revision > found->second)
    throw Errno(
        ESTALE,
        "it has changed under a shared lock; to make writers wait, a lock needs free space and kv-write:" +
            layout_.locks_home());
}

void Fence::require_none_lost() {
  const std::lock_guard lock(mutex_);
  if (!lost_.empty()) throw lost_lock(*lost_.begin());
}

}  // namespace layers::fuse
