#include <gmock/gmock.h>

#include "core/modules/jobs/board/flow_rows.h"
#include "core/node/test_machine.h"

namespace aspen::coord::board {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class BoardTest : public testing::Test {
 protected:
  Outcome run(Operation operation, const char* kind = "k") {
    const auto reply = cluster_.run(make_step(kind, Batch{{std::move(operation)}}));
    EXPECT_TRUE(reply) << reply.error().to_string();
    return codec::decode<Reply>(reply.value().data, "reply")->outcomes.at(0);
  }
  uint64_t submit(Policy policy = {}, std::set<JobRef> after = {}, const char* kind = "k") {
    return run(Submit{.payloads = {"p"}, .policy = std::move(policy), .after = std::move(after)}, kind)
        .first_id;
  }
  ClaimId open(Tags tags = {}, bool workflow = false) {
    Step step = make_step("k", Open{{}, std::move(tags), workflow});
    step.claim = {cluster_.grant(), 1};
    EXPECT_TRUE(cluster_.run(step));
    return step.claim;
  }
  Delivery take(ClaimId worker) { return run(Take{worker, 1}).deliveries.at(0); }
  std::vector<uint64_t> take_ids(ClaimId worker) {
    std::vector<uint64_t> ids;
    for (const Delivery& one : run(Take{worker, kBatchJobsMax}).deliveries) ids.push_back(one.receipt.id);
    return ids;
  }
  JobRow job(uint64_t id, const char* kind = "k") {
    const auto got = cluster_.machine->get({row_key(kind, Table::job, sortable(id))}, kv::Keyspace::system);
    return codec::decode<JobRow>(got->record.value().value, "job").value();
  }
  std::optional<FailureRow> failure(uint64_t id, uint32_t attempt) {
    const auto got = cluster_.machine->get({failure_key("k", id, attempt)}, kv::Keyspace::system);
    if (!got->record) return std::nullopt;
    return codec::decode<FailureRow>(got->record->value, "failure").value();
  }
  std::string refusal(Operation operation) {
    const Outcome outcome = run(std::move(operation));
    return outcome.refusal ? outcome.refusal->message : "";
  }
  size_t job_rows() {
    return std::ranges::count_if(cluster_.rows(),
                                 [](const auto& row) { return row.key[0] == row_key("", Table::job)[0]; });
  }
  // The ticks of the jobs that a schedule of one second submits in an outage of 3.5 s and the second after
  // it.
  std::vector<int64_t> ticks_after_outage(Missed missed) {
    const WallNs start = cluster_.now;
    run(SetSchedule{.name = "s", .every = kSecond, .missed = missed});
    cluster_.advance(3500 * kMillisecond);
    cluster_.advance(500 * kMillisecond);
    std::vector<int64_t> ticks;
    for (const uint64_t id : take_ids(open())) ticks.push_back((job(id).tick - start) / kSecond);
    return ticks;
  }

