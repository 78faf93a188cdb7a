#include "core/modules/channel/retained.h"

#include <gtest/gtest.h>

namespace aspen::channel {
namespace {

class RetainedTest : public testing::Test {
 protected:
  RetainedTest() { policies_.assign({{.pattern = "*", .retain = 2}}); }

  static Message numbered(const char* channel, uint64_t sequence) { return {channel, "", {}, 0, sequence}; }
  // Each message's channel and sequence, and then the cuts.
  std::string found(std::string_view pattern) const {
    const Retained::Found all = retained_.find(pattern, [](const std::string&) { return true; });
    std::string text;
    for (const auto& kept : all.messages)
      text += fmt::format("{}{} ", kept->message.channel, kept->message.sequence);
    for (const Cut& cut : all.cuts) text += fmt::format("{}-{} ", cut.pattern, cut.count);
    return text;
  }
  // The tens of the sequence choose the publisher.
  static void store(Retained& at, uint64_t sequence, int second) {
    at.add({"a", "", {}, sequence / 10, sequence}, kMembersShare, (100 + second) * kSecond);
  }
  void merge() {
    auto copy = other_.find("*", [](const std::string&) { return true; }).messages;
    for (const auto& kept : copy) retained_.backdate(sighting_of(*kept));
    for (const Sighting& seen : other_.replaced()) retained_.backdate(seen);
    for (; !copy.empty(); copy.pop_back()) retained_.adopt(*copy.back());
    for (const Sighting& seen : other_.replaced()) retained_.note_replaced(seen);
  }

  PolicyTable policies_;
  Retained other_{policies_, kMessageBytesMax};
  Retained retained_{policies_, 3 * retained_cost(numbered("a", 1))};
};

TEST_F(RetainedTest, ACutIsKnownUntilNewerMessagesReplaceIt) {
  uint64_t sequence = 0;
  for (const char* channel : {"a", "b", "b", "b"}) retained_.add(numbered(channel, ++sequence));
  EXPECT_EQ(found("*"), "a1 b3 b4 ");
  retained_.add(numbered("c", 5));
  EXPECT_EQ(found("*"), "b3 b4 c5 a-1 ");
  EXPECT_EQ(found("c"), "c5 ");
  retained_.add(numbered("a", 6));
  retained_.add(numbered("a", 7));
  EXPECT_EQ(found("*"), "c5 a6 a7 b-2 ");
  policies_.assign({});
  retained_.on_policies_changed();
  EXPECT_EQ(found("*"), "");
}

TEST_F(RetainedTest, AMessageThatExceedsTheLimitDisplacesNoOther) {
  retained_.add(numbered("a", 1));
  Message large = numbered("b", 2);
  large.data = Bytes(3 * retained_cost(large), 'x');
  retained_.add(std::move(large));
  EXPECT_EQ(found("*"), "a1 b-1 ");
}

TEST_F(RetainedTest, ACopyGoesBeforeWhatArrivedDirectlyAndRepeatsNothing) {
  retained_.add(numbered("a", 2));
  for (const Message& one : {numbered("b", 3), numbered("a", 2), numbered("a", 1)}) retained_.adopt({one});
  retained_.adopt_cut({"c", 1});
  retained_.adopt_cut({"c", 1});
  retained_.add(numbered("b", 3));
  EXPECT_EQ(found("a"), "a1 a2 ");
  EXPECT_EQ(found("b"), "b3 ");
  EXPECT_EQ(found("c"), "c-1 ");
}

TEST_F(RetainedTest, AMergeKeepsTheNewestOfBothSidesOnce) {
  store(retained_, 10, 1);
  store(other_, 10, 1);
  store(retained_, 20, 2);
  store(other_, 30, 3);
  for (int round = 0; round < 2; ++round) {
    merge();
    EXPECT_EQ(found("a"), "a20 a30 ");
  }
}

TEST_F(RetainedTest, AReplacedMessageThatArrivesLateStaysReplaced) {
  for (const int second : {1, 2, 3, 4}) store(other_, 10 * static_cast<uint64_t>(second), second);
  store(retained_, 10, 9);
  merge();
  store(retained_, 20, 10);
  store(retained_, 30, 10);
  EXPECT_EQ(found("a"), "a30 a40 ");
}

TEST_F(RetainedTest, AMemberThatWasAwayBringsNoOldMessageBack) {
  for (const int second : {1, 2, 3}) store(retained_, 10 * static_cast<uint64_t>(second), second);
  store(other_, 10, 9);
  merge();
  EXPECT_EQ(found("a"), "a20 a30 ");
}

TEST_F(RetainedTest, MessagesGoIfOnlyNewPoliciesRetainThem) {
  const auto drops = [this](std::vector<Policy> policies) {
    policies_.assign(std::move(policies));
    return retained_.on_policies_changed();
  };
  EXPECT_FALSE(drops({{.pattern = "*", .retain = 2, .created = 1}}));
  retained_.add(numbered("a", 1));
  retained_.add(numbered("b", 2));
  EXPECT_FALSE(
      drops({{.pattern = "*", .retain = 2, .created = 1}, {.pattern = "a", .retain = 1, .created = 2}}));
  EXPECT_EQ(found("*"), "a1 b2 ");
  EXPECT_TRUE(
      drops({{.pattern = "*", .retain = 2, .created = 4}, {.pattern = "a", .retain = 1, .created = 2}}));
  EXPECT_EQ(found("*"), "a1 ");
  EXPECT_FALSE(drops({{.pattern = "*", .retain = 2, .created = 4}}));
  EXPECT_EQ(found("*"), "a1 ");
}

TEST_F(RetainedTest, WrongClocksDoNotReorderAPublisherOrHideLaterMessages) {
  store(retained_, 11, 0);
  store(other_, 12, -50);
  merge();
  EXPECT_EQ(found("a"), "a11 a12 ");
  store(other_, 20, 50);
  merge();
  store(retained_, 30, 1);
  EXPECT_EQ(found("a"), "a20 a30 ");
}

TEST_F(RetainedTest, ReplacedSeriesLevelOff) {
  for (uint64_t i = 1; i < Retained::kReplacedMax + 9; ++i) store(retained_, 10 * i, 0);
  EXPECT_EQ(retained_.replaced().size(), Retained::kReplacedMax);
}

TEST_F(RetainedTest, TheNextHostOfADaemonRepeatsNoOutputThatWasCopied) {
  const auto output = [](uint64_t host, uint64_t number) {
    return Message{.channel = "a",
                   .session = host,
                   .sequence = number,
                   .kind = MessageKind::redelivered,
                   .stamp = Stamp{"d", 1, number}};
  };
  retained_.adopt({output(1, 2)});
  for (const uint64_t number : {1, 2}) retained_.add(output(2, number));
  EXPECT_EQ(found("a"), "a2 ");
  retained_.add(output(2, 3));
  EXPECT_EQ(found("a"), "a2 a3 ");
}

}  // namespace
}  // namespace aspen::channel
