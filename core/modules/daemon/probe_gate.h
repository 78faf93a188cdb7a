// Keeps the probes of one host apart, so that its death is blamed on one daemon; see blame.h.
//
// Probes run side by side. Only the attempt that would blame a callback runs alone, and it gives way if it
// takes long: one daemon's replay never waits for the end of another's.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/tasks.h"

namespace aspen::daemon {

class ProbeGate {
 public:
  using Turn = std::shared_ptr<void>;  // ends with its last copy

  rt::Task<Result<Turn>> take(rt::Cx& cx, bool alone);
  // Returns when the probe that runs alone has to give way.
  rt::Task<Result<>> wait_until_wanted(rt::Cx& cx);

 private:
  Turn count(size_t& counter);

  size_t alone_ = 0;
  size_t sharing_ = 0;
  size_t want_alone_ = 0;
  size_t want_share_ = 0;
  rt::Notify changed_;
};

}  // namespace aspen::daemon
