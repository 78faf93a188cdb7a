// Times the steps of a queue's two pipelines, so that concurrent callers share one commit.
//
// A step that left as soon as it could would start a sync just before the callers of the previous one return
// with their next operations, and those would wait for two. So a step waits for the other pipeline's step,
// and then for as many calls as were answered. Each wait is bounded by the last step's duration, and a
// program that makes one call at a time never waits.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/rt/cx.h"
#include "core/rt/notify.h"

namespace aspen::coord::queue {

class Pacer {
 public:
  void on_call();
  // Waits until a step may leave. Requires: on_reply() follows, unless this fails.
  rt::Task<Result<>> wait(rt::Cx& cx);
  void on_reply(TimeNs now, size_t callers_answered);

 private:
  size_t in_flight_ = 0;
  size_t expected_ = 0;  // callers that have not returned since their reply
  TimeNs sent_ = 0;
  TimeNs until_ = 0;
  DurationNs round_trip_ = 0;
  rt::Notify changed_;
};

}  // namespace aspen::coord::queue
