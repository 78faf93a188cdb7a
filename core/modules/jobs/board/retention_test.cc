#include <gmock/gmock.h>

#include "core/modules/jobs/board/rows.h"
#include "core/node/test_machine.h"

namespace aspen::coord::board {
namespace {

class RetentionTest : public testing::Test {
 protected:
  static constexpr uint64_t kCapacity = 1U << 20;

  RetentionTest() { cluster.objects_bytes_max = kCapacity; }
  Outcome run(Operation operation, const std::string& kind = "k") {
    const StepReply reply = cluster.run(make_step(kind, Batch{{std::move(operation)}})).value();
    cluster.advance(kMillisecond);
    return codec::decode<Reply>(reply.data, "reply")->outcomes.at(0);
  }
  uint64_t submit(DurationNs retention, const std::string& dedup_id = {}, const std::string& kind = "k") {
    return run(Submit{.payloads = {Bytes(10'000, 'p')},
                      .policy = {.retention = retention},
                      .dedup_id = dedup_id},
               kind)
        .first_id;
  }
  uint64_t finish(DurationNs retention, const std::string& dedup_id = {}, const std::string& kind = "k") {
    const uint64_t id = submit(retention, dedup_id, kind);
    run(Cancel{id}, kind);
    return id;
  }
  size_t rows(const Bytes& prefix) const {
    return cluster.machine->range({prefix, prefix_end(prefix)}, kv::Keyspace::system)->entries.size();
  }
  bool has(uint64_t id) const { return rows(row_key("k", Table::job, sortable(id))) == 1; }

  TestMachine cluster;
};

TEST_F(RetentionTest, TheResultsThatEndedFirstGoFirst) {
  const uint64_t slow = submit(100 * kSecond);
  std::vector<uint64_t> ended;
  for (int i = 0; i < 200; ++i) {
    ended.push_back(finish((1000 - i) * kSecond));
    if (i == 190) run(Cancel{ended.emplace_back(slow)});
  }
  const auto is_gone = [this](uint64_t id) { return !has(id); };
  EXPECT_TRUE(std::ranges::is_partitioned(ended, is_gone));
  EXPECT_NEAR(rows(row_key("k", Table::job)), 50, 3) << "half of the capacity";
  EXPECT_EQ(rows(row_key("k", Table::cut)), 1U);
}

TEST_F(RetentionTest, ADedupIdOutlivesItsResultUntilItsRetentionEnds) {
  const uint64_t first = finish(100 * kSecond, "order");
  while (has(first)) finish(10 * kSecond);
  cluster.advance(90 * kSecond);
  EXPECT_EQ(submit(kSecond, "order"), first);
  cluster.advance(12 * kSecond);
  EXPECT_EQ(rows(row_key("k", Table::job).substr(0, 3)), 0U) << "nothing is left";
  EXPECT_GT(submit(kSecond, "order"), first);
}

TEST_F(RetentionTest, DedupIdsLeaveSpaceForResultsAndOtherKindsUntilAPurge) {
  for (const size_t length : {1, 200}) {
    const auto id = [length](int number) { return std::string(length, 'i') + std::to_string(number); };
    const uint64_t first = finish(1000 * kSecond, id(0));
    int number = 1;
    while (finish(1000 * kSecond, id(number)) != 0) ASSERT_LT(++number, 10'000);
    EXPECT_GT(number, 500);
    EXPECT_GE(rows(row_key("k", Table::job)), 10U);
    EXPECT_EQ(submit(kSecond, id(0)), first);
    EXPECT_NE(finish(kSecond, "new", id(0)), 0U);
    for (bool more = true; more;) more = run(Purge{{}, cluster.now}).changed;
    EXPECT_GT(finish(kSecond, id(0)), first);
    cluster.advance(1002 * kSecond);
  }
}

TEST_F(RetentionTest, AResultStaysUntilItsDependentsHaveEnded) {
  Step open = make_step("k", Open{});
  open.claim = {cluster.grant(), 1};
  ASSERT_TRUE(cluster.run(open));
  for (const bool ends_first : {false, true}) {
    const uint64_t needed = submit(1000 * kSecond);
    const auto succeed = [&] {
      run(Finish{open.claim, run(Take{open.claim, 1}).deliveries.at(0).receipt, Ending::success});
    };
    if (ends_first) succeed();
    const uint64_t reader = run(Submit{.payloads = {""}, .after = {{"k", needed}}}, "sum").first_id;
    if (!ends_first) succeed();
    for (const bool stays : {true, true, false}) {
      if (!stays) run(Cancel{reader}, "sum");
      cluster.advance(61 * kSecond);
      for (int i = 0; i < 100; ++i) finish(1000 * kSecond);
      EXPECT_EQ(has(needed), stays);
    }
  }
  cluster.advance(1002 * kSecond);
  EXPECT_EQ(rows(row_key("k", Table::job).substr(0, 3)), 0U) << "nothing is left";
}

TEST_F(RetentionTest, KindsShareTheSpaceAndLeaveSomeForNewWork) {
  for (int i = 0; i < 400; ++i) finish(1000 * kSecond, {}, std::to_string(i < 100 ? 0 : i % 4));
  for (const char* kind : {"0", "1", "2", "3"}) EXPECT_NEAR(rows(row_key(kind, Table::job)), 16, 3);
  for (int i = 0; i < 25; ++i) EXPECT_NE(submit(kSecond), 0U);
}

TEST_F(RetentionTest, JobsOfAnEarlierVersionGoBeforeNewOnes) {
  cluster = TestMachine(kv::kClusterVersionTeams);
  cluster.objects_bytes_max = kCapacity;
  for (int i = 0; i < 80; ++i) finish(1000 * kSecond);
  EXPECT_EQ(rows(row_key("k", Table::job)), 80U);
  EXPECT_EQ(rows(row_key("k", Table::age)), 0U);
  cluster.apply({.kind = kv::Command::Kind::raise_version, .cluster_version = kv::kClusterVersionMax});
  for (int i = 0; i < 10; ++i) finish(10 * kSecond);
  EXPECT_FALSE(has(1));
  EXPECT_EQ(rows(row_key("k", Table::age)), 10U);
}

}  // namespace
}  // namespace aspen::coord::board
