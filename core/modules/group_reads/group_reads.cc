#include "core/modules/group_reads/group_reads.h"

#include "core/group/groups.h"
#include "core/kv/limits.h"
#include "core/rt/oneshot.h"

namespace aspen::node {
namespace {

constexpr DurationNs kSnapshotInstallPoll = 5 * kMillisecond;

// The pointer is invalid after the next suspension.
Result<Group*> running_group(Groups& groups, raft::GroupId id) {
  Group* group = groups.find(id);
  if (group == nullptr) return fail(Code::NOT_FOUND, "group {} is not open on this node", id);
  if (const auto& failure = group->driver().failure()) return std::unexpected(*failure);
  return group;
}

}  // namespace

rt::Task<Result<Bytes>> GroupReads::query_local(rt::Cx& cx, uint64_t id, Bytes question) {
  if (question.size() > limits::kValueBytesMax) {
    co_return fail(Code::LIMIT_EXCEEDED, "the question is {} bytes; at most {}", question.size(),
                   limits::kValueBytesMax);
  }
  ASPEN_CO_TRY(Groups * groups, groups_(id));
  ASPEN_CO_TRY(Group * group, running_group(*groups, id));
  while (group->driver().replacing()) {
    ASPEN_CO_CHECK(co_await cx.sleep(kSnapshotInstallPoll));
    ASPEN_CO_TRY(group, running_group(*groups, id));
  }
  ++local_queries_;
  auto answer = std::make_shared<rt::Oneshot<Result<Bytes>>>();  // the machine may answer after a cancel
  group->machine().query(std::move(question),
                         [answer](Result<Bytes> reply) { answer->set(std::move(reply)); });
  ASPEN_CO_TRY(Result<Bytes> reply, co_await answer->recv(cx));
  co_return reply;
}

rt::Task<Result<GroupLeader>> GroupReads::wait(rt::Cx& cx, uint64_t id, GroupCondition condition,
                                               std::optional<NodeId> known) {
  ASPEN_CO_TRY(Groups * groups, groups_(id));
  ASPEN_CO_TRY(const Group* group, running_group(*groups, id));
  if (!known && group->leader() != nullptr) known = group->leader()->node;
  for (;;) {
    // A linearizable read proves that a leader has a quorum and that this member has caught up.
    if (condition == GroupCondition::online) ASPEN_CO_CHECK(co_await groups->readable(cx, id));
    ASPEN_CO_TRY(group, running_group(*groups, id));
    if (const raft::Member* leader = group->leader()) {
      const bool holds = condition == GroupCondition::online ||
                         (condition == GroupCondition::leader ? group->leads() : leader->node != known);
      if (holds) co_return GroupLeader{leader->node, group->driver().status().term};
    }
    ASPEN_CO_CHECK(co_await groups->changed().wait(cx));
  }
}

}  // namespace aspen::node
