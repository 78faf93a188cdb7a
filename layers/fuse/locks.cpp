#include "layers/fuse/locks.hpp"

#include "layers/fuse/volumes.hpp"
#include "layers/support/basics.hpp"

namespace layers::fuse {
namespace {

constexpr size_t kLocksPerFileMax = 4096;
constexpr Clock::duration kClosingTime = 1s;
constexpr Clock::duration kPollMin = 2ms, kPollMax = 100ms;

bool any_held(const LockSet& locks) {
  return std::ranges::any_of(locks, &FileLock::held);
}

LockSet without(LockSet locks, const FileLock& waiter) {
  if (!waiter.held()) std::erase(locks, waiter);
  return locks;
}

}  // namespace

std::shared_ptr<Locks::File> Locks::file_of(InodeId id, bool add) {
  const std::lock_guard lock(mutex_);
  if (const auto found = files_.find(id); found != files_.end()) return found->second;
  if (!add) return nullptr;
  const auto file = files_[id] = std::make_shared<File>();
  file->id = id;
  return file;
}

void Locks::read_others(File& file) {
  LockSet others;
  file.revision = volume_.store.scan({.prefix = volume_.layout.locks(file.id)}, [&](const aspen::Entry& row) {
    if (Layout::last_number(row.key) != volume_.mount) decode_locks(row, others);
  });
  file.others = std::move(others);
  file.read_at = Clock::now();
  file.alive = {volume_.mount};
}

// False if that mount is alive.
bool Locks::break_locks(File& file, uint64_t mount) {
  if (file.alive.contains(mount)) return false;
  try {
    if (!erase_dead_locks(volume_.store, volume_.layout, volume_.layout.lock(file.id, mount))) {
      file.alive.insert(mount);
      return false;
    }
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kPermissionDenied) throw;
    file.denied = true;
  }
  std::erase_if(file.others, [&](const FileLock& each) { return each.mount == mount; });
  return true;
}

std::optional<FileLock> Locks::blocker(File& file, const FileLock& wanted, Clock::duration age_max) {
  if (const FileLock* local = find_blocker(file.own, wanted); local && local->held()) return *local;
  if (Clock::now() - file.read_at >= age_max) read_others(file);
  for (;;) {
    LockSet all = file.own;
    all.insert(all.end(), file.others.begin(), file.others.end());
    const FileLock* found = find_blocker(all, wanted);
    if (!found) return std::nullopt;
    if (!break_locks(file, found->mount)) return *found;
  }
}

void Locks::require_one_mount(File& file, FileLock wanted) {
  wanted.type = FileLock::kExclusive;
  while (const FileLock* other = find_blocker(file.others, wanted)) {
    if (!break_locks(file, other->mount))
      throw Errno(ENOLCK,
                  "another mount has this SQLite database open in WAL mode, which needs shared memory; use "
                  "`PRAGMA journal_mode=DELETE`");
  }
}

// False after a conflict.
bool Locks::store(File& file, const LockSet& locks, bool granting) {
  if (file.denied) return true;
  const Layout& layout = volume_.layout;
  Fence& fence = volume_.fence;
  uint64_t token = 0;
  try {
    token = fence.token();
    if (fence.lost(file.id)) return !granting;
    const std::string rows = layout.locks(file.id), key = layout.lock(file.id, volume_.mount);
    aspen::Batch batch;
    batch.check(fence.key, aspen::If::revision(token));
    if (granting) {
      batch.check(layout.volume(), aspen::If::value(layout.id()));
      batch.compare({.key = rows,
                     .end = prefix_end(rows),
                     .target = aspen::Comparison::Target::kUnchangedSince,
                     .number = file.revision});
    }
    file.read_at = {};
    const aspen::Outcome outcome =
        volume_.store.apply(locks.empty() ? batch.erase(key) : batch.put(key, encode_locks(locks)));
    if (outcome.failed_condition == 0) fence.retire(token);
    if (outcome.failed_condition == 1) throw Errno(ESTALE, "the volume was deleted");
    if (outcome.succeeded && any_held(locks)) fence.guard(file.id, token);
    return outcome.succeeded;
  } catch (const aspen::Error& error) {
    if (error.code == aspen::Code::kCompacted) return false;
    if (error.applied == aspen::Applied::kMaybe && !is_out_of_space(error)) {
      fence.retire(token);
      file.unstored = true;
    }
    const bool only_reading =
        granting && file.own.empty() && !file.unstored && locks[0].type == FileLock::kShared;
    file.denied = error.code == aspen::Code::kPermissionDenied || (only_reading && is_out_of_space(error));
    if (!file.denied) throw;
    return true;
  }
}

// Requires: `locks` holds nothing new.
void Locks::replace(File& file, LockSet locks) {
  if (locks == file.own && !file.unstored) return;
  file.own = std::move(locks);
  file.unstored = true;
  file.changed.notify_all();
  if (!any_held(file.own)) volume_.fence.release(file.id);
  try {
    volume_.store.retry([&] { return store(file, file.own, false); });
    file.unstored = false;
  } catch (...) {
    report_failure([&] { return "cannot store the locks of inode " + std::to_string(file.id) + " yet"; });
  }
}

bool Locks::grant(File& file, const FileLock& wanted) {
  LockSet next = with_lock(without(file.own, wanted), wanted);
  if (next.size() > kLocksPerFileMax) throw Errno(ENOLCK, "a mount has at most 4,096 locks on one file");
  if (!store(file, next, true)) return false;
  if (file.denied && wanted.type == FileLock::kExclusive)
    throw Errno(ENOLCK, "an exclusive lock needs free space and a ticket with kv-write:" +
                            volume_.layout.locks_home());
  if (file.denied) volume_.fence.observe(file.id, file.revision);
  file.own = std::move(next);
  file.changed.notify_all();
  return true;
}

