// How a group that is not the store's reaches other members. The store's router implements it.
#pragma once

#include "core/group/protocol.h"
#include "core/rt/cx.h"

namespace aspen::node {

class MemberAccess {
 public:
  virtual ~MemberAccess() = default;
  virtual void learn(const NodeId& node, const std::string& address) = 0;
  virtual std::vector<NodeId> reachable() const = 0;
  virtual rt::Task<Response> ask(rt::Cx& cx, NodeId node, Request request, bool* reached) = 0;
};

}  // namespace aspen::node
