// Where the C API asks a simulation (capi/simulation) in place of the operating system. In libaspen.so there
// never is one.
//
// Thread safety: any thread.
#pragma once

#include <atomic>
#include <optional>

#include "core/base/bytes.h"
#include "core/node/verify.h"
#include "core/rt/env.h"

namespace aspen::kv {
struct Transaction;
}  // namespace aspen::kv

namespace aspen::capi {

struct NodeHandle;

class Simulated : public rt::Env {
 public:
  // Runs the world until `flag` is set (true) or the virtual time has passed. Negative: no limit.
  virtual bool wait(const std::atomic<bool>& flag, int64_t timeout_ns) = 0;
  // An operation has completed, so the program may have work.
  virtual void completed() = 0;
  // The program has taken a handle, or has closed it. `kind` is a literal.
  virtual void opened(const void* handle, const NodeHandle& node, const char* kind) = 0;
  virtual void closed(const void* handle) = 0;
  // These describe the operation that this thread submits next. Without an `end` it reads one key.
  virtual void will_read(BytesView start, std::optional<BytesView> end) = 0;
  virtual void will_write(const kv::Transaction& transaction) = 0;
  virtual void will_only_read() = 0;
  // The release whose defaults a node gets that names none.
  virtual const char* release() = 0;
  // As verify_directory, which would not find a backup on a simulated disk.
  virtual Result<node::VerifyReport> verify(const std::string& path) = 0;
};

// Set while a world exists. What it points to is never destroyed.
inline std::atomic<Simulated*> simulated = nullptr;

inline rt::Env& program_env() {
  Simulated* simulation = simulated;
  return simulation != nullptr ? *simulation : rt::system_env();
}

}  // namespace aspen::capi
