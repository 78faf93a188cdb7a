#include <gtest/gtest.h>

#include <random>

#include "core/node/forming_protocol.h"

namespace aspen::node::forming {
namespace {

// Proposers take their steps in any order, and any message may be lost.
TEST(FormingTest, NoTwoFoundersAreChosen) {
  constexpr size_t kListed = 5;
  struct Proposer {
    Ask ask = {};
    std::set<size_t> granted = {};
    Votes latest = {};
  };
  size_t decided = 0;
  for (uint32_t seed = 0; seed < 2000; ++seed) {
    std::mt19937 random(seed);
    std::array<Votes, kListed> acceptors = {};
    std::array<Proposer, 3> proposers = {};
    std::set<NodeId> chosen;
    for (int step = 0; step < 150; ++step) {
      const size_t who = random() % proposers.size(), whom = random() % kListed;
      Proposer& one = proposers.at(who);
      if (one.ask.ballot == 0 || random() % 20 == 0) {
        one = {.ask = {.terms = {}, .ballot = one.ask.ballot + 1 + (random() % 2)}};
        one.latest.founder.key[0] = static_cast<uint8_t>(1 + who);
      }
      const std::optional<Votes> next = grant(acceptors.at(whom), one.ask);
      if (next) acceptors.at(whom) = *next;
      if (!next || random() % 4 == 0) continue;
      one.granted.insert(whom);
      if (next->accepted > one.latest.accepted) one.latest = *next;
      if (one.granted.size() < listed_needed(kListed, 2)) continue;
      if (one.ask.founder) chosen.insert(*one.ask.founder);
      one.ask.founder = one.latest.founder;
      one.granted.clear();
    }
    ASSERT_LE(chosen.size(), 1u) << "seed " << seed;
    decided += chosen.size();
  }
  EXPECT_GT(decided, 1000u);
}

}  // namespace
}  // namespace aspen::node::forming
