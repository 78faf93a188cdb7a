#include "layers/deploy/rollout.hpp"

#include <gtest/gtest.h>

#include <random>
#include <set>

namespace deploy {
namespace {

Rollout three_hosts() {
  Rollout rollout{.steps = {{"a"}, {"b"}, {"c"}}};
  rollout.settle(0);
  return rollout;
}

TEST(Rollout, NobodySwitchesBeforeAllHaveTheRelease) {
  Rollout rollout = three_hosts();
  EXPECT_TRUE(rollout.mark("a", Stage::kPrepared, 0));
  EXPECT_TRUE(rollout.mark("c", Stage::kPrepared, 0));
  EXPECT_FALSE(rollout.mark("a", Stage::kSwitching, 0));
  EXPECT_TRUE(rollout.mark("b", Stage::kPrepared, 0));
  EXPECT_TRUE(rollout.mark("b", Stage::kSwitching, 0));
  EXPECT_FALSE(rollout.mark("a", Stage::kSwitching, 0));
}

TEST(Rollout, AnAbsentHostIsDroppedUnlessTheNewReleaseMayBeTheCause) {
  Rollout rollout = three_hosts();
  EXPECT_FALSE(rollout.drop_absent({}, 0));
  for (const char* host : {"a", "b"}) rollout.mark(host, Stage::kPrepared, 0);
  EXPECT_TRUE(rollout.drop_absent({"a", "b"}, 0));
  EXPECT_TRUE(rollout.mark("a", Stage::kSwitching, 0));
  EXPECT_FALSE(rollout.drop_absent({"b"}, 0));
  rollout.expire("", rollout.due_ms);
  EXPECT_TRUE(rollout.drop_absent({"b"}, 0));
  EXPECT_EQ(rollout.state, State::kReverted);
}

TEST(Rollout, EndsByItsDeadlinesWhenNobodyActs) {
  Rollout rollout = three_hosts();
  for (const char* host : {"a", "b", "c"}) rollout.mark(host, Stage::kPrepared, 0);
  rollout.mark("a", Stage::kSwitching, 0);
  EXPECT_FALSE(rollout.expire("", rollout.due_ms - 1));
  EXPECT_TRUE(rollout.expire("silent", rollout.due_ms));
  EXPECT_EQ(rollout.state, State::kReverting);
  EXPECT_TRUE(rollout.expire("", rollout.due_ms));
  EXPECT_EQ(rollout.state, State::kFailed);
  EXPECT_EQ(rollout.cause, "a: the deadline passed: silent; the revert stopped at a: the deadline passed");
}

TEST(Rollout, NoOrderOfChangesStopsTwoHostsOrChangesAFinalState) {
  std::set<State> reached;
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    Rollout rollout = three_hosts();
    for (int i = 0; i < 300; ++i) {
      const bool was_active = rollout.active();
      const std::string host(1, static_cast<char>('a' + random() % 3));
      const bool changed = random() % 60 == 0 ? rollout.abandon(host, "why", i)
                                              : rollout.mark(host, static_cast<Stage>(random() % 7), i);
      ASSERT_TRUE(was_active || !changed) << seed;
      ASSERT_LE(std::ranges::count_if(rollout.steps, &Step::busy), 1) << seed;
      ASSERT_EQ(rollout.active(), rollout.turn() != nullptr) << seed;
    }
    const auto deployed = std::ranges::count(rollout.steps, Stage::kDeployed, &Step::state);
    if (rollout.state != State::kFailed && !rollout.active()) {
      EXPECT_EQ(deployed, rollout.state == State::kDeployed ? 3 : 0) << seed;
    }
    reached.insert(rollout.state);
  }
  for (const State state : {State::kDeployed, State::kReverted, State::kRefused, State::kFailed})
    EXPECT_TRUE(reached.contains(state)) << word_for(state);
}

TEST(Release, EverySignedFieldIsCovered) {
  const KeyPair pair = generate_key();
  Release release{.target = "shop", .digest = std::string(64, 'a'), .size = 5, .label = "1"};
  sign(release, pair.secret + "\r\n");
  EXPECT_EQ(release.key, pair.key);
  verify(Json(release).get<Release>(), "shop");
  std::vector<Release> changed(6, release);
  changed[0].target = "members";
  changed[1].digest[0] = 'b';
  changed[2].size = 6;
  changed[3].label = "2";
  changed[4].same_format = true;
  changed[5].key = generate_key().key;
  for (const Release& each : changed) EXPECT_THROW(verify(each, each.target), aspen::Error);
  release.digest = "../" + std::string(61, 'a');
  EXPECT_THROW(sign(release, pair.secret), aspen::BadRequest);
}

TEST(Release, KeyFilesMayHaveCommentsAndWindowsLineEnds) {
  const std::string first = generate_key().key, second = generate_key().key;
  EXPECT_EQ(parse_keys("\xEF\xBB\xBF# ours\r\n" + first + " # Ada\r\n\r\n" + second, "f"),
            (aspen::Strings{first, second}));
  EXPECT_THROW(parse_keys("# none\n", "f"), aspen::UsageError);
  EXPECT_THROW(parse_keys(first + "0", "f"), aspen::UsageError);
}

}  // namespace
}  // namespace deploy
