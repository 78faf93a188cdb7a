#include "core/modules/daemon/actors/output_backlog.h"

#include <gmock/gmock.h>

namespace aspen::daemon {
namespace {

struct OutputBacklogTest : testing::Test {
  bool hosted = true;
  OutputBacklog backlog{[this](const std::string& kind) { return hosted || kind != "mailer"; }};
  const ActorMessage mail{ActorEffect::tell, "mailer", "one"};
};

TEST_F(OutputBacklogTest, AKindWithoutAHostWakesNobodyAndDelaysNoOther) {
  hosted = false;
  EXPECT_FALSE(backlog.begin("order/1", mail, 0));
  EXPECT_TRUE(backlog.begin("order/1", {ActorEffect::tell, "stock", "tea"}, 0));
  EXPECT_THAT(backlog.take_ready(kSecond, 10), testing::IsEmpty());
  hosted = true;
  EXPECT_THAT(backlog.take_ready(kSecond, 10), testing::ElementsAre("order/1"));
  EXPECT_FALSE(backlog.has_waiting());
}

TEST_F(OutputBacklogTest, AReceiverThatFailedIsTriedByOneSenderUntilItAnswers) {
  ASSERT_TRUE(backlog.begin("a", mail, 0));
  backlog.end("a", mail, false, 0);
  for (const char* actor : {"b", "c", "d"}) EXPECT_FALSE(backlog.begin(actor, mail, 0));
  EXPECT_TRUE(backlog.begin("b", {ActorEffect::tell, "mailer", "two"}, 0));
  EXPECT_THAT(backlog.take_ready(0, 10), testing::IsEmpty());
  EXPECT_THAT(backlog.take_ready(kSecond, 10), testing::ElementsAre("a"));
  ASSERT_TRUE(backlog.begin("a", mail, kSecond));
  backlog.end("a", mail, true, kSecond);
  EXPECT_THAT(backlog.take_ready(kSecond, 10), testing::ElementsAre("b", "c"));
}

TEST_F(OutputBacklogTest, OnlyAnActorsLatestTimerCounts) {
  backlog.set_timer("a", 5);
  backlog.set_timer("a", 20);
  backlog.set_timer("b", 10);
  EXPECT_THAT(backlog.take_due(10, 10), testing::ElementsAre("b"));
  backlog.set_timer("a", kNever);
  EXPECT_FALSE(backlog.has_waiting());
}

}  // namespace
}  // namespace aspen::daemon
