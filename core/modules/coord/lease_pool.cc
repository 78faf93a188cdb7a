#include "core/modules/coord/lease_pool.h"

#include "core/modules/coord/limits.h"

namespace aspen::coord {
namespace {

constexpr DurationNs kRenewalPeriodMax = 5 * kSecond;
constexpr DurationNs kRevokeOnCloseWait = kSecond;

}  // namespace

rt::Task<Result<std::shared_ptr<SharedLease>>> LeasePool::get(rt::Cx& cx, DurationNs ttl) {
  if (ttl < limits::kLeaseTtlMin || ttl > limits::kLeaseTtlMax) {
    co_return fail(Code::INVALID_ARGUMENT, "a ttl of {} s is out of range; use {} to {} s", in_seconds(ttl),
                   in_seconds(limits::kLeaseTtlMin), in_seconds(limits::kLeaseTtlMax));
  }
  while (!closed_) {
    if (!leases_.contains(ttl)) {
      if (leases_.size() >= kDistinctTtlsMax) {
        co_return fail(Code::OVERLOADED, "this node uses {} different ttls, which is the limit; reuse one",
                       kDistinctTtlsMax);
      }
      const auto made = leases_[ttl] = std::make_shared<SharedLease>();
      made->ttl = ttl;
      context_.background.spawn("claim lease", [this, made](rt::Cx& task) { return keep(task, made); });
    }
    std::shared_ptr<SharedLease> lease = leases_.at(ttl);
    lease->requested = true;
    if (const Result<> waited = co_await lease->settled.wait(cx); !waited) {
      co_return std::unexpected(
          Error(waited.error().code, Applied::NO,
                waited.error().message + ", waiting for a lease; the cluster may have no quorum"));
    }
    if (lease->failure)
      co_return std::unexpected(Error(lease->failure->code, Applied::NO, lease->failure->message));
    if (!is_lost(*lease)) co_return lease;
  }
  co_return fail(Code::SHUTDOWN, "the node is closing");
}

rt::Task<Result<>> LeasePool::keep(rt::Cx& cx, std::shared_ptr<SharedLease> lease) {
  const Result<> renewed = co_await renew(cx, *lease);
  const bool worth_another =
      renewed || renewed.error().code == Code::NOT_FOUND || renewed.error().code == Code::SESSION_EXPIRED;
  if (!worth_another) lease->failure = renewed.error();
  lose(*lease);
  if (renewed && !closed_) std::ignore = co_await context_.store->revoke_for_steps(cx, lease->id);
  co_return Result<>();
}

rt::Task<Result<>> LeasePool::renew(rt::Cx& cx, SharedLease& lease) {
  const DurationNs period = std::min(lease.ttl / 3, kRenewalPeriodMax);
  rt::Timer expiry(context_.executor, [&] { lose(lease); });
  TimeNs asked = cx.now();
  ASPEN_CO_TRY(lease.id, co_await context_.store->grant_for_steps(cx, lease.ttl));
  while (!is_lost(lease)) {
    // After a slow grant, the lease is renewed before anybody relies on it.
    if (lease.settled.is_set() || cx.now() < asked + (lease.ttl / 2)) {
      lease.valid_until = asked + lease.ttl;
      expiry.arm(lease.valid_until);
      lease.settled.set();
    }
    ASPEN_CO_CHECK(co_await cx.sleep_until(asked + period));
    if (is_lost(lease) || (!std::exchange(lease.requested, false) && lease.users.empty())) break;
    asked = cx.now();
    ASPEN_CO_CHECK(co_await context_.store->renew(cx, lease.id));
  }
  co_return Result<>();
}

bool LeasePool::is_lost(SharedLease& lease) {
  if (!lease.ended && context_.executor.env().now() >= lease.valid_until) lose(lease);
  return lease.ended;
}

void LeasePool::lose(SharedLease& lease) {
  if (std::exchange(lease.ended, true)) return;
  if (!lease.users.empty()) ++lost_;
  lease.settled.set();
  for (const auto& [number, changed] : lease.users) notify_all(*changed);
  leases_.erase(lease.ttl);
}

size_t LeasePool::users() const {
  size_t count = 0;
  for (const auto& [ttl, lease] : leases_) count += lease->users.size();
  return count;
}

rt::Task<Result<>> LeasePool::close(rt::Cx& cx) {
  closed_ = true;
  rt::Region revocations(cx, {.deadline = cx.after(kRevokeOnCloseWait)});
  for (const auto& [ttl, lease] : std::exchange(leases_, {})) {
    lose(*lease);
    if (lease->id == 0) continue;
    revocations.spawn("revoke", [this, id = lease->id](rt::Cx& task) {
      return context_.store->revoke_for_steps(task, id);
    });
  }
  co_await revocations.close();
  co_return Result<>();
}

}  // namespace aspen::coord
