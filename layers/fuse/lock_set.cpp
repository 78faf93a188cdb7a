#include "layers/fuse/lock_set.hpp"

#include <algorithm>
#include <set>

namespace layers::fuse {
namespace {

bool conflict(const FileLock& a, const FileLock& b) {
  return a.bsd == b.bsd && !a.same_owner(b) && a.overlaps(b) &&
         (a.type == FileLock::kExclusive || b.type == FileLock::kExclusive);
}

const FileLock* find_holder(const LockSet& locks, const FileLock& wanted) {
  const auto found = std::ranges::find_if(
      locks, [&](const FileLock& each) { return each.held() && conflict(each, wanted); });
  return found == locks.end() ? nullptr : &*found;
}

}  // namespace

LockSet with_lock(const LockSet& locks, FileLock change) {
  LockSet result;
  for (const FileLock& each : locks) {
    if (!each.held() || !each.same_owner(change) || each.end < change.start || change.end < each.start) {
      result.push_back(each);
    } else if (each.type == change.type && each.handle == change.handle) {
      change.start = std::min(change.start, each.start);
      change.end = std::max(change.end, each.end);
    } else {
      if (each.start < change.start) result.emplace_back(each).end = change.start;
      if (each.end > change.end) result.emplace_back(each).start = change.end;
    }
  }
  change.waiting_since_ns = 0;
  if (change.type != FileLock::kUnlock) result.push_back(change);
  return result;
}

const FileLock* find_blocker(const LockSet& locks, const FileLock& wanted) {
  if (const FileLock* holder = find_holder(locks, wanted)) return holder;
  for (const FileLock& each : locks) {
    if (each.waiting_since_ns < wanted.waiting_since_ns && conflict(each, wanted) &&
        !find_holder(locks, each))
      return &each;
  }
  return nullptr;
}

bool would_deadlock(const LockSet& locks, const FileLock& wanted) {
  std::set<std::pair<uint64_t, uint64_t>> visited;
  for (LockSet waiters{wanted}; !waiters.empty();) {
    const FileLock waiter = waiters.back();
    waiters.pop_back();
    for (const FileLock& holder : locks) {
      if (!holder.held() || !conflict(holder, waiter)) continue;
      if (holder.same_owner(wanted)) return true;
      if (!visited.emplace(holder.mount, holder.owner).second) continue;
      std::ranges::copy_if(locks, std::back_inserter(waiters),
                           [&](const FileLock& each) { return !each.held() && each.same_owner(holder); });
    }
  }
  return false;
}

}  // namespace layers::fuse
