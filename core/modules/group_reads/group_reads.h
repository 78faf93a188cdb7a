// Local reads of a program's own Raft group, and waits for its state (docs/guides/state-machines.md).
//
// Errors: NOT_FOUND when the group is not open here, or is closed during a wait; UNSUPPORTED on a client; the
// failure that stopped the group on this node.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"

namespace aspen::node {

class Groups;

enum class GroupCondition : uint8_t { online = 0, leader = 1, leader_changed = 2 };

struct GroupLeader {
  NodeId id;
  uint64_t term = 0;
};

class GroupReads final : public module::Module {
 public:
  explicit GroupReads(std::function<Result<Groups*>(uint64_t id)> groups) : groups_(std::move(groups)) {}

  module::Counters status() const override { return {{"local_queries_total", local_queries_}}; }

  // Asks this node's machine without contacting another member.
  rt::Task<Result<Bytes>> query_local(rt::Cx& cx, uint64_t id, Bytes question);
  // leader_changed waits for a leader other than `known`, which defaults to the current one.
  rt::Task<Result<GroupLeader>> wait(rt::Cx& cx, uint64_t id, GroupCondition condition,
                                     std::optional<NodeId> known);

 private:
  std::function<Result<Groups*>(uint64_t id)> groups_;
  uint64_t local_queries_ = 0;
};

}  // namespace aspen::node
