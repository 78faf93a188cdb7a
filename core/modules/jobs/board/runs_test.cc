#include <gmock/gmock.h>

#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/board/rules.h"
#include "core/node/test_machine.h"

namespace aspen::coord::board {
namespace {

class RunsTest : public testing::Test {
 protected:
  RunsTest() { run(Submit{.payloads = {"p"}, .policy = {.retention = kSecond}}); }

  Reply run_batch(Operation operation) {
    const auto reply = machine_.run(make_step("k", Batch{{std::move(operation)}}));
    return codec::decode<Reply>(reply.value().data, "reply").value();
  }
  Outcome run(Operation operation) { return run_batch(std::move(operation)).outcomes.at(0); }
  ClaimId open(Tags tags) {
    Step step = make_step("k", Open{{}, std::move(tags), true});
    step.claim = {machine_.grant(), 1};
    EXPECT_TRUE(machine_.run(step));
    return step.claim;
  }
  // Returns whether the job is an ordered run.
  bool take() {
    Reply reply = run_batch(Take{worker_, 1});
    reply.details.attach(reply.outcomes.at(0).deliveries);
    const Delivery& delivery = reply.outcomes.at(0).deliveries.at(0);
    receipt_ = delivery.receipt;
    return delivery.terms && delivery.terms->ordered;
  }
  Advanced advance(uint64_t number, std::vector<Change> changes) {
    const Outcome outcome = run(Advance{receipt_, number, std::move(changes)});
    return codec::decode<Advanced>(outcome.deliveries.at(0).payload.data, "reply").value();
  }
  void suspend(const Suspension& how) { run(Finish{worker_, receipt_, Ending::sleep, {codec::encode(how)}}); }
  Status status() {
    const auto got = machine_.machine->get({row_key("k", Table::job, sortable(1))}, kv::Keyspace::system);
    return codec::decode<JobRow>(got->record.value().value, "job").value().status;
  }
  size_t rows_under(const Bytes& prefix) {
    return std::ranges::count_if(machine_.rows(),
                                 [&](const auto& row) { return row.key.starts_with(prefix); });
  }

