#include "core/module/lease.h"

#include "core/rt/backoff.h"
#include "core/rt/timeout.h"

namespace aspen::module {

rt::Task<Result<>> Lease::keep(rt::Cx& cx) {
  for (auto backoff = rt::Backoff::eager(50 * kMillisecond, 200 * kMillisecond);;) {
    const Result<> renewed = co_await renew(cx);
    if (renewed) backoff.reset();
    ASPEN_CO_CHECK(co_await cx.sleep_until(renewed ? due() : cx.after(backoff.next())));
  }
}

rt::Task<Result<>> Lease::renew(rt::Cx& cx) {
  const TimeNs requested = cx.now();
  if (id_ == 0) {
    const DurationNs ttl = options_.ttl;
    ASPEN_CO_TRY(id_,
                 co_await (options_.for_steps ? store_.grant_for_steps(cx, ttl) : store_.grant(cx, ttl)));
    granted_.notify_all();
  } else if (Result<DurationNs> renewed = co_await store_.renew(cx, id_); !renewed) {
    if (renewed.error().code == Code::NOT_FOUND) id_ = 0;
    co_return forward_error(std::move(renewed));
  }
  requested_ = requested;
  co_return Result<>();
}

rt::Task<Result<kv::LeaseId>> Lease::get(rt::Cx& cx) {
  while (id_ == 0) ASPEN_CO_CHECK(co_await granted_.wait(cx));
  co_return id_;
}

rt::Task<Result<>> Lease::revoke(rt::Cx& cx, DurationNs time_max) {
  if (id_ == 0) co_return Result<>();
  co_return co_await rt::timeout(cx, time_max, [this, id = id_](rt::Cx& task) {
    return options_.for_steps ? store_.revoke_for_steps(task, id) : store_.revoke(task, id);
  });
}

}  // namespace aspen::module
