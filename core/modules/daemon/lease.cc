#include "core/modules/daemon/lease.h"

#include "core/modules/daemon/tasks.h"

namespace aspen::daemon {

rt::Task<Result<>> Lease::keep(rt::Cx& cx) {
  for (;;) {
    const Result<> fresh = co_await refresh(cx);
    ASPEN_CO_CHECK(co_await cx.sleep(fresh ? kLeaseTtl / 4 : kRetryDelayMax));
  }
}

rt::Task<Result<>> Lease::refresh(rt::Cx& cx) {
  const TimeNs began = cx.now() - (kLeaseTtl / 8);  // allows for clock drift
  if (id_ != 0) {
    auto renewed = co_await store_.renew(cx, id_);
    if (renewed) {
      valid_until_ = began + *renewed;
      co_return Result<>();
    }
    if (renewed.error().code != Code::NOT_FOUND) co_return forward_error(std::move(renewed));
    id_ = 0;
  }
  ASPEN_CO_TRY(id_, co_await store_.grant(cx, kLeaseTtl));
  valid_until_ = began + kLeaseTtl;
  granted_.notify_all();
  co_return Result<>();
}

rt::Task<Result<kv::LeaseId>> Lease::get(rt::Cx& cx) {
  while (id_ == 0) ASPEN_CO_CHECK(co_await granted_.wait(cx));
  co_return id_;
}

rt::Task<Result<>> Lease::revoke(rt::Cx& cx) {
  if (id_ == 0) co_return Result<>();
  co_return co_await within(cx, kLeaseTtl / 4, [this](rt::Cx& task) { return store_.revoke(task, id_); });
}

}  // namespace aspen::daemon
