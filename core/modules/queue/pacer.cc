#include "core/modules/queue/pacer.h"

namespace aspen::coord::queue {
namespace {

constexpr DurationNs kPacedRoundTripMax = 20 * kMillisecond;

}  // namespace

void Pacer::on_call() {
  if (expected_ > 0 && --expected_ == 0) changed_.notify_all();
}

rt::Task<Result<>> Pacer::wait(rt::Cx& cx) {
  rt::Timer patience(cx.executor(), [this] { changed_.notify_all(); });
  const TimeNs began = cx.now();
  // A step that has left since `began` takes this one along.
  while (in_flight_ + expected_ > 0 && cx.now() < until_ && !(in_flight_ > 0 && sent_ >= began)) {
    patience.arm(until_);
    ASPEN_CO_CHECK(co_await changed_.wait(cx));
  }
  ++in_flight_;
  expected_ = 0;
  sent_ = cx.now();
  until_ = sent_ + (2 * round_trip_);
  changed_.notify_all();
  co_return Result<>();
}

void Pacer::on_reply(TimeNs now, size_t callers_answered) {
  round_trip_ = std::min(now - sent_, kPacedRoundTripMax);
  until_ = now + (round_trip_ / 2);
  expected_ += callers_answered;
  --in_flight_;
  changed_.notify_all();
}

}  // namespace aspen::coord::queue
