#include "core/replicas/reconciler.h"

#include "core/base/mutant.h"

namespace aspen::replicas {
namespace {

bool is_voter(const raft::Member& member) {
  return member.role == raft::MemberRole::voter;
}

bool has_reached(const Leadership& group, const raft::Member& member, raft::Index index) {
  const auto found = group.status.progress.find(member.peer);
  if (found == group.status.progress.end()) return member.peer == group.status.self;
  return found->second.active && !found->second.snapshotting && found->second.match >= index;
}

// One voter of a sound group is replaced. That takes one joint change, because a fourth voter in between
// would share a failure domain with another, and the group could not lose that domain.
bool is_swap(const Leadership& group) {
  size_t voters = 0, extras = 0;
  for (const raft::Member& member : group.status.config.members) {
    const bool listed = group.entry.places_on(member.node);
    if (listed && group.leaving.contains(member.node)) return false;
    if (!is_voter(member)) continue;
    if (!has_reached(group, member, 0)) return false;
    ++voters;
    extras += listed ? 0 : 1;
  }
  return group.entry.is_placed() && voters >= 3 && extras == 1 && group.entry.nodes.size() == voters &&
         !ASPEN_MUTANT("replicas-move-by-four-voters");
}

// A dead member that is being removed is of no use meanwhile, so it does not wait for another dead one.
bool awaits_newcomer(const Leadership& group, const std::vector<raft::Member>& staying) {
  const bool extras_dead = std::ranges::all_of(group.status.config.members, [&](const raft::Member& one) {
    return group.entry.places_on(one.node) || !is_voter(one) ||
           (group.leaving.contains(one.node) && group.unreachable.contains(one.node));
  });
  return group.entry.is_placed() && std::ranges::any_of(group.entry.nodes, [&](const NodeId& node) {
           const auto found = std::ranges::find(staying, node, &raft::Member::node);
           return (found == staying.end() || !is_voter(*found)) &&
                  !(extras_dead && group.unreachable.contains(node));
         });
}

}  // namespace

State after(State state, Event event) {
  using enum State;
  // clang-format off
  constexpr State kTransitions[][5] = {
      //              done      failed    unusable   dismissed deleted
      /* checking  */ {running,  waiting,  resigning, ended,    deleting},
      /* running   */ {checking, waiting,  resigning, erasing,  deleting},
      /* waiting   */ {checking, checking, checking,  checking, deleting},
      /* resigning */ {erasing,  waiting,  waiting,   erasing,  deleting},
      /* erasing   */ {ended,    erasing,  erasing,   erasing,  deleting},
      /* deleting  */ {ended,    deleting, deleting,  deleting, deleting},
      /* ended     */ {ended,    ended,    ended,     ended,    ended},
  };
  // clang-format on
  if (event == Event::unusable && ASPEN_MUTANT("replicas-erase-before-dismissal")) return erasing;
  return kTransitions[std::to_underlying(state)][std::to_underlying(event)];
}

bool has_extra(const Entry& entry, const raft::Config& config) {
  return !std::ranges::all_of(config.members,
                              [&](const raft::Member& one) { return entry.places_on(one.node); });
}

bool may_promote(const Leadership& group, const NodeId& learner) {
  return group.entry.places_on(learner) && !is_swap(group);
}

Step next_step(const Leadership& group) {
  const raft::Config& config = group.status.config;
  if (config.joint() || !has_extra(group.entry, config)) return {};
  const bool swaps = is_swap(group);
  Step step{Step::Action::change};
  size_t voters = 0, lasting = 0;
  bool drops_voter = false, leader_lasts = false;
  for (raft::Member member : config.members) {
    if (!group.entry.places_on(member.node)) {
      drops_voter |= is_voter(member);
      continue;
    }
    const bool current = has_reached(group, member, group.target);
    const bool lasts =
        !group.leaving.contains(member.node) || ASPEN_MUTANT("replicas-drop-counts-on-leaving");
    if (member.peer == group.status.self) {
      leader_lasts = lasts;
    } else if (is_voter(member) && current && lasts) {
      const bool reluctant = group.status.progress.at(member.peer).reluctant;
      if (!reluctant || step.heir == raft::kNobody) step.heir = member.peer;
    }
    if (swaps && current) member.role = raft::MemberRole::voter;
    voters += is_voter(member) ? 1 : 0;
    lasting += is_voter(member) && lasts ? 1 : 0;
    step.members.push_back(std::move(member));
  }
  if (!drops_voter) return step;
  if (awaits_newcomer(group, step.members) && !ASPEN_MUTANT("replicas-drop-before-copy")) return {};
  if (2 * lasting <= voters) return {};
  if (!leader_lasts) {
    step.action = step.heir != raft::kNobody ? Step::Action::hand_over : Step::Action::wait;
  } else if (!group.verified && !ASPEN_MUTANT("replicas-drop-unverified")) {
    step.action = Step::Action::verify;
  }
  return step;
}

}  // namespace aspen::replicas