  TestMachine cluster_;
};

TEST_F(BoardTest, DeliversByPriorityToWorkersWithTheTags) {
  for (const Policy& policy : {Policy{}, Policy{.rank = 200, .tags = {"gpu"}}, Policy{.rank = 101}, Policy{}})
    submit(policy);
  EXPECT_THAT(take_ids(open({"ssd"})), ElementsAre(3, 1, 4));
  EXPECT_THAT(take_ids(open({"gpu", "ssd"})), ElementsAre(2));
}

TEST_F(BoardTest, OnlyAnIdleWorkersSuccessMayWaitForTheNextCommit) {
  const ClaimId worker = open();
  const auto can_linger = [&](Operation operation) {
    const Step step = make_step("k", Batch{{std::move(operation), Take{worker, 1, 2}}});
    return cluster_.machine->extension()->can_linger(*cluster_.machine, to_op(step));
  };
  const uint64_t first = submit();
  const Receipt receipt = take(worker).receipt;
  EXPECT_TRUE(can_linger(Finish{worker, receipt}));
  EXPECT_FALSE(can_linger(Finish{worker, receipt, Ending::failure}));
  EXPECT_FALSE(can_linger(Submit{.payloads = {"p"}}));
  submit();
  EXPECT_FALSE(can_linger(Finish{worker, receipt})) << "a job is ready";
  take(worker);
  submit({}, {{"k", first}});
  EXPECT_FALSE(can_linger(Finish{worker, receipt})) << "a job is blocked";
}

TEST_F(BoardTest, HandsAJobToTheFirstMatchingWaiterAndRecallsItWithoutAnAttempt) {
  std::vector<ClaimId> workers;
  for (int i = 0; i < 8; ++i)
    EXPECT_NE(run(Take{workers.emplace_back(open(i >= 6 ? Tags{"gpu"} : Tags{})), 1, 2}).position, 0U);
  submit({.tags = {"gpu"}});
  EXPECT_EQ(job(1).worker, workers[6]);
  ASSERT_TRUE(
      cluster_.run({.name = object_name("k"), .claim = {workers[6].lease, 2}, .action = Step::Action::drop}));
  EXPECT_EQ(job(1).worker, workers[7]);
  EXPECT_EQ(job(1).attempt, 1U);
}

TEST_F(BoardTest, BacksOffAndFailsAfterTheLastAttempt) {
  const ClaimId worker = open();
  submit();
  for (const DurationNs backoff : {kSecond, 2 * kSecond}) {
    run(Finish{worker, take(worker).receipt, Ending::failure, {}, "boom"});
    cluster_.advance(backoff - 1);
    EXPECT_EQ(job(1).status, Status::delayed);
    cluster_.advance(1);
  }
  run(Finish{worker, take(worker).receipt, Ending::failure, {}, "boom"});
  EXPECT_EQ(job(1).status, Status::failed);
  EXPECT_EQ(job(1).error, "boom");
}

TEST_F(BoardTest, AJobThatKillsItsWorkersFails) {
  submit();
  for (uint32_t attempt = 1; attempt <= kAttemptsDefault; ++attempt) {
    const ClaimId worker = open();
    EXPECT_EQ(take(worker).attempt, attempt);
    cluster_.expire(worker.lease);
    cluster_.advance();
  }
  EXPECT_EQ(job(1).status, Status::failed);
}

TEST_F(BoardTest, OnlyTheCurrentAttemptRecordsAResult) {
  const ClaimId worker = open();
  submit({.backoff = 0, .timeout = kSecond});
  const Receipt late = take(worker).receipt;
  cluster_.advance(kSecond);
  EXPECT_THAT(codec::decode<WorkerRow>(cluster_.claim(worker, object_name("k"))->data, "worker")->revoked,
              ElementsAre(late.token));
  const Receipt current = take(worker).receipt;
  EXPECT_EQ(run(Finish{worker, late, Ending::success, {"late"}}).refusal.value().code, code::FENCED);
  EXPECT_FALSE(run(Finish{worker, current, Ending::success, {"first"}}).refusal);
  EXPECT_TRUE(run(Finish{worker, current, Ending::success, {"second"}}).refusal);
  EXPECT_FALSE(run(Cancel{1}).changed);
  EXPECT_EQ(job(1).result.data, "first");
}

TEST_F(BoardTest, DependenciesReleaseOrFailJobsOfOtherKinds) {
  const ClaimId worker = open();
  submit(), submit();
  submit({}, {{"k", 1}}, "other"), submit({}, {{"k", 1}, {"k", 2}}, "other");
  submit({}, {{"other", 2}});
  EXPECT_EQ(run(Submit{.payloads = {""}, .after = {{"k", 9}}}).refusal.value().code, Code::NOT_FOUND);
  run(Finish{worker, take(worker).receipt});
  EXPECT_EQ(job(1, "other").status, Status::ready);
  EXPECT_EQ(job(2, "other").status, Status::blocked);
  EXPECT_TRUE(run(Cancel{2}).changed);
  cluster_.advance();
  EXPECT_EQ(job(2, "other").error, "its dependency k/2 was cancelled");
  EXPECT_EQ(job(3).error, "its dependency other/2 failed");
}

TEST_F(BoardTest, NotifiesMoreDependentsThanOneEntryCanChange) {
  submit();
  for (int batch = 0; batch < 4; ++batch)
    run(Submit{.payloads = std::vector<Bytes>(500), .after = {{"k", 1}}});
  run(Cancel{1});
  EXPECT_EQ(job(2001).status, Status::blocked);
  cluster_.advance();
  EXPECT_EQ(job(2001).status, Status::failed);
}

TEST_F(BoardTest, RetentionDeletesEveryRowOfAJob) {
  const ClaimId worker = open({}, true);
  const Submit once{.payloads = {"p"}, .policy = {.retention = kSecond}, .dedup_id = "x"};
  EXPECT_EQ(run(once).first_id, run(once).first_id);
  const Receipt receipt = take(worker).receipt;
  for (int i = 0; i < 3; ++i) run(Report{receipt, {}, std::vector<std::string>(600, "line")});
  run(Record{receipt, "1 step"});
  EXPECT_EQ(job_rows(), 5 + kLogLinesMax);
  run(Finish{worker, receipt});
  cluster_.advance(2 * kSecond);
  EXPECT_EQ(job_rows(), 0U);
  EXPECT_EQ(run(once).first_id, 2U);
}

TEST_F(BoardTest, ACancelledWorkflowRecordsItsStepInProgressAndCompensatesIt) {
  const ClaimId worker = open({}, true);
  submit({.backoff = 0});
  const Receipt first = take(worker).receipt;
  run(Cancel{1});
  EXPECT_FALSE(run(Record{first, "1 pay", StepRole::compensable}).refusal);
  run(Finish{worker, first});
  const Delivery careless = take(worker);
  EXPECT_TRUE(careless.compensating);
  run(Finish{worker, careless.receipt});  // without the compensation
  const Receipt last = take(worker).receipt;
  run(Record{last, "undo 1 pay", StepRole::compensation});
  run(Finish{worker, last});
  EXPECT_EQ(job(1).status, Status::cancelled);
}

TEST_F(BoardTest, AWaitKeepsItsDeadlineAndALateSignalIsForTheNextOne) {
  const ClaimId worker = open({}, true);
  submit();
  const auto wait = [&](Receipt receipt) {
    run(Finish{worker, receipt, Ending::sleep, {codec::encode(Awaiting{"go"})}, "\topen 1 w", kSecond});
  };
  const auto receive = [&](Receipt receipt, const char* key) {
    return codec::decode<Mail>(run(Receive{receipt, key, "go"}).deliveries.at(0).payload.data, "mail")
        .value();
  };
  Receipt receipt = take(worker).receipt;
  EXPECT_TRUE(run(Receive{receipt, "1 w", "go"}).deliveries.empty());
  wait(receipt);
  run(Signal{1, "other"});
  EXPECT_EQ(job(1).status, Status::delayed);
  cluster_.advance(2 * kSecond);
  wait(take(worker).receipt);
  run(Signal{1, "go", "late"});
  receipt = take(worker).receipt;
  EXPECT_TRUE(receive(receipt, "1 w").timed_out);
  EXPECT_EQ(receive(receipt, "2 w").value.data, "late");
  EXPECT_EQ(receive(receipt, "2 w").value.data, "late") << "the operation may be repeated";
  EXPECT_TRUE(run(Receive{receipt, "3 w", "go"}).deliveries.empty());
}

TEST_F(BoardTest, ALongWorkflowContinuesAndIsPurgedWithAllItsRows) {
  const ClaimId worker = open({}, true);
  submit();
  Receipt receipt = take(worker).receipt;
  for (int step = 0; step < 600; ++step)
    run(Record{receipt, fmt::format("{} s", step), StepRole::compensable});
  for (int repeated = 0; repeated < 2; ++repeated)
    EXPECT_EQ(run(Spawn{receipt, "1 c", "other"}).deliveries.at(0).payload.data, "other/1");
  run(Signal{1, "unread"});
  run(Finish{worker, receipt, Ending::sleep, {codec::encode(Continued{{"next"}})}});
  for (int entry = 0; entry < 2; ++entry) cluster_.advance(kMillisecond);
  const Delivery next = take(worker);
  EXPECT_EQ(next.payload.data, "next");
  EXPECT_FALSE(next.has_steps);
  run(Finish{worker, next.receipt, Ending::rejection});
  cluster_.advance();
  EXPECT_EQ(job(1).status, Status::failed);
  EXPECT_EQ(job(1, "other").status, Status::cancelled);
  for (const char* kind : {"k", "other"}) EXPECT_EQ(run(Purge{{1}, cluster_.now}, kind).first_id, 1U);
  EXPECT_EQ(job_rows(), 0U);
}

TEST_F(BoardTest, KeepsTheFailuresOfTheLastAttemptsUntilAPurge) {
  const ClaimId worker = open();
  submit({.attempts_max = kFailuresMax + 2, .backoff = 0, .timeout = kSecond});
  run(Finish{worker, take(worker).receipt, Ending::release});
  EXPECT_FALSE(failure(1, 1));
  for (uint32_t attempt = 1; attempt <= kFailuresMax + 1; ++attempt)
    run(Finish{worker, take(worker).receipt, Ending::failure, {"trace"}, "boom"});
  const Receipt overdue = take(worker).receipt;
  cluster_.advance(kSecond);
  run(Finish{worker, overdue, Ending::release});
  EXPECT_EQ(job_rows(), 5 + kFailuresMax);
  EXPECT_EQ(failure(1, 3).value().trace, "trace");
  EXPECT_EQ(failure(1, kFailuresMax + 2).value().error, "it timed out after 1 s");
  EXPECT_EQ(run(Purge{{1}, cluster_.now - 1}).first_id, 0U);
  EXPECT_EQ(run(Purge{{1}, cluster_.now}).first_id, 1U);
  EXPECT_EQ(job_rows(), 0U);
}

TEST_F(BoardTest, BelowClusterVersion4AFailureAndADependencyWriteNoNewRow) {
  cluster_.machine = kv::StateMachine::open(store::open_memory(), &module::schema().extension()).value();
  cluster_.apply({.kind = kv::Command::Kind::raise_version, .cluster_version = 3});
  const ClaimId worker = open();
  submit({.attempts_max = 1});
  submit({}, {{"k", 1}});
  run(Finish{worker, take(worker).receipt, Ending::failure, {"trace"}, "boom"});
  cluster_.advance();
  EXPECT_EQ(job_rows(), 6U) << "each has its row, its payload and its expiry";
  cluster_.apply({.kind = kv::Command::Kind::raise_version, .cluster_version = 4});
  EXPECT_THAT(refusal(Retry{2}), HasSubstr("did not keep its dependencies"));
  EXPECT_EQ(refusal(Retry{1}), "");
}

TEST_F(BoardTest, OnlyAWorkerWithALabelGetsHeaders) {
  Submit both{.payloads = {"a", "b"}};
  both.headers.emplace(module::Headers{{"tenant", "shop"}});
  run(both);
  const auto take_reply = [&](Tags tags) {
    const Step step = make_step("k", Batch{{Take{open(std::move(tags)), 1}}});
    return codec::decode<Reply>(cluster_.run(step).value().data, "reply").value();
  };
  EXPECT_FALSE(take_reply({"gpu"}).details.headers);
  Reply reply = take_reply({" shop.py", "gpu"});
  reply.details.attach(reply.outcomes.at(0).deliveries);
  EXPECT_EQ(reply.outcomes.at(0).deliveries.at(0).headers, *both.headers);
  both.headers->push_back({"tenant", "twice"});
  EXPECT_THAT(refusal(both), HasSubstr("given twice"));
}

TEST_F(BoardTest, ARetryGivesAllAttemptsAgainAndKeepsTheOrderOfDependencies) {
  const ClaimId worker = open();
  submit({.attempts_max = 2, .backoff = 0, .retention = kSecond});
  submit({}, {{"k", 1}});
  const auto fail_once = [&] { run(Finish{worker, take(worker).receipt, Ending::failure, {}, "boom"}); };
  EXPECT_THAT(refusal(Retry{1}), HasSubstr("it is ready"));
  fail_once(), fail_once();
  cluster_.advance();
  EXPECT_THAT(refusal(Retry{2}), HasSubstr("its dependency k/1 has not succeeded"));
  EXPECT_EQ(refusal(Retry{1}), "");
  cluster_.advance(3 * kSecond);  // past its first retention
  fail_once();
  run(Finish{worker, take(worker).receipt});
  EXPECT_THAT(refusal(Retry{1}), HasSubstr("it has succeeded"));
  EXPECT_EQ(refusal(Retry{2}), "");
  EXPECT_THAT(take_ids(worker), ElementsAre(2));
}

TEST_F(BoardTest, ARetryResumesAFailedCompensationAndNeverACompensatedWorkflow) {
  const ClaimId worker = open({}, true);
  submit();
  const Receipt first = take(worker).receipt;
  run(Record{first, "1 pay", StepRole::compensable});
  run(Finish{worker, first, Ending::rejection, {}, "no car"});
  run(Finish{worker, take(worker).receipt, Ending::rejection, {}, "no refund"});
  EXPECT_EQ(refusal(Retry{1}), "");
  const Delivery again = take(worker);
  EXPECT_TRUE(again.compensating);
  run(Record{again.receipt, "undo 1 pay", StepRole::compensation});
  run(Finish{worker, again.receipt});
  EXPECT_EQ(job(1).error, "no car");
  EXPECT_THAT(refusal(Retry{1}), HasSubstr("its steps were compensated"));
}

TEST_F(BoardTest, APausedKindDeliversNothingUntilItResumes) {
  EXPECT_TRUE(run(Pause{true}).changed);
  EXPECT_FALSE(run(Pause{true}).changed);
  submit();
  EXPECT_NE(run(Take{open(), 1, 2}).position, 0U);
  submit();
  cluster_.advance(kSecond);
  EXPECT_EQ(job(1).status, Status::ready);
  EXPECT_TRUE(run(Pause{false}).changed);
  EXPECT_EQ(job(1).status, Status::running);
}

TEST_F(BoardTest, APurgeTakesAsManyEntriesAsItNeeds) {
  const ClaimId worker = open();
  Purge all{.finished_by = kNever};
  for (int i = 0; i < 8; ++i) {
    all.ids.push_back(submit());
    const Receipt receipt = take(worker).receipt;
    run(Report{receipt, {}, std::vector<std::string>(kLogLinesMax, "line")});
    run(Finish{worker, receipt});
  }
  const Outcome first = run(all), second = run(all);
  EXPECT_TRUE(first.changed && !second.changed);
  EXPECT_EQ(first.first_id + second.first_id, 8U);
  EXPECT_EQ(job_rows(), 0U);
}

TEST_F(BoardTest, MissedTicksFireOnce) {
  EXPECT_THAT(ticks_after_outage(Missed::once), ElementsAre(1, 4));
}
TEST_F(BoardTest, MissedTicksAreSkipped) {
  EXPECT_THAT(ticks_after_outage(Missed::skip), ElementsAre(4));
}
TEST_F(BoardTest, MissedTicksAllFire) {
  EXPECT_THAT(ticks_after_outage(Missed::all), ElementsAre(1, 2, 3, 4));
}

TEST_F(BoardTest, SettingAScheduleAgainKeepsItsTick) {
  for (int i = 0; i < 2; ++i) {
    run(SetSchedule{.name = "s", .every = kSecond});
    cluster_.advance(500 * kMillisecond);
  }
  EXPECT_THAT(take_ids(open()), ElementsAre(1));
}

TEST_F(BoardTest, ARevocationStopsWhatHasNotStartedUntilAnotherAuthorSetsIt) {
  const auto run_as = [&](const char* ticket, std::vector<Operation> operations) {
    Batch batch{std::move(operations), true};
    batch.author.emplace(module::Author{{"ticket-root", ticket}});
    EXPECT_TRUE(cluster_.run(make_step("k", batch)));
  };
  const SetSchedule schedule{.name = "s", .every = kSecond};
  run_as("ticket-a", {Submit{{""}}, Submit{.payloads = {""}, .after = {{"k", 1}}},
                      Submit{.payloads = {""}, .delay = kSecond}, schedule});
  ASSERT_TRUE(cluster_.write({{.key = module::revoked_key("ticket-a")}}));
  const ClaimId worker = open();
  run(Finish{worker, take(worker).receipt});
  cluster_.advance(3 * kSecond);
  EXPECT_EQ(job(1).status, Status::succeeded);
  EXPECT_EQ(job(2).error, "the ticket that submitted it was revoked");
  EXPECT_EQ(job(3).status, Status::cancelled);
  EXPECT_THAT(take_ids(worker), ElementsAre());
  run_as("ticket-b", {schedule});
  cluster_.advance(kSecond);
  EXPECT_THAT(take_ids(worker), ElementsAre(4));
}

TEST_F(BoardTest, AnErasedKindLeavesOnlyItsLastId) {
  const ClaimId worker = open();
  for (int batch = 0; batch < 3; ++batch) {
    Batch later{{Submit{.payloads = std::vector<Bytes>(kBatchJobsMax, "p"), .delay = batch * kSecond}}};
    later.author.emplace(module::Author{{"ticket-a"}});
    ASSERT_TRUE(cluster_.run(make_step("k", later)));
  }
  take(worker);
  submit({}, {{"k", 1}}), submit({}, {{"k", 2}}, "other");
  run(SetSchedule{.name = "s", .every = kSecond});
  const Step erase{.kind = Kind::job_board, .name = object_name("k"), .action = Step::Action::erase};
  size_t entries = 1;
  while (cluster_.run(erase).value().data.empty()) ASSERT_LT(++entries, 100U);
  EXPECT_GT(entries, 1U);
  ASSERT_TRUE(cluster_.run({.name = erase.name, .claim = worker, .action = Step::Action::drop}));
  ASSERT_TRUE(cluster_.run(erase));
  EXPECT_EQ(job(1, "other").status, Status::failed);
  const Bytes of_kind("k\0", 2);
  EXPECT_EQ(std::ranges::count_if(cluster_.rows(),
                                  [&](const auto& row) {
                                    return row.key.substr(1, 3).contains(of_kind) ||
                                           row.key == header_key(erase.name);
                                  }),
            0);
  EXPECT_EQ(submit(), 3002U);
}

TEST_F(BoardTest, OtherKindsOfObjectsCannotUseItsNames) {
  EXPECT_FALSE(to_step(to_op({.kind = Kind::queue, .name = object_name("k")})));
  EXPECT_FALSE(to_step(to_op({.kind = Kind::job_board, .name = "k"})));
}

TEST(Cron, NamesTheFieldThatIsWrong) {
  for (const auto& [text, named] : {std::pair{"60 * * * *", "minute"},
                                    {"* 5-2 * * *", "hour"},
                                    {"* * */0 * *", "day of the month"},
                                    {"* * * jam *", "the month"},
                                    {"* * * * 1,", "day of the week"},
                                    {"* * * *", "five fields"},
                                    {"0 0 30 2 *", "no date"}})
    EXPECT_THAT(Cron::parse(text).error().message, HasSubstr(named));
}

TEST(Cron, FixedHoursFireOnceWhenTheClockShifts) {
  const auto hours_from = [](const char* text, int64_t start, size_t count) {
    Cron cron = Cron::parse(text).value();
    // On the second day 02:00 becomes 03:00, and on the third 03:00 becomes 02:00.
    cron.zone = {{26 * 3600, kDaySeconds + 3600}, {50 * 3600, kDaySeconds}};
    std::vector<double> hours;
    for (WallNs time = start * 3600 * kSecond; hours.size() < count;)
      hours.push_back(in_seconds(time = cron.next_after(time)) / 3600);
    return hours;
  };
  EXPECT_THAT(hours_from("30 2 * * *", 0, 4), ElementsAre(2.5, 26, 49.5, 74.5));
  EXPECT_THAT(hours_from("30 * * * *", 49, 3), ElementsAre(49.5, 50.5, 51.5));
}

}  // namespace
}  // namespace aspen::coord::board
