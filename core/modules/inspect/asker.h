// Fetches the listings of nodes: directly from those in the mesh, and through a member from its other
// clients.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/inspect/protocol.h"
#include "core/modules/mesh/mesh.h"
#include "core/rt/semaphore.h"

namespace aspen::inspect {

rt::Task<Result<Listing>> exchange_listing(rt::Cx& cx, net::Connection& connection, Ask ask);

class Asker {
 public:
  using ListOwn = std::function<Listing(const Ask&)>;
  Asker(const module::Context& context, mesh::Mesh& mesh, ListOwn list_own)
      : context_(context), mesh_(mesh), list_own_(std::move(list_own)) {}

  // Of the nodes whose ids begin with `prefix`. One that fails has an error. Takes at most 1.5 times `time`.
  rt::Task<Listings> ask(rt::Cx& cx, Ask question, std::string prefix, DurationNs time);

 private:
  struct Round;

  rt::Task<std::set<NodeId>> known_nodes(rt::Cx& cx, DurationNs time);
  void visit(rt::Region& region, Round& round, const NodeId& node, const NodeId& via);
  rt::Task<Result<>> collect(rt::Cx& cx, Round& round, NodeId node, NodeId via);
  rt::Task<Result<Listing>> fetch(rt::Cx& cx, NodeId via, Ask question);

  const module::Context context_;
  mesh::Mesh& mesh_;
  const ListOwn list_own_;
  rt::Semaphore exchanges_{context_.background, kAskedAtOnceMax, "inspector's questions"};
};

}  // namespace aspen::inspect