  TestMachine machine_;
  const ClaimId worker_ = open({std::string(kTermsTag), std::string(kTurnsTag)});
  Receipt receipt_;
};

TEST_F(RunsTest, OnlyAWorkerThatTakesTurnsGetsAnOrderedRun) {
  EXPECT_TRUE(take());
  advance(0, {{{.key = "1 a"}}});
  run(Finish{worker_, receipt_, Ending::release});
  run(Submit{.payloads = {"q"}});
  const Outcome taken = run(Take{open({}), 2});
  ASSERT_EQ(taken.deliveries.size(), 1U);
  EXPECT_EQ(taken.deliveries[0].receipt.id, 2U);
  EXPECT_TRUE(take());
}

TEST_F(RunsTest, ARunWithStepsOfAnEarlierReleaseKeepsItsFormat) {
  take();
  run(Record{receipt_, "1 a"});
  run(Finish{worker_, receipt_, Ending::release});
  EXPECT_FALSE(take());
  suspend(Continued());
  machine_.advance(1);
  EXPECT_TRUE(take());
}

TEST_F(RunsTest, AnActiveIdNamesOneUnfinishedJob) {
  const auto add = [this] {
    Submit submit{.payloads = {"cart"}};
    submit.headers.emplace();
    submit.address.emplace("ada", "add");
    return run(std::move(submit));
  };
  run(Cancel{1});
  EXPECT_EQ(add().first_id, 2U);
  EXPECT_EQ(add().first_id, 2U);
  take();
  EXPECT_EQ(advance(0, {{{.kind = EntryKind::outcome}, CloseSignals()}}).last_mail, 2U);
  EXPECT_TRUE(add().changed) << "the submitter has to wait";
  EXPECT_TRUE(run(Signal{2, "add"}).refusal);
  run(Finish{worker_, receipt_, Ending::rejection});
  EXPECT_EQ(add().first_id, 3U);
  EXPECT_THAT(run(Retry{2}).refusal->message, testing::HasSubstr("job k/3 has its active id"));
  run(Terminate{3});
  EXPECT_FALSE(run(Retry{2}).refusal);
  EXPECT_EQ(add().first_id, 2U);
}

TEST_F(RunsTest, ASuccessThatHasMissedMailRunsAgain) {
  for (const DurationNs first_unseen : {1, 2}) {
    take();
    if (first_unseen == 1) run(Signal{1, "add"});
    run(Finish{.worker = worker_, .receipt = receipt_, .delay = first_unseen});
    EXPECT_EQ(status(), first_unseen == 1 ? Status::ready : Status::succeeded);
  }
}

TEST_F(RunsTest, ATerminatedRunIsNeitherCompensatedNorRetried) {
  take();
  advance(0, {{{.kind = EntryKind::begun, .key = "1 a", .debt = Debt::add}}});
  EXPECT_TRUE(run(Terminate{1, "stuck"}).changed);
  EXPECT_EQ(status(), Status::cancelled);
  EXPECT_EQ(run(Advance{receipt_, 1}).refusal->code, code::FENCED);
  EXPECT_THAT(run(Retry{1}).refusal->message, testing::HasSubstr("it was terminated"));
}

TEST_F(RunsTest, LostWorkersPauseARunThatWouldCompensate) {
  take();
  advance(0, {{{.kind = EntryKind::note, .key = std::string(kPausesKey)}},
              {{.kind = EntryKind::begun, .key = "1 a", .debt = Debt::add}}});
  ClaimId worker = worker_;
  for (uint32_t lost = 0; lost < kAttemptsDefault; ++lost) {
    machine_.expire(worker.lease);
    machine_.advance();
    worker = open({std::string(kTermsTag), std::string(kTurnsTag)});
    run(Take{worker, 1});
  }
  EXPECT_EQ(status(), Status::delayed);
  EXPECT_EQ(rows_under(row_key("k", Table::diverged, {})), 1U);
}

TEST_F(RunsTest, APausedRunOutlivesTheWorkerThatARollbackKills) {
  take();
  advance(0, {{{.key = "1 a"}}});
  for (uint32_t failed = 1; failed < kAttemptsDefault; ++failed) {
    run(Finish{worker_, receipt_, Ending::failure, {"bug"}});
    machine_.advance(kBackoffMax);
    take();
  }
  suspend(Diverged{std::string(kRaisedMark) + "bug"});
  machine_.advance(1);
  take();
  machine_.expire(worker_.lease);
  machine_.advance();
  EXPECT_EQ(status(), Status::ready);
}

TEST_F(RunsTest, ARepeatedWriteHasNoSecondEffectAndTheSameAnswers) {
  take();
  for (int i = 0; i < 2; ++i) {
    const Advanced reply = advance(0, {{{.kind = EntryKind::started}, StartChild{"k"}},
                                       {{.kind = EntryKind::outcome}, SendSignal{{"k", 1}, "self"}},
                                       {{.kind = EntryKind::outcome}, SendSignal{{"k", 9}, "none"}}});
    EXPECT_EQ(reply.answers.at(0).value.data, "k/2");
    EXPECT_EQ(reply.answers.at(2).status, static_cast<uint32_t>(Code::NOT_FOUND));
    EXPECT_EQ(reply.last_mail, 1U);
  }
  EXPECT_EQ(rows_under(row_key("k", Table::job)), 2U);
  EXPECT_TRUE(run(Advance{receipt_, 5, {Change()}}).refusal);
}

TEST_F(RunsTest, AParkedRunWakesForItsMailOrDeadlineAndNotPastUnseenMail) {
  take();
  advance(0, {Change()});
  run(Signal{1, "other"});
  suspend(Parked{.mailboxes = {"go"}});
  EXPECT_EQ(status(), Status::ready);
  take();
  suspend(Parked{.seen_mail = 1, .mailboxes = {"go"}});
  run(Signal{1, "other"});
  EXPECT_EQ(status(), Status::delayed);
  run(Signal{1, "go"});
  take();
  suspend(Parked{.until = machine_.now + kMillisecond, .seen_mail = 3});
  machine_.advance(kMillisecond);
  EXPECT_EQ(status(), Status::ready);
}

TEST_F(RunsTest, UnawaitedSignalsWakeAParkedRunAMinuteAfterTheFirst) {
  take();
  advance(0, {Change()});
  suspend(Parked{.mailboxes = {"go"}});
  run(Signal{1, "other"});
  machine_.advance(59 * kSecond);
  run(Signal{1, "other"});
  EXPECT_EQ(status(), Status::delayed);
  machine_.advance(kSecond);
  EXPECT_EQ(status(), Status::ready);
}

TEST_F(RunsTest, UnawaitedSignalsDoNotPostponeADeadline) {
  take();
  advance(0, {Change()});
  suspend(Parked{.until = machine_.now + kSecond});
  run(Signal{1, "other"});
  machine_.advance(kSecond);
  EXPECT_EQ(status(), Status::ready);
}

TEST_F(RunsTest, NothingOfARunOutlastsItsRetention) {
  take();
  advance(0, {{{.kind = EntryKind::call}, OpenCall{"a/b", "1"}},
              {{.kind = EntryKind::note, .key = "v"}, Publish()}});
  suspend(Continued());
  machine_.advance(1);
  EXPECT_EQ(rows_under(row_key("k", Table::flow, log_prefix(1))), 0U);
  take();
  advance(0, {Change()});
  EXPECT_EQ(rows_under(module::call_record_key("a/b", "1")), 1U);
  run(Finish{worker_, receipt_});
  machine_.advance(3 * kSecond);
  EXPECT_EQ(rows_under(row_key("k", Table::flow)) + rows_under(module::call_record_key("a/b", "1")), 0U);
}

TEST(Runs, AnEffectNeedsThePermissionForWhatItNames) {
  crypto::Membership ticket;
  ticket.roles = crypto::kRoleClient;
  ticket.allow = {{crypto::Permission::job, "k"}};
  const auto allows = [&](Effect effect) {
    return authorize_dependencies(ticket, make_step("k", Batch{{Advance{.changes = {{{}, effect}}}}}))
        .has_value();
  };
  EXPECT_TRUE(allows(StartChild{"k"}));
  EXPECT_FALSE(allows(StartChild{"other"}));
  EXPECT_FALSE(allows(SendSignal{{"other", 1}}));
  EXPECT_FALSE(allows(CancelChild{{"other", 1}}));
  ticket.allow = {{crypto::Permission::job, ""}};
  EXPECT_FALSE(allows(OpenCall{"account/ada"}));
}

}  // namespace
}  // namespace aspen::coord::board
