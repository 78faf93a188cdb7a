#include "core/modules/jobs/runs/test_turns.h"

namespace aspen::jobs {
namespace {

using testing::HasSubstr;

class Handlers : public TurnsTest {
 protected:
  static constexpr Turns::Options kExplicit{
      {.strict = true, .infers_races = false, .pauses_on_branches = true}};

  // The function's first handler gets the request 7.
  void receive() {
    begin(kExplicit);
    if (rows_.empty()) waits_.add_mail("add", 7, {.time = time_, .value = {"tea"}}, true);
    issue({.kind = CommandKind::wait, .name = "add", .concurrent = true, .is_handled = true});
    ASSERT_EQ(turn(), "1=tea");
  }
  // Each as "REQUEST:VALUE:REFUSAL".
  std::string answers() {
    turn();
    flush();
    std::string all;
    for (const board::EntriesRow& row : rows_) {
      for (const Entry& entry : row.entries) {
        if (entry.key == board::kAnswerKey)
          all += fmt::format("{}:{}:{}", entry.turn, entry.value.data, entry.text);
      }
    }
    return all;
  }
};

TEST_F(Handlers, ARequestIsAnsweredOnceAlsoByAReplay) {
  receive();
  EXPECT_EQ(answers(), "");
  for (int replay = 0; replay < 2; ++replay) {
    receive();
    turns_->reply({1, 0, TryEnd::returned, {"1"}}, 0);
    EXPECT_EQ(answers(), "7:1:");
  }
}

TEST_F(Handlers, ARecordedFailureRefusesARequest) {
  receive();
  issue({.name = "check", .options = HookOptions{.attempts_max = 1}});
  EXPECT_EQ(turn(), "run 2");
  finish(2, nullptr);
  EXPECT_EQ(turn(), "step_error 2");
  turns_->reply({1, 0, TryEnd::failed, {}, "none is left"}, 2);
  EXPECT_EQ(answers(), "7::none is left");
  EXPECT_EQ(turns_->problem(), "");
}

TEST_F(Handlers, ABugPausesTheRunWithoutAnAnswer) {
  receive();
  turns_->reply({1, 0, TryEnd::failed, {}, "KeyError"}, 0);
  EXPECT_EQ(answers(), "");
  EXPECT_THAT(turns_->problem(), HasSubstr("the handler of the signal add has failed: KeyError"));
}

TEST_F(Handlers, TwoOpenWaitsForOneNamePauseTheRun) {
  begin(kExplicit);
  turns_->change(issue({.kind = CommandKind::wait, .name = "go"}), Change::withdraw, "", time_);
  issue({.kind = CommandKind::wait, .name = "go"});
  turn();
  EXPECT_EQ(turns_->problem(), "");
  turns_->change(1, Change::resume, "", time_);
  turn();
  EXPECT_THAT(turns_->problem(), HasSubstr("flow.on"));
}

TEST_F(Handlers, OnlyABranchThatNothingHasAwaitedPausesTheRun) {
  for (const bool is_awaited : {true, false}) {
    begin(kExplicit);
    turns_->change(3, Change::fail_branch, "KeyError", time_);
    if (is_awaited) turns_->change(3, Change::await_branch, "", time_);
    turns_->end(false, 0);
    EXPECT_EQ(turns_->problem().contains("KeyError"), !is_awaited);
  }
}

TEST_F(Handlers, AMendedBranchMayAddStepsBeforeRecordedOnes) {
  for (const uint32_t failed : {0, 1}) {
    rows_.clear();
    record_in_sequence({"reserve", "charge"});
    log_->append({{.kind = EntryKind::note, .key = std::string(board::kBranchesKey), .status = failed}});
    flush();
    begin(kExplicit);
    issue({.name = "audit", .concurrent = true});
    issue({.name = "reserve"});
    EXPECT_EQ(turn(), failed > 0 ? "2=reserve" : "");
  }
}

TEST_F(Handlers, TimersThatChangePlacesPauseTheRunButAChangedOneDoesNot) {
  for (const auto& [first, second] : {std::pair(3, 3600), std::pair(5, 3600), std::pair(3600, 3)}) {
    begin();
    for (const int seconds : {first, second})
      issue({.kind = CommandKind::sleep, .duration = seconds * kSecond, .concurrent = true});
    turn();
    EXPECT_EQ(turns_->problem().contains("changed places"), first == 3600);
  }
}

TEST_F(Handlers, AStepThatLosesAgainstATimerIsSparedIfItIsAwaitedAgainOrRacesAreExplicit) {
  for (const bool infers : {true, false}) {
    rows_.clear();
    begin({{.strict = true, .infers_races = infers}});
    issue({.name = "ship", .concurrent = true});
    issue({.kind = CommandKind::sleep, .duration = kSecond, .concurrent = true});
    EXPECT_EQ(turn(), "run 1");
    flush();
    time_ += kSecond;
    EXPECT_EQ(turn(), "2=");
    turns_->change(1, Change::withdraw, "", time_);
    if (infers) turns_->change(1, Change::resume, "", time_);
    time_ += 60 * kSecond;
    EXPECT_EQ(turn(), "");
  }
}

}  // namespace
}  // namespace aspen::jobs
