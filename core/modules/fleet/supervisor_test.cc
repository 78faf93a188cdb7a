#include "core/modules/fleet/supervisor.h"

#include <gmock/gmock.h>

namespace aspen::daemon {
namespace {

using actor::Restart;
using actor::Strategy;

// Applies a Supervisor's actions to records in memory.
struct Supervised {
  explicit Supervised(Strategy strategy, Restart second = Restart::permanent) {
    group.spec = {.options = {strategy, 2, 60 * kSecond, {kSecond, 8 * kSecond}},
                  .members = {{"a", "k"}, {"b", "k", second}, {"c", "k"}}};
    for (size_t i = 0; i < 3; ++i) {
      Record& record = group.members.emplace_back(group.new_record(i), 1).record;
      record.phase = Phase::exited;
      record.exit.kind = ExitKind::shutdown;
    }
    fail_over();
    EXPECT_EQ(run(), "+a+b+c");
  }

  void fail_over() { supervisor.emplace(group, 1, now); }

  // The actions: + starts, - stops, . retires.
  std::string run(size_t steps = 100) {
    std::string story;
    for (; steps > 0; --steps) {
      const auto actions = supervisor->step(group, now);
      if (actions.empty() && supervisor->next_due() != kNever) now = supervisor->next_due();
      for (const auto& [kind, index] : actions) {
        Record& record = group.members[index].record;
        story += "+-."[std::to_underlying(kind)] + group.spec.members[index].id;
        if (kind == Supervisor::Action::Kind::start) record.phase = Phase::running;
        if (kind == Supervisor::Action::Kind::stop) mark_exited(record, ExitKind::shutdown, "");
        record.exit.is_final = kind == Supervisor::Action::Kind::retire;
      }
    }
    return story;
  }

  std::string exit_b(ExitKind kind, size_t steps = 100) {
    mark_exited(group.members[1].record, kind, "boom");
    return run(steps);
  }

  Group group{"g"};
  TimeNs now = 0;
  std::optional<Supervisor> supervisor;
};

TEST(Supervisor, StrategiesStopInReverseAndStartInOrder) {
  EXPECT_EQ(Supervised(Strategy::one_for_one).exit_b(ExitKind::error), "+b");
  EXPECT_EQ(Supervised(Strategy::one_for_all).exit_b(ExitKind::error), "-c-a+a+b+c");
  EXPECT_EQ(Supervised(Strategy::rest_for_one).exit_b(ExitKind::error), "-c+b+c");
}

TEST(Supervisor, RestartPolicies) {
  EXPECT_EQ(Supervised(Strategy::one_for_one).exit_b(ExitKind::normal), "+b");
  EXPECT_EQ(Supervised(Strategy::one_for_all, Restart::transient).exit_b(ExitKind::normal), ".b");
  EXPECT_EQ(Supervised(Strategy::one_for_one, Restart::transient).exit_b(ExitKind::killed), "+b");
  EXPECT_EQ(Supervised(Strategy::one_for_all, Restart::temporary).exit_b(ExitKind::error), ".b");
}

TEST(Supervisor, BacksOffAndGivesUpButNotForLostHosts) {
  Supervised one(Strategy::one_for_one);
  for (int i = 0; i < 5; ++i) EXPECT_EQ(one.exit_b(ExitKind::lost), "+b");
  EXPECT_EQ(one.now, 0);
  for (const DurationNs delay : {kSecond, 2 * kSecond}) {
    const TimeNs before = one.now;
    EXPECT_EQ(one.exit_b(ExitKind::error), "+b");
    EXPECT_THAT(one.now - before, testing::AllOf(testing::Ge(delay / 2), testing::Le(delay)));
  }
  EXPECT_EQ(one.exit_b(ExitKind::error), "-c-a.a.b.c");
  EXPECT_THAT(one.supervisor->failure(), testing::ContainsRegex("3 restarts.*g/b.*boom"));
}

TEST(Supervisor, DoesNotGiveUpForBadMessages) {
  Supervised one(Strategy::one_for_one);
  for (int i = 0; i < 5; ++i) {
    one.exit_b(ExitKind::error, 0);
    one.group.members[1].record.exit.cause = Exit::kByMessage;
    EXPECT_EQ(one.run(), "+b");
  }
}

TEST(Supervisor, ASuccessorFinishesARestartFromAnyStep) {
  for (size_t steps = 0; steps < 8; ++steps) {
    Supervised all(Strategy::one_for_all);
    const std::string before = all.exit_b(ExitKind::error, steps);
    all.fail_over();
    EXPECT_THAT(before + all.run(), testing::AllOf(testing::StartsWith("-c-a"), testing::EndsWith("+a+b+c")));
    all.fail_over();
    EXPECT_EQ(all.run(), "");
  }
}

}  // namespace
}  // namespace aspen::daemon
