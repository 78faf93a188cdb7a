// The decisions about replays, outcomes, checkpoints and blame, as tables.
#include "core/modules/daemon/processor.h"

#include <gmock/gmock.h>

#include "core/modules/daemon/blame.h"
#include "core/modules/daemon/trouble.h"

namespace aspen::daemon {
namespace {

using Kind = Verdict::Kind;

// What the program does with an event. It raises if `reply` is "!", and sends each letter of
// `outputs` to the daemon of its name in lower case.
struct Deed {
  std::string reply = "ok";
  std::string outputs = {};
};

// A processor in the given epoch, with a store and a program that do what they are told.
struct Rig {
  explicit Rig(uint32_t version, uint64_t epoch = 1, Notes notes = {}, Settings settings = {})
      : from{{.kind = {}, .settings = settings, .notes = std::move(notes)}},
        owner{.host = {}, .epoch = epoch},
        core("d", from, owner, version) {}

  Batch call() {
    const Event event{.sequence = core.inbox.accepted() + 1, .wants_reply = true};
    core.offer({}, event, [this](const Answer& answer) { replies += std::holds_alternative<Reply>(answer); });
    Batch batch = core.inbox.seal();
    core.inbox.commit(batch);
    core.dispatch(batch, true, 0);
    return batch;
  }
  void replay(const Batch& batch) {
    EXPECT_TRUE(core.inbox.replay(batch));
    core.dispatch(batch, true, 0);
  }
  Verdict run(const Deed& deed) {
    replaying = core.next(0).value().replaying;
    std::vector<Effect> effects;
    for (const char to : deed.outputs)
      effects.push_back(
          {EffectKind::send, std::string(1, static_cast<char>(std::tolower(to))), Bytes(1, to)});
    if (deed.reply == "!") return core.finish(fail(code::REMOTE_ERROR, "boom"), {}, 0);
    return core.finish(deed.reply, std::move(effects), 0);
  }
  Outcomes store() {
    Outcomes row = core.history.seal();
    core.commit_outcomes();
    return row;
  }
  // Each output with its number.
  std::string outputs() const {
    std::string text;
    for (const auto& [to, queue] : core.outputs.queues()) {
      for (const Output& output : queue) text += output.data + std::to_string(output.sequence);
    }
    return text;
  }

