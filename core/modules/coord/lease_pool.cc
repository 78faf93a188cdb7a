#include "core/modules/coord/lease_pool.h"

#include "core/kv/limits.h"
#include "core/modules/coord/limits.h"
#include "core/rt/idle_time.h"

namespace aspen::coord {
namespace {

constexpr DurationNs kRenewalPeriodMax = 5 * kSecond;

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
      const module::LeaseOptions options{ttl, rt::renewal_period(std::min(ttl / 3, kRenewalPeriodMax)),
                                         /*for_steps=*/true};
      const auto made = leases_[ttl] = std::make_shared<SharedLease>(*context_.store, options);
      context_.background.spawn("claim lease", [this, made](rt::Cx& task) { return keep(task, made); });
    }
    std::shared_ptr<SharedLease> lease = leases_.at(ttl);
    lease->requested = true;
    if (const Result<> waited = co_await lease->settled.wait(cx); !waited) {
      co_return std::unexpected(
          Error(waited.error().code, Applied::NO,
                waited.error().message + ", waiting for a lease; " + context_.store->why_silent()));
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
  if (renewed && !closed_) std::ignore = co_await lease->renewer.revoke(cx, kNever);
  co_return Result<>();
}

rt::Task<Result<>> LeasePool::renew(rt::Cx& cx, SharedLease& lease) {
  rt::Timer expiry(context_.executor, [&] { lose(lease); });
  const auto is_cut_off = [&] {
    return expiry.armed() && cx.env().now() - lease.renewer.due() > rt::IdleTime::kRenewalPeriod;
  };
  const rt::IdleWait idle = rt::idle_wait(
      context_.executor, "claim",
      [&](DurationNs) { return is_cut_off() ? lease.valid_until - cx.env().now() : kNever; },
      [&](DurationNs time) {
        if (is_cut_off()) expiry.arm(lease.valid_until -= time);
      });
  do {
    ASPEN_CO_CHECK(co_await lease.renewer.renew(cx));
    if (is_lost(lease)) break;
    // After a slow grant, the lease is renewed before anybody relies on it.
    if (lease.settled.is_set() || cx.after(lease.ttl / 3) < lease.renewer.end()) {
      lease.valid_until = lease.renewer.end();
      expiry.arm(lease.valid_until);
      lease.settled.set();
    }
    ASPEN_CO_CHECK(co_await cx.sleep_until(lease.renewer.due()));
  } while (!is_lost(lease) && (std::exchange(lease.requested, false) || !lease.users.empty()));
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
  rt::Region revocations(cx);
  for (const auto& [ttl, lease] : std::exchange(leases_, {})) {
    lose(*lease);
    revocations.spawn("revoke", [lease](rt::Cx& task) { return lease->renewer.revoke(task); });
  }
  co_await revocations.close();
  co_return Result<>();
}

}  // namespace aspen::coord
