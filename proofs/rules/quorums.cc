// Raft's quorums.
#include <algorithm>
#include <functional>

#include "proofs/rules/proof.h"

namespace {

struct Selection {
  uint64_t values;
  uint64_t reaching;  // so many of them are at least the result
  uint64_t result;
} constinit selected{};

constexpr size_t kPeers = 4;

}  // namespace

// What the standard promises of it. Of many values, only the count is kept.
template <>
constexpr void std::nth_element(uint64_t* first, uint64_t* nth, uint64_t* last, std::greater<> /*order*/) {
  prove("the selected value exists", first <= nth && nth < last);
  selected = {static_cast<uint64_t>(last - first), static_cast<uint64_t>(nth - first) + 1, any_number()};
  if (selected.values <= kPeers) {
    uint64_t reaching = 0;
    for (const uint64_t* value = first; value != last; ++value) reaching += *value >= selected.result;
    given(reaching >= selected.reaching);
  }
  *nth = selected.result;
}

#include "core/raft/quorum.h"

namespace aspen::raft {
namespace {

// How far each peer is in one matter: an entry, a round of reads, or a vote.
struct Progress {
  explicit Progress(const Config& config) {
    for (uint64_t& value : of) value = any_number();
    agreed = quorum_reached(config, [this](PeerId peer) { return of[peer]; });
  }

  uint64_t of[kPeers];
  uint64_t agreed;
};

// `voters` has a bit for each peer. The others are learners.
Config with_voters(unsigned voters) {
  Config config;
  for (PeerId peer = 0; peer < kPeers; ++peer)
    config.members.push_back(
        {.peer = peer, .role = (voters >> peer & 1U) != 0 ? MemberRole::voter : MemberRole::learner});
  return config;
}

bool share_a_voter(const Progress& one, const Progress& other, unsigned voters) {
  bool shared = false;
  for (PeerId peer = 0; peer < kPeers; ++peer) {
    if ((voters >> peer & 1U) != 0)
      shared = one_holds(shared, all_hold(one.of[peer] >= one.agreed, other.of[peer] >= other.agreed));
  }
  return shared;
}

}  // namespace

THEOREM(majority) {
  detail::Half half;
  prove("no voters agree on nothing", half.majority() == 0);
  for (uint64_t voters = 1; voters <= limits::kMembersMax; ++voters) {
    half.add(any_number());
    const uint64_t agreed = detail::Half(half).majority();
    prove("more than half of the voters have reached the result",
          all_hold(agreed == selected.result, selected.values == voters, 2 * selected.reaching > voters));
  }
}

// Every change of the voters among kPeers peers, of which the old voters come first.
THEOREM(joint_quorum) {
  for (unsigned before = 1; before < 1U << kPeers; before = 2 * before + 1) {
    for (unsigned after = 1; after < 1U << kPeers; ++after) {
      if (any_bool()) continue;
      Config joint = with_voters(after);
      const Progress in_new(joint);
      const Config old = with_voters(before);
      for_each_voter(old, [&](PeerId peer) { joint.outgoing.push_back(peer); });
      const Progress in_joint(joint);
      return prove(
          "a joint quorum meets each old and each new quorum",
          all_hold(share_a_voter(in_joint, Progress(old), before), share_a_voter(in_joint, in_new, after)));
    }
  }
}

}  // namespace aspen::raft
