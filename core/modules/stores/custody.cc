// Which named stores lack replicas, are lost, or keep a member from leaving.
#include "core/modules/copies/census.h"
#include "core/modules/copies/unavailable.h"
#include "core/modules/stores/host.h"

namespace aspen::stores {
namespace {

using State = copies::Standing::State;

constexpr DurationNs kFoundingTime = 10 * kSecond;

// A census is brief, and a slow member is missing from it. So any sign of a leader counts.
bool lacks_quorum(const Entry& entry, const copies::Standing& group, Replica* own, WallNs now) {
  if (group.has_running_majority() || !group.can_have_majority() || group.leads()) return false;
  if (own != nullptr && own->group() != nullptr && own->group()->leader() != nullptr) return false;
  return now - entry.created >= kFoundingTime || !group.is_sure_of_majority({});
}

void judge_replicas(const copies::Census& census, const Entry& entry, const copies::Standing& group,
                    module::Shortfall& found) {
  // A silent member may have been handing the store over.
  if ((group.newest != nullptr || census.complete()) && !group.can_have_majority())
    return found.lost.add(entry.name, "has lost its majority for good, with " + group.survivors());
  const size_t holders = std::ranges::count_if(
      census.members.members, [](const raft::Member& one) { return one.role != raft::MemberRole::learner; });
  const size_t wanted = std::max(std::min<size_t>(entry.replicas, holders), group.voters.size());
  if (const size_t running = group.count(State::running); running < wanted) {
    found.lacking.add(entry.name, fmt::format("has {} of {} replicas{}", running, wanted,
                                              group.has_running_majority() ? "" : ", and no quorum"));
  }
}

void judge_departure(const copies::Census& census, const Entry& entry, const copies::Standing& group,
                     module::Shortfall& found) {
  const NodeId& node = census.departure->node;
  // An entry names the next members before they have a copy, and a silent member cannot say that it has one.
  if (group.newest == nullptr && !census.answers.contains(node) && !entry.places_on(node) &&
      group.count(State::away) == 0) {
    return found.lost.add(entry.name, "has no replica on the other members");
  }
  const bool has_newest = group.newest != nullptr && group.holder == node;
  if (!entry.places_on(node) && group.config.find(node) == nullptr && !has_newest) return;
  if (!group.can_have_majority()) {
    if (has_newest)
      found.lost.add(entry.name, "has lost its majority, and this member has its newest replica");
    return;
  }
  const size_t present = group.count(State::running) + group.count(State::stopped);
  // A silent member may come back. Were it removed in the middle of a move, four voters could spare no other.
  const bool moves = census.departure->moves || (!entry.places_on(node) && group.has_running_majority());
  if (moves && 2 * present > group.voters.size()) {
    found.lacking.add(entry.name, !group.leads()          ? "has no leader"
                                  : entry.places_on(node) ? "has found no other member"
                                                          : "is being copied");
  } else if (!group.can_have_majority(census.going)) {
    found.lost.add(entry.name, group.voters.size() == 1
                                   ? "has no other replica"
                                   : "would lose its majority, with " + group.survivors(census.going));
  } else if (!group.is_sure_of_majority(census.going)) {
    found.lacking.add(entry.name, "needs another member, which does not answer, for its majority");
  }
}

}  // namespace

rt::Task<Result<module::Shortfalls>> Host::judge(rt::Cx& cx, const copies::Census& census) {
  std::vector<Row> rows;
  if (census.departure) {
    ASPEN_CO_TRY(rows, co_await catalog.list(cx));
  } else {
    for (const auto& [name, row] : catalog.rows()) rows.push_back(row);
  }
  if (rows.empty()) co_return module::Shortfalls();
  module::Shortfall found{"store", "restore a backup, or delete the store"};
  module::Shortfall unavailable{std::string(copies::kUnavailableStore)};
  for (const auto& [entry, revision] : rows) {
    if (entry.network != ground.context.identity.network) {
      found.lacking.add(entry.name, "is being restored, or was not in the backup and has to be deleted");
      continue;
    }
    raft::Config founders = raft::decode_config(entry.founders).value_or(raft::Config());
    std::erase_if(founders.members,
                  [&](const raft::Member& one) { return !entry.may_found.contains(one.node); });
    const copies::Standing group = copies::standing_of(census, entry.group(), entry.nodes, founders);
    if (!census.departure && lacks_quorum(entry, group, find(entry.id), cx.env().wall_now())) {
      unavailable.lacking.add(entry.name, fmt::format("has {} of {} replicas, and no quorum",
                                                      group.count(State::running), group.voters.size()));
    } else {
      (census.departure ? judge_departure : judge_replicas)(census, entry, group, found);
    }
  }
  if (unavailable.lacking.count == 0) co_return module::Shortfalls{found};
  co_return module::Shortfalls{found, unavailable};
}

uint64_t Host::received_bytes() const {
  uint64_t bytes = 0;
  for (const auto& [id, replica] : replicas_) bytes += replica->received_bytes();
  return bytes;
}

rt::Task<Result<std::vector<module::BackedGroup>>> Host::backed_groups(rt::Cx& cx) {
  ASPEN_CO_TRY(const std::vector<Row> rows, co_await catalog.list(cx));
  std::vector<module::BackedGroup> groups;
  groups.reserve(rows.size());
  for (const Row& row : rows) groups.push_back({row.entry.group(), title(row.entry.name)});
  co_return groups;
}

}  // namespace aspen::stores
