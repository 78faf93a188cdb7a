// Programs' monitors: streams of one daemon's exits, read from a watch of its record.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/placement/types.h"
#include "core/modules/daemon/services.h"

namespace aspen::daemon {

class Monitors {
 public:
  explicit Monitors(Services& services) : services_(services) {}

  // A daemon that has exited reports that exit first. Errors: NOT_FOUND, LIMIT_EXCEEDED.
  rt::Task<Result<uint64_t>> open(rt::Cx& cx, std::string name, uint64_t life);
  // Empty after the exit "stopped", or once the monitor is closed.
  rt::Task<Result<std::vector<ExitInfo>>> next(rt::Cx& cx, uint64_t id);
  void close(uint64_t id);
  size_t size() const { return open_.size(); }

 private:
  struct Monitor;

  Services& services_;
  std::map<uint64_t, std::shared_ptr<Monitor>> open_;
  uint64_t last_id_ = 0;
};

}  // namespace aspen::daemon
