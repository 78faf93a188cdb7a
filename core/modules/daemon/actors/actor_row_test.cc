#include "core/modules/daemon/actors/actor_row.h"

#include <gtest/gtest.h>

namespace aspen::daemon {
namespace {

ActorCall numbered_call(uint64_t session, uint64_t sequence, WallNs stamp = 100) {
  return {.session = session, .sequence = sequence, .floor = sequence, .stamp = stamp};
}

TEST(ActorRow, ARepeatedCallGetsItsReplyUntilItsCallerMovesOn) {
  ActorRow row;
  EXPECT_FALSE(row.recall(numbered_call(1, 5)));
  row.remember(numbered_call(1, 5), {.data = "five"}, 0);
  EXPECT_EQ(std::get<Reply>(row.recall(numbered_call(1, 5)).value()).data, "five");
  row.remember(numbered_call(1, 9), {}, 0);
  EXPECT_EQ(row.sessions.at(0).receipts.size(), 1U);
  EXPECT_TRUE(row.recall(numbered_call(1, 7)));  // abandoned, so it must not run late
}

TEST(ActorRow, AForgottenCallerIsRefusedAndNeverRunsTwice) {
  ActorRow row;
  for (uint64_t session = 0; session <= kActorSessionsMax; ++session)
    row.remember(numbered_call(session, 1), {}, 0);
  row.trim(0);
  EXPECT_TRUE(std::holds_alternative<Expired>(row.recall(numbered_call(0, 1)).value()));
  EXPECT_TRUE(std::holds_alternative<Reply>(row.recall(numbered_call(1, 1)).value()));
  EXPECT_FALSE(row.recall(numbered_call(0, 2, 101)));
  row.trim(kActorSessionTime + 1);
  EXPECT_EQ(row.sessions.size(), kActorSessionsMin);
}

TEST(ActorRow, LargeRepliesLoseTheirDataButNotTheirReceipts) {
  ActorRow row;
  for (uint64_t session : {1U, 2U})
    row.remember(numbered_call(session, 1), {Bytes(kActorDataBytesMax, 'x')}, 0);
  row.trim(0);
  EXPECT_EQ(std::get<Reply>(row.recall(numbered_call(1, 1)).value()).error.value().applied, Applied::MAYBE);
  EXPECT_EQ(std::get<Reply>(row.recall(numbered_call(2, 1)).value()).data.size(), kActorDataBytesMax);
}

TEST(ActorRow, TimersKeepTheirScheduleAndAFailedOneIsTriedAgain) {
  ActorRow row;
  ASSERT_TRUE(row.apply({{.effect = ActorEffect::set_timer, .target = "t", .time = 10, .period = 10}}, 100));
  row.fire("t", false, 175);
  EXPECT_EQ(row.alarm(), 180);
  ASSERT_TRUE(row.apply({{.effect = ActorEffect::set_timer, .target = "t"}}, 200));
  for (uint32_t attempt = 1; attempt < kActorTimerAttempts; ++attempt) {
    EXPECT_FALSE(row.fire("t", true, 0));
    EXPECT_EQ(row.alarm(), kActorTimerRetryDelay << (attempt - 1));
  }
  EXPECT_TRUE(row.fire("t", true, 0));
  EXPECT_EQ(row.alarm(), kNever);
}

TEST(ActorRow, TooManyEffectsChangeNothing) {
  ActorRow row;
  EXPECT_FALSE(row.apply(std::vector<ActorMessage>(kActorPendingMax + 1), 0));
  EXPECT_EQ(codec::encode(row), codec::encode(ActorRow{}));
}

TEST(ActorRow, AWriterCannotNameAnothersPermissions) {
  const crypto::Membership team{.roles = crypto::kRoleClient, .scope = "team/"};
  ActorRow row{.outputs = std::vector<ActorMessage>(1)};
  EXPECT_FALSE(authorize_actor_row(team, codec::encode(row)));
  row.writer = Principal{};
  EXPECT_FALSE(authorize_actor_row(team, codec::encode(row)));
  row.writer = rights_of(team);
  EXPECT_TRUE(authorize_actor_row(team, codec::encode(row)));
}

TEST(ActorRow, AFullTableRefusesOnlyStampsThatItMayHaveForgotten) {
  ActorRow row;
  for (uint64_t caller = 1; caller <= kActorSessionsMax + 10; ++caller) {
    row.remember({.session = caller, .sequence = 1, .stamp = static_cast<WallNs>(caller)}, {}, 0);
    row.trim(0);
  }
  constexpr uint64_t kNewCaller = 9999, kForgottenCaller = 10;
  for (const uint64_t caller : {kNewCaller, kForgottenCaller}) {
    EXPECT_FALSE(row.recall({.session = caller, .sequence = 2, .stamp = 11, .repeated = true}));
    EXPECT_TRUE(row.recall({.session = caller, .sequence = 1, .stamp = 10, .repeated = true}));
  }
}

}  // namespace
}  // namespace aspen::daemon
