// Writes of several groups on a disk that has no room for all of them.
#include "core/raft/log_writer.h"

#include "core/raft/limits.h"
#include "core/raft/test_log.h"
#include "core/raft/test_loop.h"
#include "core/raft/test_node.h"

namespace aspen::raft {
namespace {

using testing::entry;

class LogWriterTest : public ::testing::Test, public TestLoop {
 protected:
  using Outcome = std::optional<Result<>>;

  void SetUp() override {
    log_.open_log(loop_, 7);
    ASSERT_TRUE(done(write(*log_.log, {.hard_state = HardState{1, 0}})));
  }
  void TearDown() override { log_.close_log(); }

  std::shared_ptr<Outcome> write(LogStore& store, LogWrite write) {
    auto outcome = std::make_shared<Outcome>();
    std::vector<LogWrite> writes;
    writes.push_back(std::move(write));
    store.write(std::move(writes), [outcome](Result<> result) { *outcome = std::move(result); });
    return outcome;
  }
  bool done(const std::shared_ptr<Outcome>& outcome) {
    return run_until([&] { return outcome->has_value(); }) && **outcome;
  }
  // Entries of so many bytes in all, in one write.
  LogWrite entries(size_t bytes) {
    LogWrite write;
    for (size_t at = 0; at < bytes; at += 1000) write.entries.push_back(entry(++last_, 1, Bytes(1000, 'x')));
    return write;
  }
  void fill_disk() { log_.disk.memory.bytes_max = log_.disk.memory.bytes_used(); }
  void make_room() { log_.disk.memory.bytes_max = ~uint64_t{0}; }
  void run_for(DurationNs duration) {
    const TimeNs end = env_.now() + duration;
    run_until([&] { return env_.now() >= end; });
  }

  TestLog log_;
  Index last_ = 0;
};

TEST_F(LogWriterTest, AWriteThatFindsNoRoomWaitsAndOthersDoNot) {
  LogStore other = *LogStore::open(*log_.writer, 2, 8);
  fill_disk();
  auto burst = write(*log_.log, entries(200'000));
  run_for(20 * kMillisecond);
  EXPECT_TRUE(done(write(other, {.hard_state = HardState{5, 8}})));
  EXPECT_FALSE(*burst);
  EXPECT_TRUE(log_.logs->short_of_room());
  make_room();
  EXPECT_TRUE(done(burst));
  auto stored = log_.logs->load(kGroup);
  ASSERT_TRUE(stored) << stored.error().to_string();
  EXPECT_EQ(stored->entries.size(), last_);
}

// It concerns what is durable already.
TEST_F(LogWriterTest, ACompactionPassesAWriteThatWaitsAndMakesRoomForIt) {
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(done(write(*log_.log, entries(60'000))));
  const SnapshotMeta upto{.index = last_, .term = 1, .config = {}, .time = 0};
  fill_disk();
  auto burst = write(*log_.log, entries(90'000));
  run_for(20 * kMillisecond);
  EXPECT_FALSE(*burst);
  EXPECT_TRUE(done(write(*log_.log, {.compact = upto})));
  EXPECT_TRUE(done(burst));
  auto stored = log_.logs->load(kGroup);
  ASSERT_TRUE(stored) << stored.error().to_string();
  EXPECT_EQ(stored->snapshot.index, upto.index);
  EXPECT_EQ(stored->entries.size(), last_ - upto.index);
}

// Whatever the journal finds out about its room meanwhile.
TEST_F(LogWriterTest, NoWaitEndsAsAFailure) {
  for (int round = 0; round < 3; ++round) {
    fill_disk();
    log_.disk.hold(true);
    auto burst = write(*log_.log, entries(100'000));
    run_for(limits::kLogMaintainPeriod);
    log_.disk.hold(false);
    run_for(20 * kMillisecond);
    EXPECT_FALSE(*burst) << (*burst)->error().to_string();
    make_room();
    EXPECT_TRUE(done(burst));
  }
}

TEST_F(LogWriterTest, WhoClosesDoesNotWait) {
  LogStore other = *LogStore::open(*log_.writer, 2, 8);
  fill_disk();
  auto burst = write(*log_.log, entries(200'000));
  auto others = write(other, {.entries = {entry(1, 1, Bytes(100'000, 'x'))}});
  run_for(20 * kMillisecond);
  log_.log->close();
  EXPECT_FALSE(done(burst));
  EXPECT_EQ((*burst)->error().applied, Applied::NO);
  EXPECT_FALSE(*others);
  other.close();
  EXPECT_FALSE(done(others));
}

}  // namespace
}  // namespace aspen::raft
