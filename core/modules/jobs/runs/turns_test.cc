#include "core/modules/jobs/runs/test_turns.h"

namespace aspen::jobs {
namespace {

using CommandKind::child, CommandKind::version;
using testing::HasSubstr;

TEST_F(TurnsTest, AReplayDeliversOutcomesInTheirStoredOrder) {
  for (const bool replays : {false, true}) {
    begin();
    issue({.name = "s"});
    issue({.name = "s"});
    if (!replays) {
      EXPECT_EQ(turn(), "run 1, run 2");
      finish(2, "b");
      finish(1, "a");
    }
    EXPECT_EQ(turn(), "2=b");
    EXPECT_EQ(turn(), "1=a");
  }
}

TEST_F(TurnsTest, TheEarliestWaitEndsHoweverLateTheWorkerIs) {
  begin();
  issue({.kind = CommandKind::wait, .name = "x"});
  issue({.kind = CommandKind::sleep, .duration = kSecond});
  EXPECT_EQ(turn(), "");
  waits_.add_mail("x", 1, {.time = time_ + (2 * kSecond), .value = {"late"}});
  time_ += 9 * kSecond;
  EXPECT_EQ(turn(), "2=");
  turns_->change(1, Change::withdraw, "", 0);
  EXPECT_EQ(turn(), "");
  issue({.kind = CommandKind::wait, .name = "x"});
  EXPECT_EQ(turn(), "3=late");
}

TEST_F(TurnsTest, ChangedCodePausesBeforeAnyEffect) {
  begin();
  issue({.name = "charge"});
  turn();
  finish(1, "paid");
  turn();

  begin();
  issue({.name = "pay", .place = "shop.py:7"});
  EXPECT_EQ(turn(), "");
  EXPECT_THAT(turns_->problem(), HasSubstr(R"(step "pay" at shop.py:7, which is new, before step "charge")"));
  EXPECT_EQ(log_->end(), log_->written());

  begin({{.strict = false}});
  issue({.name = "insure"});
  EXPECT_EQ(turn(), "run 1");
  finish(1, "insured");
  EXPECT_EQ(turn(), "1=insured");
  issue({.name = "charge"});
  EXPECT_EQ(turn(), "2=paid") << "an event that was passed over is kept for its key";
}

TEST_F(TurnsTest, ChildrenThatSwapTheirPayloadsPauseAlsoWithoutStrict) {
  begin();
  issue({.kind = child, .name = "pay", .value = {R"({"to": "ada", "sum": 1})", true}});
  turn();

  begin();
  issue({.kind = child, .name = "pay", .value = {R"({"sum":1.0,"to":"\u0061da"})", true}});
  EXPECT_EQ(turns_->problem(), "") << "another language may write the same value";
  begin();
  issue({.kind = child, .name = "pay", .value = {R"({"to": "bob", "sum": 1})", true}});
  EXPECT_THAT(turns_->problem(), HasSubstr("another payload"));
  begin({{.strict = false}});
  issue({.kind = child, .name = "pay", .value = {R"({"to": "bob", "sum": 1})", true}});
  issue({.kind = child, .name = "pay", .value = {R"({"to": "ada", "sum": 1})", true}});
  turn();
  EXPECT_THAT(turns_->problem(), HasSubstr("their order has changed"));
  EXPECT_EQ(children_, 1);
}

TEST_F(TurnsTest, AFailureThatWasActedOnIsRepeatedInItsPlaceOrReplacedByAValue) {
  for (const char* again : {"first", static_cast<const char*>(nullptr), "healed", "stored"}) {
    const std::string how = again != nullptr ? again : "";
    begin();
    issue({.name = "mail"});
    if (how != "stored") {
      EXPECT_EQ(turn(), "run 1");
      finish(1, how == "healed" ? "sent" : nullptr);
    }
    EXPECT_EQ(turn(), how == "healed" || how == "stored" ? "1=sent" : "raise 1");
    issue({.name = "next"});
    if (how == "first") {
      EXPECT_EQ(turn(), "run 2");
      finish(2, "done");
    }
    EXPECT_EQ(turn(), "2=done") << how;
  }
}

TEST_F(TurnsTest, APolicyStoresItsTriesAndATimeoutCountsAsOne) {
  const Command charge{.name = "charge", .options = {{.attempts_max = 2, .attempt_timeout = kSecond}}};
  begin();
  issue(charge);
  EXPECT_EQ(turn(), "run 1");
  time_ += kSecond;
  EXPECT_EQ(turn(), "stop 1");
  finish(1, "late");
  EXPECT_EQ(turn(), "");
  EXPECT_TRUE(turns_->is_waiting());

  begin();
  issue(charge);
  EXPECT_EQ(turn(), "");
  time_ += kSecond;
  EXPECT_EQ(turn(), "run 1");
  finish(1, nullptr);
  EXPECT_EQ(turn(), "step_error 1");
  turns_->end(true, 1);
  EXPECT_EQ(turns_->failure_action(false), FailureAction::give_up);
  flush();

  begin();
  issue(charge);
  EXPECT_EQ(turn(), "step_error 1") << "the worker has died before the job failed";

  rows_.push_back({.entries = {{.kind = EntryKind::retried}}});
  begin();
  issue(charge);
  EXPECT_EQ(turn(), "run 1") << "a retry of the job reopens the step";
}

TEST_F(TurnsTest, AReviewFinishesAStepThatHadBegunAndUndoesInReverseOrderOfEvents) {
  const auto issue_all = [this] {
    for (const char* name : {"a", "b", "c", "d"}) issue({.name = name, .compensable = true});
  };
  begin();
  issue_all();
  EXPECT_EQ(turn(), "run 1, run 2, run 3, run 4");
  finish(2, "b");
  finish(1, "a");
  finish(4, nullptr);
  turn();
  flush();

  begin({.rules = {.strict = true}, .reviews = true});
  issue_all();
  EXPECT_EQ(turn(), "2=b");
  issue({.name = "new"});
  EXPECT_EQ(turn(), "1=a");
  EXPECT_EQ(turn(), "run 3");
  finish(3, "c");
  EXPECT_EQ(turn(), "");
  ASSERT_TRUE(turns_->is_finished());
  std::string values;
  for (const Turns::Undo& undo : turns_->compensations()) values += undo.action.data;
  EXPECT_EQ(values, "bac");
  EXPECT_EQ(caveat_, R"(step "a", step "b", step "c", step "d")");
}

TEST_F(TurnsTest, AVersionIsFalseWhileCommandsAreAhead) {
  begin();
  issue({.kind = CommandKind::wait, .name = "go"});
  turn();
  flush();
  begin();
  issue({.kind = version, .name = "early"});
  EXPECT_EQ(turn(), "1=false");
  issue({.kind = CommandKind::wait, .name = "go"});
  waits_.add_mail("go", 1, {.time = time_});
  EXPECT_EQ(turn(), "2=");
  issue({.kind = version, .name = "late"});
  EXPECT_EQ(turn(), "3=true");
}

TEST_F(TurnsTest, ASharedNameFromInsideAStepGetsAnErrorSoThatTheRunCanPause) {
  begin();
  issue({.name = "inner"});
  EXPECT_EQ(turn(), "run 1");
  issue({.name = "inner", .timing = Timing::race});
  EXPECT_EQ(turn(), "error 2");
  finish(1, nullptr);
  EXPECT_EQ(turn(), "");
  EXPECT_FALSE(turns_->open_commands().is_busy());
  EXPECT_THAT(turns_->problem(), HasSubstr(R"(step "inner")"));
}

TEST_F(TurnsTest, DistinctStepsReplayInAnyOrder) {
  record_in_sequence({"a", "b", "c", "d"});
  for (std::string order = "abcd"; std::ranges::next_permutation(order).found;) {
    begin();
    for (const char name : order) {
      issue({.name = {name}});
      ASSERT_EQ(turn(), fmt::format("{}={}", last_, name)) << order << turns_->problem();
    }
    issue({.name = "new"});
    EXPECT_EQ(turn(), "run 5");
  }
}

TEST_F(TurnsTest, ARemovedStepStillPausesBeforeAnyEffect) {
  record_in_sequence({"a", "b"});
  begin();
  issue({.name = "b"});
  EXPECT_EQ(turn(), "1=b");
  issue({.name = "new"});
  EXPECT_EQ(turn(), "");
  EXPECT_THAT(turns_->problem(), HasSubstr(R"(which is new, before step "a")"));
}

TEST_F(TurnsTest, OutcomesThatWerePassedOverKeepTheirOrder) {
  record_in_sequence({"a", "b", "c"});
  begin();
  issue({.name = "c"});
  EXPECT_EQ(turn(), "1=c");
  issue({.name = "b"});
  issue({.name = "a"});
  EXPECT_EQ(turn(), "3=a");
}

TEST_F(TurnsTest, ACaughtFailureThatComesLateRunsAgain) {
  begin();
  for (const char* name : {"fails", "b", "c"}) {
    issue({.name = name});
    turn();
    finish(last_, last_ == 1 ? nullptr : name);
    turn();
  }
  begin();
  issue({.name = "b"});
  EXPECT_EQ(turn(), "1=b");
  issue({.name = "fails"});
  EXPECT_EQ(turn(), "run 2");
  finish(2, nullptr);
  EXPECT_EQ(turn(), "raise 2");
  issue({.name = "c"});
  EXPECT_EQ(turn(), "3=c");
}

TEST_F(TurnsTest, ASharedNameInAnotherOrderPausesUnlessOnlyNamesAreChecked) {
  record_in_sequence({"price", "pay-a", "price", "pay-b"});
  for (const bool checks_all : {true, false}) {
    begin({{.strict = true, .checks_all = checks_all}});
    for (const char* name : {"price", "pay-b", "price"}) {
      issue({.name = name});
      turn();
    }
    EXPECT_EQ(turns_->is_halted(), checks_all);
    EXPECT_THAT(checks_all ? turns_->problem() : turns_->take_warnings().at(0), HasSubstr("shares its name"));
  }
}

TEST_F(TurnsTest, AReplayWaitsForAStrayAndHoldsNewStepsBack) {
  record_in_sequence({"a", "b"}, Timing::race);
  begin();
  issue({.name = "new", .timing = Timing::stray});
  issue({.name = "b", .timing = Timing::race});
  EXPECT_EQ(turn(), "");
  issue({.name = "a", .timing = Timing::race});
  EXPECT_EQ(turn(), "3=a");
  EXPECT_EQ(turn(), "2=b");
  EXPECT_EQ(turn(), "run 1");
}

TEST_F(TurnsTest, AStrayThatNeverComesIsPassedOverAndThenPausesTheRun) {
  record_in_sequence({"a", "b"}, Timing::race);
  begin();
  issue({.name = "b", .timing = Timing::stray});
  EXPECT_EQ(turn(), "");
  time_ = turns_->wake_at();
  EXPECT_EQ(turn(), "1=b");
  issue({.name = "new", .timing = Timing::stray});
  EXPECT_EQ(turn(), "");
  EXPECT_FALSE(turns_->is_halted() || turns_->is_waiting());
  time_ = turns_->wake_at();
  EXPECT_EQ(turn(), "");
  EXPECT_THAT(turns_->problem(), HasSubstr(R"(before step "a")"));
}

TEST_F(TurnsTest, InheritedStepsAreAnsweredAtOnceAndAnOpenWaitKeepsItsDeadline) {
  log_.emplace(0);
  ASSERT_TRUE(log_->inherit("1 a", {"old"}));
  ASSERT_TRUE(log_->inherit("1 \tchild pay", {"pay/3"}));
  ASSERT_TRUE(log_->inherit("1 \tjoin pay/3", {codec::encode(board::Mail{.value = {"paid"}})}));
  ASSERT_TRUE(log_->inherit("\topen 1 \tsignal go", {coord::sortable(kSecond)}));
  turns_.emplace(RunParts{*log_, waits_, identity_}, "", Turns::Options{{.strict = true}});
  issue({.name = "a"});
  EXPECT_EQ(turn(), "1=old");
  issue({.kind = child, .name = "pay"});
  EXPECT_EQ(turn(), "2=paid");
  issue({.kind = CommandKind::wait, .name = "go", .duration = 99 * kSecond});
  EXPECT_EQ(turn(), "error 3");
  EXPECT_EQ(turns_->problem(), "");
}

TEST_F(TurnsTest, NoWriteEndsBetweenAChildAndItsCommand) {
  begin();
  for (int i = 0; i < 12; ++i)
    issue({.kind = child, .name = "part", .value = {Bytes(board::kPayloadBytesMax, 'x')}});
  turn();
  ASSERT_GT(rows_.size(), 1U);
  for (const board::EntriesRow& row : rows_) EXPECT_EQ(row.entries.back().kind, EntryKind::started);
}

}  // namespace
}  // namespace aspen::jobs
