// Sends what open nodes have accepted, when the program calls exit(): channels' messages and buses' events.
//
// The nodes stay open, because other threads and later exit handlers may still use them. For the same reason
// the engine has no static object with a destructor.
//
// Thread safety: any thread but an engine's.
#pragma once

#include "capi/op.h"

namespace aspen::capi {

void flush_at_exit(const std::shared_ptr<NodeHandle>& node);

// Held while a node is freed. That node flushes itself, and an exit() on another thread waits for it.
class ExitDelay {
 public:
  ExitDelay();
  ~ExitDelay();
  ExitDelay(const ExitDelay&) = delete;
  ExitDelay& operator=(const ExitDelay&) = delete;
};

}  // namespace aspen::capi
