// A member that has just restarted knows no storeless node until that reconnects, and says so in its mesh
// record. While every member in reach does, a new publisher waits, because it would miss their subscriptions.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/mesh/mesh.h"

namespace aspen::channel {

class RejoinPeriod {
 public:
  RejoinPeriod(const module::Context& context, mesh::Mesh& mesh)
      : executor_(context.executor), mesh_(mesh), timer_(context.executor, [this] { end(); }) {}

  // It ends after kRejoinTime.
  Result<> begin();
  void end();

 private:
  rt::Executor& executor_;
  mesh::Mesh& mesh_;
  rt::Timer timer_;
};

// Mesh::sync, repeated for at most kRejoinTime until some member is past its period.
rt::Task<Result<>> sync_after_rejoin(rt::Cx& cx, const module::Context& context, mesh::Mesh& mesh);

}  // namespace aspen::channel
