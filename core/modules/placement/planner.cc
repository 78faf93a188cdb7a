#include "core/modules/placement/planner.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "core/base/assert.h"
#include "core/modules/placement/limits.h"

namespace aspen::placement {
namespace {

using Members = std::vector<Member>;
using Loads = std::vector<Load>;

bool has(const Ids& ids, Id id) {
  return std::ranges::find(ids, id) != ids.end();
}

bool is_settled(const Group& group) {
  return group.leader && !group.changing && std::ranges::is_permutation(group.nodes, group.voters);
}

// How many of `nodes`, apart from `without`, share the member's failure domain.
size_t crowd(const Members& members, const Ids& nodes, Id member, Id without) {
  return std::ranges::count_if(
      nodes, [&](Id one) { return one != without && members[one].domain == members[member].domain; });
}

uint64_t scatter(uint64_t seed, Id member) {
  const uint64_t mixed = (seed ^ (seed >> 29U) ^ ((member + 1) * 0x9e3779b97f4a7c15)) * 0xbf58476d1ce4e5b9;
  return mixed ^ (mixed >> 32U);
}

bool fits(const Members& members, const Group& group, Id member) {
  return has(group.voters, member) || members[member].available_bytes > group.bytes;
}

// The candidate that `accepts` with the lowest `rank`.
std::optional<Id> best_of(const Members& members, auto accepts, auto rank) {
  std::optional<Id> best;
  for (Id one = 0; one < members.size(); ++one) {
    if (members[one].standing == Standing::candidate && accepts(one) && (!best || rank(one) < rank(*best)))
      best = one;
  }
  return best;
}

// The one of `nodes` that the group misses least.
Id least_needed(const Members& members, const Loads& loads, const Group& group, const Ids& nodes) {
  return std::ranges::max(nodes, {}, [&](Id one) {
    return std::tuple(one != group.pinned_leader, !has(group.pinned, one), !has(group.voters, one),
                      !has(group.ready, one), crowd(members, nodes, one, one), loads[one].replicas,
                      one != group.leader);
  });
}

class Planner {
 public:
  Planner(Members members, std::vector<Group> groups)
      : members_(std::move(members)),
        groups_(std::move(groups)),
        loads_(members_.size()),
        arriving_(members_.size()) {
    for (const Group& group : groups_) {
      for (const Id node : group.nodes) ++loads_[node].replicas;
      if (!group.leader) continue;
      ++loads_[*group.leader].leaders;
      if (is_settled(group)) continue;
      for (const Id node : group.nodes) arriving_[node] += has(group.voters, node) ? 0 : 1;
      // One that waits for a silent member uses no bandwidth, and must not hold up the others.
      plan_.moving += std::ranges::all_of(group.nodes, [this](Id one) { return members_[one].is_up(); });
    }
  }

  Plan run() && {
    const bool all_repaired = repair();
    for (size_t i = 0; i < groups_.size() && may_move(); ++i) follow_pins(i);
    for (size_t i = 0; i < groups_.size() && may_move(); ++i) spread(i);
    while (all_repaired && may_move() && balance_replicas()) continue;
    place_leaders();
    return std::move(plan_);
  }

 private:
  bool may_move() const {
    return plan_.moving + plan_.moves.size() < lab_limit("placement-moves", kMovesMax, 1);
  }
  bool is_steady(Id one) const {
    return members_[one].standing == Standing::candidate && members_[one].health == Health::steady;
  }
  bool is_sound(const Group& group) const {
    return is_settled(group) && !group.resting &&
           std::ranges::all_of(group.nodes, [&](Id one) { return is_steady(one) && has(group.ready, one); });
  }
  bool can_take(const Group& group, Id one) const {
    return !has(group.nodes, one) && fits(members_, group, one);
  }

  void move(size_t index, Ids nodes) {
    Group& group = groups_[index];
    ASPEN_TEST_ASSERT(group.leader && std::ranges::count(plan_.moves, index, &Plan::Move::group) == 0);
    ASPEN_TEST_ASSERT(!nodes.empty() && std::set<Id>(nodes.begin(), nodes.end()).size() == nodes.size());
    for (const Id node : group.nodes) --loads_[node].replicas;
    for (const Id node : nodes) {
      ++loads_[node].replicas;
      if (has(group.nodes, node) || has(group.voters, node)) continue;
      ++arriving_[node];
      members_[node].available_bytes -= std::min(group.bytes, members_[node].available_bytes);
    }
    group.nodes = nodes;
    group.changing = true;
    plan_.moves.push_back({index, std::move(nodes)});
  }

  void replace(size_t index, Id from, Id to) {
    Ids nodes = groups_[index].nodes;
    ASPEN_TEST_ASSERT(is_settled(groups_[index]) && has(nodes, from) && can_take(groups_[index], to));
    std::ranges::replace(nodes, from, to);
    move(index, std::move(nodes));
  }

