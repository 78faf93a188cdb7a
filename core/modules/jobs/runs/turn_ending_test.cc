#include "core/modules/jobs/runs/test_turns.h"

namespace aspen::jobs {
namespace {

class EndingTest : public TurnsTest {
 protected:
  void begin_as(const char* release, WorkerOptions options = {.strict = true}) {
    begin({RunRules::of(options, Defaults::of(release).value_or(Defaults()))});
  }
  // The step "charge" has been recorded with a compensation, and a wait follows it.
  void record_charge() {
    begin();
    issue({.name = "charge", .compensable = true});
    turn();
    finish(1, "paid");
    turn();
    issue({.kind = CommandKind::wait, .name = "packed"});
    turn();
    flush();
  }
  FailureAction raise(uint64_t cause = 0, bool permanent = false) {
    turns_->end(true, cause);
    return turns_->failure_action(permanent);
  }
  void retry_job() {
    flush();
    rows_.push_back({.time = time_, .entries = {{.kind = EntryKind::retried}}});
  }
  static Command sleep_of(CommandKind kind) { return {.kind = kind, .name = "asyncio", .duration = kSecond}; }
};

TEST_F(EndingTest, AnErrorPausesByWhereItOccursAndByTheRelease) {
  record_charge();
  begin_as("");
  EXPECT_EQ(raise(), FailureAction::pause_at_last) << "a compensation is ahead";
  begin_as("0.3");
  EXPECT_EQ(raise(), FailureAction::retry);
  begin_as("");
  EXPECT_EQ(raise(0, true), FailureAction::give_up);
  begin_as("", {});
  EXPECT_EQ(raise(), FailureAction::retry) << "it is not strict";
  for (const char* release : {"0.3", "0.4"}) {
    begin_as(release);
    issue({.name = "charge", .compensable = true});
    EXPECT_EQ(turn(), "1=paid");
    EXPECT_EQ(raise(), release == std::string("0.4") ? FailureAction::pause_soon : FailureAction::retry);
  }
}

TEST_F(EndingTest, AValueThatNoLongerDecodesPauses) {
  record_charge();
  begin_as("0.3");
  EXPECT_EQ(raise(kPayloadCause, true), FailureAction::give_up);
  begin_as("");
  EXPECT_EQ(raise(kPayloadCause, true), FailureAction::pause);
  begin_as("");
  issue({.name = "charge", .compensable = true});
  turn();
  EXPECT_EQ(raise(1, true), FailureAction::pause);
  rows_.clear();
  begin_as("0.4");
  EXPECT_EQ(raise(kPayloadCause, true), FailureAction::give_up) << "bad input";
}

TEST_F(EndingTest, EveryStepHasAPolicyAndOnlyRetryForReopensItsFailure) {
  for (const DurationNs retry_for : {DurationNs{0}, kSecond}) {
    rows_.clear();
    begin_as("0.4", {.retry_for = retry_for});
    issue({.name = "deposit"});
    for (uint32_t number = 1; number <= 3; ++number, time_ += 9 * kSecond) {
      EXPECT_EQ(turn(), "run 1");
      finish(1, nullptr, number);
      EXPECT_EQ(turn(), number == 3 ? "step_error 1" : "");
    }
    EXPECT_EQ(raise(1), retry_for != 0 ? FailureAction::retry : FailureAction::give_up);
    flush();
    begin_as("0.4");
    issue({.name = "deposit"});
    EXPECT_EQ(turn(), retry_for != 0 ? "run 1" : "step_error 1");
  }
}

TEST_F(EndingTest, ACancelStopsOnlyTheStepsThatHaveAGrace) {
  begin_as("0.4");
  issue({.name = "stream", .concurrent = true});
  issue({.name = "charge", .compensable = true, .concurrent = true});
  issue({.name = "book", .compensable = true, .concurrent = true, .cancel_grace = 9 * kSecond});
  EXPECT_EQ(turn(), "run 1");
  EXPECT_EQ(turn(), "run 2, run 3");  // once their debts are written
  turns_->open_commands().interrupt(time_);
  time_ += 5 * kSecond;
  EXPECT_EQ(turn(), "stop 1");
  time_ += 3600 * kSecond;
  EXPECT_EQ(turn(), "stop 3");
}

TEST_F(EndingTest, ARetryJoinsAFailedChildAgain) {
  const auto start = [this] {
    begin();
    issue({.kind = CommandKind::child, .name = "kind"});
  };
  start();
  turn();
  waits_.add_mail(" kind/1", 1, {.time = time_, .error = "down"});
  EXPECT_EQ(turn(), "error 1");
  EXPECT_EQ(raise(1), FailureAction::retry);
  flush();
  start();
  EXPECT_EQ(turn(), "error 1") << "the job's next attempt";
  retry_job();
  start();
  EXPECT_EQ(turn(), "");
  ASSERT_EQ(children_, 2) << "the fixture answers a rejoin with another id";
  waits_.add_mail(" kind/2", 2, {.time = time_ + 1, .value = {"sent"}});
  EXPECT_EQ(turn(), "1=sent");
}

TEST_F(EndingTest, StepsThatSwapTheirArgumentsPauseBeforeASecondEffect) {
  begin_as("0.4");
  issue({.name = "pay", .value = {"ada"}});
  turn();
  finish(1, "paid");
  turn();
  for (const char* second : {"cy", "ada"}) {
    begin_as("0.4");
    issue({.name = "pay", .value = {"bob"}});
    EXPECT_EQ(turn(), "1=paid") << "an argument may differ";
    issue({.name = "pay", .value = {second}});
    EXPECT_EQ(turn(), second == std::string("cy") ? "run 2" : "");
  }
  EXPECT_THAT(turns_->problem(), testing::HasSubstr("has the arguments of an earlier one"));
}

TEST_F(EndingTest, AnOptionalSleepMayBeMissingInTheReplayOrInTheLog) {
  for (const bool is_recorded : {true, false}) {
    rows_.clear();
    begin();
    if (is_recorded) {
      issue(sleep_of(CommandKind::sleep));
      turn();
      begin();
    }
    issue({.name = "ask", .timing = Timing::stray});
    EXPECT_EQ(turn(), "run 1");
    finish(1, "yes");
    EXPECT_EQ(turn(), "1=yes");

    begin();
    issue(sleep_of(CommandKind::sleep));
    EXPECT_EQ(turn(), "1=");
    issue({.name = "ask"});
    EXPECT_EQ(turn(), "2=yes");
  }
}

TEST_F(EndingTest, AnOptionalSleepBesideAStepMayChangeItsKind) {
  for (const CommandKind kind : {CommandKind::sleep, CommandKind::deadline}) {
    begin();
    issue({.kind = CommandKind::wait, .name = "x"});
    issue(sleep_of(kind));
    EXPECT_EQ(turn(), kind == CommandKind::sleep ? "" : "2=");
    time_ += kSecond;
  }
}

TEST_F(EndingTest, OnlyThePollsAfterTheLastOtherCommandDecideTheEnd) {
  begin();
  const auto poll = [this](const char* name) {
    issue({.kind = CommandKind::wait, .name = name, .duration = 1});
    turn();
    ++time_;
    EXPECT_EQ(turn(), fmt::format("error {}", last_));
  };
  poll("a");
  issue({.name = "keep"});
  turn();
  finish(2, "kept");
  turn();
  EXPECT_EQ(turns_->last_polls().size(), 0U);
  poll("a");
  poll("b");
  EXPECT_EQ(turns_->last_polls().size(), 2U);
}

}  // namespace
}  // namespace aspen::jobs
