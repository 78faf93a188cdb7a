// libfuse stops serving as soon as SIGINT, SIGTERM or SIGHUP arrives. This delays the signal until `prepare`
// has run on another thread, which can therefore still cause requests.
//
// Requires: one at a time, made by the thread that runs libfuse's loop, after fuse_set_signal_handlers.
#pragma once

#include <signal.h>

#include <functional>
#include <map>
#include <thread>

namespace layers::fuse {

// For the calling thread. libfuse's loop ends only if a signal interrupts its own thread.
void block_signals();

class StopSignals {
 public:
  explicit StopSignals(std::function<void()> prepare);
  StopSignals(const StopSignals&) = delete;
  ~StopSignals();

 private:
  std::map<int, struct sigaction> previous_;
  std::jthread thread_;
};

}  // namespace layers::fuse