  Stored from;
  Owner owner;
  Processor core;
  int replies = 0;
  bool replaying = false;
};

TEST(Processor, JudgesAReplayByItsVersions) {
  struct Case {
    const char* name;
    uint32_t wrote, replays;
    Deed first, again;
    Kind verdict;
    bool noted = false;
    bool is_copy = false;
    bool accepted = false;
  };
  const Deed raises{"!"};
  const std::vector<Case> cases{
      {"the same", 1, 2, {"a", "xy"}, {"a", "xy"}, Kind::go_on},
      {"the same error", 1, 2, raises, raises, Kind::go_on},
      {"another reply", 1, 2, {"a"}, {"b"}, Kind::diverge},
      {"another reply of one version", 1, 1, {"a"}, {"b"}, Kind::diverge},
      {"an output less", 1, 2, {"a", "xy"}, {"a", "x"}, Kind::diverge},
      {"outputs in another order", 1, 2, {"a", "xy"}, {"a", "yx"}, Kind::diverge},
      {"a first version", 0, 1, {"a"}, {"b"}, Kind::diverge},
      {"no version any more", 1, 0, {"a"}, {"b"}, Kind::diverge},
      {"unversioned reply", 0, 0, {"a"}, {"b"}, Kind::go_on, true},
      {"unversioned outputs", 0, 0, {"a", "x"}, {"a"}, Kind::go_on, true},
      {"unversioned, raises", 0, 0, {"a"}, raises, Kind::diverge},
      {"unversioned, no longer raises", 0, 0, raises, {"a"}, Kind::diverge},
      {"a copy", 1, 1, {"a"}, {"b"}, Kind::diverge, false, true},
      {"an unversioned copy", 0, 0, {"a"}, {"b"}, Kind::go_on, true, true},
      {"accepted", 1, 2, {"a"}, raises, Kind::go_on, false, false, true},
  };
  for (const Case& one : cases) {
    SCOPED_TRACE(one.name);
    Rig before(one.wrote);
    const Batch batch = before.call();
    before.run(one.first);
    EXPECT_FALSE(before.replaying);
    Rig after(one.replays, 2, {.version = one.wrote, .accepted = one.accepted});
    if (one.is_copy) after.core.stand_by();
    after.core.set_gate(1);
    after.core.history.expect(before.store(), 0);
    after.replay(batch);
    const Verdict verdict = after.run(one.again);
    EXPECT_TRUE(after.replaying);
    EXPECT_EQ(verdict.kind, one.verdict);
    EXPECT_EQ(verdict.reason.contains("event 1 "), one.verdict == Kind::diverge || one.noted);
    EXPECT_EQ(after.core.divergence().position, one.noted ? 1U : 0U);
    EXPECT_EQ(after.core.history.due(), kNever);
  }
}

TEST(Processor, AReplayThatRaisesDivergesInsteadOfCrashing) {
  const Settings strict{.restart_on_error = true};
  Rig before(0, 1, {}, strict);
  const Batch batch = before.call();
  before.run({});
  for (const bool stored : {false, true}) {
    Rig after(0, 2, {}, strict);
    if (stored) after.core.history.expect(before.store(), 0);
    after.replay(batch);
    EXPECT_EQ(after.run({"!"}).kind, stored ? Kind::diverge : Kind::crash);
  }
}

TEST(Processor, ReplayedOutputsKeepTheirNumbersAndNewOnesFollow) {
  const std::vector<std::array<std::string, 3>> cases{
      {"ab", "ab", "a1b2z3"}, {"ab", "b", "b2z3"},     {"b", "ab", "b1z2"},
      {"aab", "", "z4"},      {"aba", "ba", "a1b2z4"}, {"", "aaa", "z1"},
      {"a", "Aa", "a1z2"},    {"Aa", "a", "a2z3"},     {"ab", "Ab", "A1b2z3"},
  };
  for (const auto& [first, again, expected] : cases) {
    Rig before(0);
    const Batch batch = before.call();
    before.run({"", first});
    Rig after(0, 2);
    after.core.history.expect(before.store(), 0);
    after.replay(batch);
    after.run({"", again});
    Checkpoint checkpoint = after.core.inbox.save();
    after.core.outputs.save(checkpoint);
    Rig last(0, 3);
    last.core.restore(checkpoint);
    last.call();
    last.run({"", "z"});
    EXPECT_EQ(last.outputs(), expected) << first << " became " << again;
  }
}

TEST(Processor, ALogWithoutOutcomesIsNumberedAsBeforeAndThenLeftBehind) {
  Rig before(0);
  Rig after(0, 2, {.unchecked = true});
  after.replay(before.call());
  after.run({"", "a"});
  EXPECT_TRUE(after.core.settle());
  after.call();
  after.run({"", "z"});
  EXPECT_EQ(after.outputs(), fmt::format("a1z{}", kEffectsMax + 1));
}

TEST(Processor, NothingIsShownBeforeItsOutcomeIsStored) {
  struct Case {
    uint32_t version;
    std::string outputs;
    int replies;
    TimeNs due;
  };
  for (const Case& one : {Case{0, "", 1, kOutcomeDelay}, {0, "a", 1, kOutcomeDelay / 10}, {1, "", 0, 0}}) {
    Rig rig(one.version);
    rig.call();
    rig.run({"", one.outputs});
    EXPECT_EQ(rig.replies, one.replies);
    EXPECT_EQ(rig.core.history.due(), one.due);
    EXPECT_EQ(rig.core.history.stored_sequence(), 0U);
    // A retry must not get the reply earlier.
    rig.core.offer({}, {.sequence = 1, .wants_reply = true}, [&](const Answer& answer) {
      EXPECT_EQ(std::holds_alternative<Reply>(answer), one.replies == 1);
    });
    rig.store();
    EXPECT_EQ(rig.replies, 1);
    EXPECT_GE(rig.core.history.stored_sequence(), rig.core.outputs.last());
  }
}

TEST(Processor, TellsWhetherAnEventWithoutAnOutcomeHasRun) {
  struct Case {
    Notes before;
    uint64_t survived;
    bool replaying;
  };
  for (const Case& one : {Case{{.version = 1}, 0, false},
                          {{.version = 1}, 1, true},
                          {{}, 0, true},
                          {{.paused = true}, 0, false}}) {
    Rig before(one.before.version);
    Rig after(one.before.version, 2, one.before);
    after.core.survived(one.survived);
    after.replay(before.call());
    after.run({});
    EXPECT_EQ(after.replaying, one.replaying);
  }
}

TEST(Processor, APauseEndsWithTheSnapshot) {
  Rig rig(0);
  rig.call();
  rig.core.pause();
  rig.call();
  rig.core.begin_checkpoint(false);
  rig.run({});
  EXPECT_EQ(rig.core.next(0).value().kind, WorkKind::snapshot);
  EXPECT_EQ(rig.core.finish_snapshot(0).position, 1U);
  rig.core.end_checkpoint({});
  EXPECT_FALSE(rig.core.next(0));
  EXPECT_EQ(rig.core.statistics(0).log_bytes, kItemOverheadBytes);
  rig.core.set_gate(Processor::kOpen);
  EXPECT_EQ(rig.core.next(0).value().position, 2U);
  EXPECT_EQ(rig.core.statistics(kSecond).busy, kSecond);
}

TEST(Processor, AHeldSnapshotRunsAlone) {
  Rig rig(0);
  rig.call();
  rig.core.begin_checkpoint(true);
  rig.call();
  EXPECT_FALSE(rig.core.snapshot_is_next());
  rig.run({});
  EXPECT_TRUE(rig.core.snapshot_is_next());
  rig.core.run_snapshot(0);
  rig.core.finish_snapshot(0);
  EXPECT_FALSE(rig.core.next(0));
  rig.core.end_hold();
  EXPECT_EQ(rig.core.next(0).value().position, 2U);
}

TEST(Processor, SaysWhenACheckpointIsDue) {
  struct Case {
    Settings settings;
    size_t events;
    TimeNs due;
  };
  for (const Case& one : {Case{{}, 1, kNever},
                          {{}, kCheckpointEvents, 0},
                          {{.is_volatile = true}, 0, kNever},
                          {{.is_volatile = true}, 1, kVolatileCheckpointInterval},
                          {{.checkpoint_interval = kSecond}, 1, kSecond}}) {
    Rig rig(0, 1, {}, one.settings);
    for (size_t i = 0; i < one.events; ++i) rig.call();
    EXPECT_EQ(rig.core.checkpoint_due(), one.due);
  }
}

TEST(Blame, EachCallbackIsBlamedAtTheStatedDeath) {
  for (const uint32_t attempts_max : {0U, 7U}) {
    for (const Callback killer :
         {Callback::constructor, Callback::restore, Callback::process, Callback::snapshot}) {
      Record record{.kind = {}, .settings = {.attempts_max = attempts_max}};
      uint32_t deaths = 1;
      std::optional<Callback> culprit;
      for (; !(culprit = count_restart(record)) && deaths < 100; ++deaths) {
        if (killer == Callback::snapshot) record.recoveries = 0;
        if (killer == Callback::snapshot || probes(record))
          suspect_of(record, killer) = next_attempt(record, killer, killer == Callback::process ? 5 : 0);
      }
      EXPECT_EQ(culprit, killer);
      EXPECT_EQ(deaths, attempts_max != 0 ? attempts_max : kHostDeathsDefault);
    }
  }
}

TEST(Blame, AnotherEventOrAnOrderlyCloseStartsTheCountAgain) {
  Record record{.kind = {}, .recoveries = 1, .suspect = {5, kHostDeathsDefault, true}};
  EXPECT_LT(next_attempt(record, Callback::process, 6).attempts, kHostDeathsDefault);
  clear_blame(record);
  EXPECT_FALSE(count_restart(record));
  EXPECT_FALSE(probes(record));
}

TEST(Notes, AreDroppedWhenAnEarlierReleaseHasTakenOver) {
  struct Case {
    uint64_t life, epoch, checkpoint_epoch;
    uint32_t version, state_version;
  };
  kv::Record row;
  row.mod_revision = 10;
  row.value = codec::encode(Notes{.epoch = 2, .version = 7, .state_version = 6, .state_epoch = 1});
  for (const Case& one : {Case{5, 2, 1, 7, 6}, {5, 3, 1, 0, 6}, {5, 3, 3, 0, 0}, {11, 2, 1, 0, 0}}) {
    Stored stored{{.kind = {}, .epoch = one.epoch, .checkpoint = {one.checkpoint_epoch}}, one.life};
    attach_notes(stored, &row);
    EXPECT_EQ(stored.record.notes.version, one.version);
    EXPECT_EQ(stored.record.notes.state_version, one.state_version);
    EXPECT_EQ(stored.record.notes.unchecked, one.version == 0);
  }
}

TEST(Notes, GiveThePhaseAndTheProblem) {
  struct Case {
    Trouble trouble;
    Phase stored;
    bool owned, failed;
    std::string phase, problem;
  };
  for (const Case& one : {Case{Trouble::none, Phase::running, true, false, "running", "^$"},
                          {Trouble::stuck, Phase::running, true, false, "stuck", "noted"},
                          {Trouble::unsaved, Phase::running, true, false, "running", "noted"},
                          {Trouble::stuck, Phase::running, false, false, "recovering", "^$"},
                          {Trouble::diverged, Phase::recovering, true, true, "diverged", "noted"},
                          {Trouble::none, Phase::recovering, false, true, "failing", "cannot start: boom"},
                          {Trouble::fatal, Phase::exited, false, false, "exited", "noted"},
                          {Trouble::fatal, Phase::recovering, false, false, "recovering", "^$"}}) {
    Stored stored{{.kind = {}, .phase = one.stored, .notes = {.trouble = one.trouble, .problem = "noted"}}};
    if (one.owned) stored.owner.emplace();
    if (one.failed) stored.record.failure = Error(code::REMOTE_ERROR, "boom");
    EXPECT_EQ(phase_of(stored), one.phase);
    EXPECT_THAT(problem_of("d", stored), testing::ContainsRegex(one.problem));
  }
}

}  // namespace
}  // namespace aspen::daemon
