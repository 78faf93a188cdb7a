// Health, diagnostics and metrics (docs/operating/monitoring.md). Each node reports on itself to whoever
// asks, directly, so all of it works without a quorum. A member also logs when it loses and regains the
// quorum.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/mesh/mesh.h"
#include "core/modules/monitor/types.h"

namespace aspen::stores {
class Stores;
}

namespace aspen::monitor {

class Host;

class Monitor : public module::Module {
 public:
  static std::unique_ptr<Monitor> make(const module::Context& context, mesh::Mesh& mesh,
                                       stores::Stores& stores, std::unique_ptr<Host> host);

  // An unreachable member is a result, not an error.
  virtual rt::Task<Result<Health>> health(rt::Cx& cx) = 0;
  // Whether this node can use the store now. Errors: UNAVAILABLE with the cause.
  virtual rt::Task<Result<>> ready(rt::Cx& cx) = 0;
  virtual rt::Task<Result<std::vector<Finding>>> diagnose(rt::Cx& cx) = 0;
  // `of` is empty or "self", "members", "peers" (all other nodes), or a node id. With "@store=S" after
  // it, the nodes leave out the named series of other stores.
  virtual rt::Task<Result<std::vector<Sample>>> samples(rt::Cx& cx, std::string of) = 0;
  // The samples in Prometheus's text format.
  virtual rt::Task<Result<Bytes>> metrics(rt::Cx& cx, std::string of) = 0;
};

}  // namespace aspen::monitor