  // False if a repair has to wait for others.
  bool repair() {
    bool all = true;
    for (size_t i = 0; i < groups_.size(); ++i) {
      const Group& group = groups_[i];
      if (!group.leader) continue;
      Ids nodes = repaired(members_, loads_, group);
      if (nodes == group.nodes) continue;
      const bool waits = std::ranges::any_of(nodes, [&](Id one) {
        return !has(group.nodes, one) && !has(group.voters, one) && members_[one].is_up() &&
               arriving_[one] >= lab_limit("placement-repairs", kRepairsPerMemberMax, 1);
      });
      all = all && !waits;
      if (!waits) move(i, std::move(nodes));
    }
    return all;
  }

  void follow_pins(size_t index) {
    const Group& group = groups_[index];
    if (group.pinned.empty() || !is_settled(group) || group.nodes.empty()) return;
    for (const Id to : group.pinned) {
      if (members_[to].standing != Standing::candidate || !members_[to].is_up() || !can_take(group, to))
        continue;
      Ids with = group.nodes;
      with.push_back(to);
      Group after = group;
      after.voters.push_back(to);
      after.ready.push_back(to);
      const Id from = least_needed(members_, loads_, after, with);
      // With more pins than replicas, only the leader's pin displaces another.
      if (from != to && (!has(group.pinned, from) || to == group.pinned_leader))
        return replace(index, from, to);
    }
  }

  void spread(size_t index) {
    const Group& group = groups_[index];
    std::optional<Id> from;
    const auto excess = [&](Id one) {
      return std::pair(crowd(members_, group.nodes, one, one), loads_[one].replicas);
    };
    for (const Id one : group.nodes) {
      if (!has(group.pinned, one) && (!from || excess(one) > excess(*from))) from = one;
    }
    const size_t before = from ? excess(*from).first : 0;
    if (before == 0 || !is_sound(group)) return;
    const auto after = [&](Id one) { return crowd(members_, group.nodes, one, *from); };
    const std::optional<Id> to = best_of(
        members_, [&](Id one) { return is_steady(one) && after(one) < before && can_take(group, one); },
        [&](Id one) { return std::tuple(after(one), loads_[one].replicas, scatter(group.id, one)); });
    if (to) replace(index, *from, *to);
  }

  Ids steady_by(size_t Load::* count) const {
    Ids order;
    for (Id one = 0; one < members_.size(); ++one) {
      if (is_steady(one)) order.push_back(one);
    }
    std::ranges::sort(order, {}, [&](Id one) { return std::pair(loads_[one].*count, one); });
    return order;
  }

  // One move, from the fullest member that has one to the emptiest.
  bool balance_replicas() {
    const Ids order = steady_by(&Load::replicas);
    for (size_t high = order.size(); high-- > 1;) {
      const Id from = order[high];
      if (loads_[from].replicas < loads_[order[0]].replicas + 2) break;
      std::vector<size_t> movable;
      for (size_t i = 0; i < groups_.size(); ++i) {
        const Group& group = groups_[i];
        if (has(group.nodes, from) && !has(group.pinned, from) && is_sound(group)) movable.push_back(i);
      }
      for (const Id to : order) {
        if (loads_[from].replicas < loads_[to].replicas + 2) break;
        if (move_cheapest(movable, from, to)) return true;
      }
    }
    return false;
  }

  bool move_cheapest(const std::vector<size_t>& movable, Id from, Id to) {
    const auto cost = [&](size_t i) {
      return std::tuple(groups_[i].bytes, groups_[i].leader == from, scatter(groups_[i].id, to));
    };
    std::optional<size_t> best;
    for (const size_t i : movable) {
      const Ids& nodes = groups_[i].nodes;
      if (can_take(groups_[i], to) &&
          crowd(members_, nodes, to, from) <= crowd(members_, nodes, from, from) &&
          (!best || cost(i) < cost(*best)))
        best = i;
    }
    if (best) replace(*best, from, to);
    return best.has_value();
  }

  bool can_lead(const Group& group, Id one) const {
    return is_steady(one) && has(group.nodes, one) && has(group.voters, one) && has(group.ready, one);
  }

  void lead(size_t index, Id to) {
    ASPEN_TEST_ASSERT(can_lead(groups_[index], to));
    --loads_[*groups_[index].leader].leaders;
    ++loads_[to].leaders;
    groups_[index].leader = to;
  }

  void place_leaders() {
    std::vector<std::optional<Id>> before;
    std::vector<size_t> free;
    size_t steps = 0;
    for (size_t i = 0; i < groups_.size(); ++i) {
      const Group& group = groups_[i];
      before.push_back(group.leader);
      if (!group.leader || group.resting) continue;
      const std::optional<Id> pin = group.pinned_leader;
      if (pin == group.leader) continue;
      if (!pin || !can_lead(group, *pin)) {
        // A new leader would verify the group's data again before it ends a move.
        if (!group.changing &&
            std::ranges::all_of(group.voters, [&](Id one) { return has(group.nodes, one); }))
          free.push_back(i);
      } else if (steps++ < kTransfersMax) {
        lead(i, *pin);
      }
    }
    for (size_t more = 1; more > 0 && steps < kTransfersMax; steps += more) more = balance_leaders(free);
    for (size_t i = 0; i < groups_.size(); ++i) {
      if (groups_[i].leader != before[i]) plan_.transfers.push_back({i, *groups_[i].leader});
    }
  }

