// Tells programs when their node has lost the cluster, and when it has it back.
//
// A client is often connected to one member only, whose restart is no outage. So while a watch is open and no
// member is connected, all are dialed, and only kReconnectTime without success counts as a loss.
//
// Invariant: a watch's events alternate, starting with a loss.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/mesh/types.h"
#include "core/rt/notify.h"

namespace aspen::mesh {

class ConnectionWatches {
 public:
  explicit ConnectionWatches(const module::Context& context)
      : context_(context), timer_(context.executor, [this] { look(); }) {}

  // Errors: LIMIT_EXCEEDED.
  Result<uint64_t> open();
  // Empty once the watch is closed.
  rt::Task<Result<std::vector<ConnectionEvent>>> next(rt::Cx& cx, uint64_t id);
  void close(uint64_t id);
  void close_all();

  void on_connected();
  void on_liveness(const net::Connection& connection) const;
  void on_disconnected(const NodeId& node, const Error& why);

 private:
  void look();
  void report(const ConnectionEvent& event);

  const module::Context context_;
  std::map<uint64_t, std::vector<ConnectionEvent>> unread_;
  uint64_t last_id_ = 0;
  TimeNs alone_since_ = kNever;
  std::optional<ConnectionEvent> loss_;  // that was reported and lasts
  std::string cause_;                    // of the latest disconnection from a member
  rt::Notify news_;
  rt::Timer timer_;
};

}  // namespace aspen::mesh