// The request is stored before the search, so the last one to join a cycle sees all of it.
void Locks::enqueue(File& file, const FileLock& wanted) {
  LockSet next = file.own;
  next.push_back(wanted);
  replace(file, std::move(next));
  if (wanted.bsd) return;
  LockSet all;
  volume_.store.scan({.prefix = volume_.layout.locks()},
                     [&](const aspen::Entry& row) { decode_locks(row, all); });
  if (would_deadlock(all, wanted)) throw Errno(EDEADLK);
}

std::optional<FileLock> Locks::test(const FileLock& wanted) {
  const std::shared_ptr<File> file = file_of(wanted.file, true);
  std::unique_lock lock(file->mutex);
  for (const Clock::time_point began = Clock::now();; file->changed.wait_for(lock, 10ms)) {
    const std::optional<FileLock> found = blocker(*file, wanted, {});
    if (!found || !found->closing || Clock::now() - began >= kClosingTime) return found;
  }
}

void Locks::acquire(FileLock wanted, const Interrupted& interrupted, bool shared_memory) {
  const std::shared_ptr<File> file = file_of(wanted.file, true);
  std::unique_lock lock(file->mutex);
  if (file->own.empty()) file->denied = false;
  if (interrupted) wanted.waiting_since_ns = now_ns();
  const Clock::time_point began = Clock::now();
  bool queued = false;
  try {
    for (Clock::duration pause{};; file->changed.wait_for(lock, pause)) {
      std::optional<FileLock> found;
      volume_.store.retry([&] {
        volume_.fence.require_held(file->id);
        found = blocker(*file, wanted, pause);
        if (!found && shared_memory) require_one_mount(*file, wanted);
        return found || grant(*file, wanted);
      });
      if (!found) break;
      // As on a local disk, a flock that cannot be upgraded at once is given up.
      if (wanted.bsd && !queued) replace(*file, with_lock(file->own, wanted.unlocking()));
      const Clock::duration waited = Clock::now() - began;
      if (!interrupted && !(found->closing && waited < kClosingTime)) throw Errno(EAGAIN);
      if (interrupted && interrupted()) throw Errno(EINTR);
      if (interrupted && !std::exchange(queued, true)) {
        if (++waiters_ > kLockWaitersMax)
          throw Errno(ENOLCK, "at most 256 requests of a mount wait for locks");
        enqueue(*file, wanted);
      }
      pause = std::clamp(waited / 16, kPollMin, kPollMax);
    }
  } catch (...) {
    if (queued) --waiters_, replace(*file, without(file->own, wanted));
    throw;
  }
  if (queued) --waiters_;
}

FileLock::Type Locks::strongest(InodeId id, const Filter& matches) {
  FileLock::Type type = FileLock::kUnlock;
  const std::shared_ptr<File> file = file_of(id, false);
  if (!file) return type;
  const std::lock_guard lock(file->mutex);
  for (const FileLock& each : file->own) {
    if (each.held() && matches(each)) type = std::max(type, each.type);
  }
  return type;
}

void Locks::edit(InodeId id, const std::function<void(File&, LockSet&)>& change) {
  const std::shared_ptr<File> file = file_of(id, false);
  if (!file) return;
  const std::lock_guard lock(file->mutex);
  LockSet next = file->own;
  change(*file, next);
  replace(*file, std::move(next));
}

void Locks::unlock(const FileLock& range) {
  edit(range.file, [&](const File& file, LockSet& locks) {
    locks = with_lock(locks, range);
    if (locks.size() > std::max(kLocksPerFileMax, file.own.size()))
      throw Errno(ENOLCK, "a mount has at most 4,096 locks on one file");
  });
}

void Locks::drop(InodeId id, const Filter& matches) {
  edit(id, [&](File&, LockSet& locks) {
    std::erase_if(locks, [&](const FileLock& each) { return each.held() && matches(each); });
  });
}

void Locks::mark_closing(InodeId id, uint64_t handle) {
  edit(id, [&](File& file, LockSet& locks) {
    for (FileLock& each : locks) {
      if (each.held() && each.handle == handle) each.closing = true, file.closed_at = Clock::now();
    }
  });
}

// A mirror that replaces the volume deletes this mount's row, and can bring back locks that it has given up.
void Locks::rewrite_after_renewal() {
  const uint64_t renewals = volume_.fence.renewals();
  if (renewals <= checked_renewals_) return;
  LockSet stored;
  volume_.store.scan({.prefix = volume_.layout.locks()}, [&](const aspen::Entry& row) {
    if (Layout::last_number(row.key) == volume_.mount) decode_locks(row, stored);
  });
  for (const FileLock& each : stored) {
    const std::shared_ptr<File> file = file_of(each.file, true);
    const std::lock_guard lock(file->mutex);
    file->unstored = true;
  }
  checked_renewals_ = renewals;
}

void Locks::maintain() {
  rewrite_after_renewal();
  std::vector<InodeId> ids;
  {
    const std::lock_guard lock(mutex_);
    std::erase_if(files_, [](const auto& each) {
      if (each.second.use_count() != 1) return false;
      const std::lock_guard unused(each.second->mutex);
      return each.second->own.empty() && !each.second->unstored;
    });
    for (const auto& each : files_) ids.push_back(each.first);
  }
  for (const InodeId id : ids) {
    edit(id, [](const File& file, LockSet& locks) {
      if (Clock::now() - file.closed_at < kClosingTime) return;
      for (FileLock& each : locks) each.closing = false;
    });
  }
  volume_.fence.token_if_locked();
}

}  // namespace layers::fuse
