#include <gmock/gmock.h>

#include "core/module/scope_work.h"
#include "core/modules/jobs/board/flow_rows.h"
#include "core/node/test_machine.h"

namespace aspen::coord::board {
namespace {

constexpr const char* kOuterScope = "0123456789abcdef";

// A kind of workflows with one worker.
class Family : public TestMachine {
 public:
  explicit Family(uint32_t version = kv::kClusterVersionMax) : TestMachine(version) {
    Step step = make_step("k", Open{.workflow = true});
    step.claim = worker = {grant(), 1};
    EXPECT_TRUE(run(step));
  }
  Outcome one(Operation operation) {
    const StepReply reply = run(make_step("k", Batch{{std::move(operation)}})).value();
    advance(kMillisecond);
    return codec::decode<Reply>(reply.data, "reply")->outcomes.at(0);
  }
  Receipt take() { return one(Take{worker, 1}).deliveries.at(0).receipt; }
  // Submits a job, and returns the lease that owns it.
  kv::LeaseId submit_for(const Request& owner) {
    Step step = make_step("k", owner);
    step.claim = {grant(), 1};
    EXPECT_TRUE(run(step));
    one(Submit{{""}});
    return step.claim.lease;
  }
  JobRow job(uint64_t id) const {
    const auto row = machine->get({.key = row_key("k", Table::job, sortable(id))}, kv::Keyspace::system);
    return codec::decode<JobRow>(row->record->value, "job").value();
  }
  // Stops the first job, and says whether its owners have to wait.
  bool is_awaited() { return one(Stop{1, "a test"}).changed; }
  // A running line of descendants, whose ancestors have all succeeded.
  Receipt descend(int generations) {
    one(Submit{{""}});
    Receipt last = take();
    for (int i = 0; i < generations; ++i) {
      EXPECT_FALSE(one(Spawn{last, "1 child", "k"}).refusal);
      const Receipt child = take();
      one(Finish{worker, std::exchange(last, child)});
    }
    return last;
  }

  ClaimId worker;
};

TEST(Holds, AJobIsAwaitedUntilItsLastDescendantHasReturned) {
  Family family;
  const Receipt last = family.descend(1);
  EXPECT_TRUE(family.job(1).ended());
  EXPECT_TRUE(family.is_awaited());
  family.one(Finish{family.worker, last, Ending::release});
  EXPECT_FALSE(family.is_awaited());
}

TEST(Holds, AWorkersEndReleasesItsHandlers) {
  Family family;
  family.one(Submit{{""}, false, {.attempts_max = 1, .timeout = kSecond}});
  family.take();
  family.advance(2 * kSecond);
  EXPECT_TRUE(family.job(1).ended());
  EXPECT_TRUE(family.is_awaited());
  family.expire(family.worker.lease);
  family.advance();
  EXPECT_FALSE(family.is_awaited());
}

TEST(Holds, AnEarlierClusterVersionStoresNone) {
  Family family(kv::kClusterVersionDescendants - 1);
  family.descend(1);
  for (const kv::KeyRecord& row : family.rows()) {
    for (const Table table : {Table::holds, Table::handler})
      EXPECT_FALSE(row.key.starts_with(row_key("k", table)));
  }
}

TEST(Heirs, ACompensationsChildHasTheLimitButOutlastsTheRevocation) {
  Family family;
  Submit heir{{""}};
  heir.set_rights({.paths = {"/srv/a"}});
  heir.submitter.emplace(module::Author{{"ticket-a"}});
  family.one(heir);
  const Receipt first = family.take();
  family.one(Record{first, "1 reserve", StepRole::compensable});
  family.one(Spawn{first, "1 child", "other"});
  family.one(Finish{family.worker, first, Ending::rejection});
  family.one(Spawn{family.take(), "2 child", "other"});
  for (const uint64_t id : {1, 2}) {
    const auto row =
        family.machine->get({row_key("other", Table::rights, sortable(id))}, kv::Keyspace::system);
    const RightsRow given = codec::decode<RightsRow>(row->record->value, "rights").value();
    EXPECT_EQ(given.rights, *heir.rights);
    EXPECT_EQ(given.submitter.tickets.empty(), id == 2);
  }
}

TEST(Answers, AnOldOneYieldsToANewOneAndTheJobsSizeFollows) {
  Family family;
  family.one(Submit{{""}});
  const Receipt run = family.take();
  const auto count = [&family](const Bytes& rest) {
    const Bytes prefix = row_key("k", Table::flow, rest);
    return family.machine->range({prefix, prefix_end(prefix)}, kv::Keyspace::system)->entries.size();
  };
  for (uint32_t number = 1; number <= 3; ++number) {
    EXPECT_EQ(family.one(Ask{{1, "add"}}).first_id, number);
    const Change answer{{.kind = EntryKind::note, .turn = number, .value = {Bytes(10'000, 'r')}}, Answer()};
    EXPECT_FALSE(family.one(Advance{run, number - 1, {answer, answer}}).refusal);
    EXPECT_EQ(count(answer_prefix(1) + sortable(number)), 1U);
    if (number == 2) family.advance(kAnswerTime);
  }
  EXPECT_EQ(count(answer_prefix(1)), 1U);
  EXPECT_LT(family.job(1).extra_bytes, 15'000U);
}

TEST(Owners, ALeapOfTheClockEndsNoWaitForInnerWork) {
  Family family;
  const kv::LeaseId outer = family.submit_for(OwnInScope{kOuterScope, "the outer scope"});
  family.submit_for(OwnInScope{fmt::format("{0}/{0}", kOuterScope), "the inner scope"});
  family.expire(outer);
  family.advance();
  family.advance(100 * module::kInnerTime);
  EXPECT_FALSE(family.job(1).ended());
  for (DurationNs waited = 0; waited < 2 * module::kInnerTime; waited += kSecond / 10)
    family.advance(kSecond / 10);
  EXPECT_TRUE(family.job(1).ended());
}

TEST(Owners, ADeadlineEndsAJobWhoseLeaseLasts) {
  Family family;
  family.submit_for(OwnUntil{{kOuterScope, "its scope has ended"}, kSecond, "it is late"});
  family.advance(kSecond / 2);
  EXPECT_FALSE(family.job(1).ended());
  family.advance(kSecond);
  EXPECT_THAT(family.job(1).error, testing::EndsWith("it is late"));
}

}  // namespace
}  // namespace aspen::coord::board