  // Two members may share no group, so a leadership is passed along a chain of members, each of which leads a
  // group that the next could. Without such a chain no assignment is more even (Harvey et al.,
  // "Semi-matchings for bipartite graphs and load balancing", 2006). Returns the length of the chain that it
  // used.
  size_t balance_leaders(const std::vector<size_t>& free) {
    const Ids order = steady_by(&Load::leaders);
    if (order.empty() || loads_[order.back()].leaders < loads_[order[0]].leaders + 2) return 0;
    std::vector<std::vector<size_t>> led(members_.size());
    for (const size_t i : free) led[*groups_[i].leader].push_back(i);
    // What a fuller member reaches in vain is of no use to an emptier one.
    std::vector<bool> seen(members_.size());
    std::vector<size_t> reached_by(members_.size());
    for (size_t high = order.size(); high-- > 1;) {
      const Id from = order[high];
      if (seen[from]) continue;
      seen[from] = true;
      for (Ids level{from}; !level.empty();) {
        Ids next;
        for (const Id member : level) {
          for (const size_t i : led[member]) {
            for (const Id to : groups_[i].nodes) {
              if (seen[to] || !can_lead(groups_[i], to)) continue;
              seen[to] = true;
              reached_by[to] = i;
              next.push_back(to);
            }
          }
        }
        level = std::move(next);
        const auto least =
            std::ranges::min_element(level, {}, [this](Id one) { return loads_[one].leaders; });
        if (least == level.end() || loads_[from].leaders < loads_[*least].leaders + 2) continue;
        size_t length = 0;
        for (Id to = *least; to != from; ++length) {
          const Id previous = *groups_[reached_by[to]].leader;
          lead(reached_by[to], to);
          to = previous;
        }
        return length;
      }
    }
    return 0;
  }

  Members members_;
  std::vector<Group> groups_;  // as planned so far
  Loads loads_;
  std::vector<size_t> arriving_;  // replicas that are being copied to each member
  Plan plan_;
};

}  // namespace

Plan plan(std::vector<Member> members, std::vector<Group> groups) {
  return Planner(std::move(members), std::move(groups)).run();
}

Ids repaired(const Members& members, const Loads& loads, const Group& group) {
  const bool has_spare = !std::ranges::all_of(group.voters, [&](Id one) { return has(group.nodes, one); });
  Ids nodes, doubtful, leaving;
  for (const Id one : group.nodes) {
    const Member& member = members[one];
    // The replica of a dead member that is being removed is not worth keeping until another has the space.
    if (member.standing == Standing::removed ||
        (member.standing == Standing::leaving && member.health >= Health::away))
      continue;
    const bool stuck = has_spare && !has(group.voters, one) &&
                       (member.health >= Health::away || member.available_bytes == 0);
    const bool in_doubt = stuck || (member.health == Health::lost && !has(group.pinned, one));
    (member.standing == Standing::leaving ? leaving : in_doubt ? doubtful : nodes).push_back(one);
  }
  while (nodes.size() > group.replicas) std::erase(nodes, least_needed(members, loads, group, nodes));
  const auto is_new = [&](Id one) { return !has(nodes, one) && !has(group.nodes, one); };
  const auto rank = [&](Id one) {
    return std::tuple(!members[one].is_up(), !has(group.pinned, one), !has(group.voters, one),
                      crowd(members, nodes, one, one), loads[one].replicas, scatter(group.id, one));
  };
  while (nodes.size() < group.replicas) {
    const std::optional<Id> best =
        best_of(members, [&](Id one) { return is_new(one) && fits(members, group, one); }, rank);
    if (best && (members[*best].is_up() || doubtful.empty())) {
      nodes.push_back(*best);
      continue;
    }
    // A leaving member stays if it has the only replica, or if another member only lacks the space.
    Ids& rest = doubtful.empty() ? leaving : doubtful;
    if (rest.empty() || (doubtful.empty() && !nodes.empty() && !best_of(members, is_new, rank))) break;
    nodes.push_back(rest.back());
    rest.pop_back();
  }
  return nodes.empty() || std::ranges::is_permutation(nodes, group.nodes) ? group.nodes : nodes;
}

Ids choose(const Members& members, const Loads& loads, uint32_t replicas, Id near, uint64_t seed) {
  Ids nodes;
  const auto rank = [&](Id one) {
    return std::tuple(!members[one].is_up(), members[one].available_bytes == 0,
                      crowd(members, nodes, one, one), loads[one].replicas, loads[one].leaders, one != near,
                      scatter(seed, one));
  };
  while (nodes.size() < replicas) {
    const std::optional<Id> best = best_of(members, [&](Id one) { return !has(nodes, one); }, rank);
    if (!best) break;
    nodes.push_back(*best);
  }
  std::ranges::sort(nodes, {}, [&](Id one) {
    return std::tuple(!members[one].is_up(), members[one].available_bytes == 0, loads[one].leaders,
                      one != near, scatter(seed, one));
  });
  return nodes;
}

}  // namespace aspen::placement
