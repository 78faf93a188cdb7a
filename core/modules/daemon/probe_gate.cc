#include "core/modules/daemon/probe_gate.h"

namespace aspen::daemon {

ProbeGate::Turn ProbeGate::count(size_t& counter) {
  ++counter;
  changed_.notify_all();
  return {&counter, [this](size_t* counted) {
            --*counted;
            changed_.notify_all();
          }};
}

rt::Task<Result<ProbeGate::Turn>> ProbeGate::take(rt::Cx& cx, bool alone) {
  const Turn wanting = count(alone ? want_alone_ : want_share_);
  const TimeNs give_up = alone ? cx.after(kProbeTimeMax) : 0;
  while (alone_ > 0 || (sharing_ + want_share_ > 0 && cx.now() < give_up))
    ASPEN_CO_CHECK(co_await wait_until(cx, changed_, alone_ > 0 ? kNever : give_up));
  co_return count(alone ? alone_ : sharing_);
}

rt::Task<Result<>> ProbeGate::wait_until_wanted(rt::Cx& cx) {
  for (const TimeNs began = cx.now();;) {
    TimeNs at = want_alone_ > 0 ? began + kProbeTimeMax : kNever;
    if (want_share_ > 0) at = began + kProbeGraceTime;
    if (cx.now() >= at) co_return Result<>();
    ASPEN_CO_CHECK(co_await wait_until(cx, changed_, at));
  }
}

}  // namespace aspen::daemon
