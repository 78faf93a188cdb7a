#include <gtest/gtest.h>

#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/policy.h"
#include "core/node/test_machine.h"

namespace aspen::coord::board {
namespace {

constexpr DurationNs kKeptDay = kRetentionDefault;

// A job kind with one worker.
class ServedKind : public TestMachine {
 public:
  explicit ServedKind(uint32_t version = kv::kClusterVersionMax) : TestMachine(version) {
    Step step = make_step("k", Open{});
    step.claim = worker_ = {grant(), 1};
    EXPECT_TRUE(run(step));
  }
  Outcome one(Operation operation) {
    const StepReply reply = run(make_step("k", Batch{{std::move(operation)}})).value();
    advance(kMillisecond);
    return codec::decode<Reply>(reply.data, "reply")->outcomes.at(0);
  }
  uint64_t submit(const jobs::HookOptions& options = {}, const std::string& dedup_id = {}) {
    return one(Submit{.payloads = {Bytes(10'000, 'p')},
                      .policy = jobs::check_policy(options).value(),
                      .dedup_id = dedup_id})
        .first_id;
  }
  // False if no job is ready.
  bool attempt(Ending ending) {
    const Outcome taken = one(Take{worker_, 1});
    for (const Delivery& delivery : taken.deliveries) one(Finish{worker_, delivery.receipt, ending});
    return !taken.deliveries.empty();
  }
  uint64_t end_one(Ending ending, const jobs::HookOptions& options = {}, const std::string& dedup_id = {}) {
    const uint64_t id = submit(options, dedup_id);
    EXPECT_TRUE(attempt(ending));
    return id;
  }
  size_t count(const Bytes& prefix = row_key("k", Table::job).substr(0, 3)) const {
    return machine->range({prefix, prefix_end(prefix)}, kv::Keyspace::system)->entries.size();
  }
  bool has(uint64_t id) const { return count(row_key("k", Table::job, sortable(id))) == 1; }

 private:
  ClaimId worker_;
};

TEST(KeptJobs, AFailureOutlastsTheDefaultRetentionButItsDedupIdDoesNot) {
  ServedKind kind;
  const uint64_t failed = kind.end_one(Ending::rejection, {}, "daily");
  const uint64_t left = kind.end_one(Ending::rejection);
  const uint64_t stated = kind.end_one(Ending::rejection, {.retention = kKeptDay});
  const uint64_t succeeded = kind.end_one(Ending::success);
  EXPECT_EQ(kind.submit({}, "daily"), failed);
  kind.advance(13 * kKeptDay);
  EXPECT_TRUE(kind.has(left));
  EXPECT_FALSE(kind.has(stated) || kind.has(succeeded));
  const uint64_t next = kind.end_one(Ending::success, {}, "daily");
  EXPECT_FALSE(kind.one(Retry{failed}).refusal);
  EXPECT_TRUE(kind.attempt(Ending::success));
  kind.one(Purge{{failed}, kind.now});
  EXPECT_EQ(kind.submit({}, "daily"), next);
  kind.advance(2 * kKeptDay);
  EXPECT_EQ(kind.count(), 0U);
}

TEST(KeptJobs, AnEarlierClusterVersionKeepsAFailureForADay) {
  ServedKind kind(kv::kClusterVersionKeptWork - 1);
  kind.end_one(Ending::rejection);
  kind.advance(kKeptDay + (2 * kSecond));
  EXPECT_EQ(kind.count(), 0U);
}

TEST(KeptJobs, TheKindsSettingAlsoExtendsAStatedRetention) {
  ServedKind kind;
  kind.one(Configure{.failed_retention = 100 * kSecond});
  const uint64_t failed = kind.end_one(Ending::rejection, {.retention = kSecond});
  kind.advance(99 * kSecond);
  EXPECT_TRUE(kind.has(failed));
  kind.advance(3 * kSecond);
  EXPECT_FALSE(kind.has(failed));
}

TEST(KeptJobs, NoShortRetentionAppliesToAJobThatARevocationCancelled) {
  ServedKind kind;
  kind.one(Configure{.failed_retention = 2 * kSecond});
  Batch batch{{Submit{.payloads = {"p"}, .policy = {.retention = kSecond}, .delay = kSecond}}, true};
  batch.author.emplace(module::Author{{"ticket-a"}});
  ASSERT_TRUE(kind.run(make_step("k", batch)));
  ASSERT_TRUE(kind.write({{.key = module::revoked_key("ticket-a")}}));
  kind.advance(2 * kSecond);
  kind.advance(13 * kKeptDay);
  EXPECT_TRUE(kind.has(1));
  kind.advance(2 * kKeptDay);
  EXPECT_FALSE(kind.has(1));
}

TEST(KeptJobs, FailuresYieldTheirSpaceLastButCannotFillIt) {
  ServedKind kind;
  kind.objects_bytes_max = 1U << 20;
  const uint64_t rare = kind.end_one(Ending::rejection);
  for (int i = 0; i < 120; ++i) kind.end_one(Ending::success);
  EXPECT_TRUE(kind.has(rare));
  for (int i = 0; i < 120; ++i) kind.end_one(Ending::rejection, {}, std::to_string(i));
  EXPECT_LT(kind.count(row_key("k", Table::job)), 55U);
  kind.advance(15 * kKeptDay);
  EXPECT_EQ(kind.count(), 0U);
}

TEST(KeptJobs, StatedAttemptsWinOverTheTimeForRetries) {
  ServedKind kind;
  kind.one(Configure{.retry_for = 600 * kSecond});
  for (const auto& [stated, expected] : std::map<uint32_t, uint32_t>{{0, 11}, {1, 1}, {3, 3}}) {
    kind.submit({.attempts_max = stated});
    uint32_t attempts = 0;
    for (; kind.attempt(Ending::failure); ++attempts) kind.advance(kBackoffMax);
    EXPECT_EQ(attempts, expected);
  }
}

TEST(KeptJobs, ASerialScheduleHasOneUnfinishedJob) {
  ServedKind kind;
  const SetSchedule plan{.name = "s", .every = kSecond};
  const auto jobs_after_three_ticks = [&kind] {
    for (int i = 0; i < 3; ++i) kind.advance(kSecond);
    return kind.count(row_key("k", Table::job));
  };
  kind.one(SetSerialSchedule{plan});
  EXPECT_EQ(jobs_after_three_ticks(), 1U);
  kind.attempt(Ending::success);
  EXPECT_EQ(jobs_after_three_ticks(), 2U);
  kind.one(plan);
  EXPECT_EQ(jobs_after_three_ticks(), 5U);
}

}  // namespace
}  // namespace aspen::coord::board
