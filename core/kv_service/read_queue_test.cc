#include "core/kv_service/read_queue.h"

#include "core/rt/test_world.h"

namespace aspen::node {
namespace {

struct ReadQueueTest : testing::Test, rt::TestWorld {
  static constexpr size_t kLargeReply = ReadQueue::kBytesMax / 2;

  void read(uint64_t id, size_t bytes, TimeNs deadline = kNever) {
    const auto run = [this, id, bytes](ReadQueue::Respond done) {
      ++runs[id];
      done({Bytes(bytes, 'v'), std::nullopt});
    };
    const auto respond = [this, id](const Response& response) {
      (response.body ? answered : refused).insert(id);
      unsent += response.body ? response.body->size() : 0;
    };
    reads->add(std::make_shared<ReadQueue::Read>(id, deadline, 1, run, respond));
  }

  size_t unsent = 0;
  std::map<uint64_t, int> runs;
  std::set<uint64_t> answered;
  std::set<uint64_t> refused;
  std::shared_ptr<ReadTurns> turns = std::make_shared<ReadTurns>(executor);
  std::shared_ptr<ReadQueue> reads = std::make_shared<ReadQueue>(turns, [this] { return unsent; });
};

TEST_F(ReadQueueTest, LargeReadsWaitForTheStreamAndSmallOnesPass) {
  for (uint64_t id = 1; id <= 7; ++id) read(id, id == 5 ? 10 : kLargeReply);
  ASSERT_TRUE(run_for(kSecond));
  EXPECT_EQ(answered, (std::set<uint64_t>{1, 5}));
  for (const size_t count : {3, 4, 5, 6, 7}) {
    unsent = 0;
    ASSERT_TRUE(run_for(kSecond));
    EXPECT_EQ(answered.size(), count);
  }
  for (const auto& [id, count] : runs) EXPECT_LE(count, 2);
}

TEST_F(ReadQueueTest, ManyCallersShareOneIterationsBudget) {
  std::vector<std::shared_ptr<ReadQueue>> callers;
  for (uint64_t id = 1; id <= 10; ++id) {
    reads = callers.emplace_back(std::make_shared<ReadQueue>(turns, [] { return 0; }));
    read(id, kLargeReply);
  }
  EXPECT_EQ(answered.size(), 1U);
  executor.turn();
  EXPECT_EQ(answered.size(), 2U);
  ASSERT_TRUE(run());
  EXPECT_EQ(answered.size(), 10U);
}

TEST_F(ReadQueueTest, AReadThatWasGivenUpDoesNotRun) {
  unsent = ReadQueue::kBytesMax;
  read(1, kLargeReply);
  read(2, kLargeReply, executor.now());
  reads->withdraw(1);
  ASSERT_TRUE(run());
  read(3, kLargeReply);
  reads->close();
  EXPECT_EQ(refused.size(), 3U);
  EXPECT_TRUE(runs.empty());
}

}  // namespace
}  // namespace aspen::node
