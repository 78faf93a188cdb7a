#include "core/lab/liveness/sick_members.h"

#include "core/modules/blob/blobs.h"
#include "core/modules/fitness/fitness.h"
#include "core/modules/monitor/monitor.h"

namespace aspen::lab::liveness {
namespace {

constexpr DurationNs kHandOverTime = 10 * kSecond;
constexpr DurationNs kHungWatchTime = 5 * kSecond;
constexpr DurationNs kWrongBy = kSecond * 8 * 3600;

Machine& leader_or_follower(Stage& stage) {
  Machine* leader = stage.cluster.leader();
  return leader != nullptr && stage.random.chance(0.5) ? *leader : stage.follower();
}

void set_sync_time(Machine& machine, DurationNs mean) {
  machine.disk().set_faults({.slowness = static_cast<double>(mean) / (500 * kMicrosecond)});
}

void write_for(Stage& stage, DurationNs time) {
  for (const TimeNs end = stage.world.now() + time; stage.world.now() < end && !stage.world.violation();) {
    stage.expect("a write", kHandOverTime, stage.put());
    stage.world.run_for(kPrompt / 2);
  }
}

void expect_health(Stage& stage, const std::string& words, bool named) {
  const auto ask = [&stage, words, named](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const monitor::Health health,
                 co_await at.engine->modules().get<monitor::Monitor>().health(cx));
    const bool found =
        std::ranges::any_of(health.problems, [&](const std::string& one) { return one.contains(words); });
    stage.require(found == named, fmt::format("health says {}\"{}\"", named ? "" : "nothing of ", words));
    co_return Result<>();
  };
  stage.expect("a health check", kHandOverTime, stage.begin(*stage.client, ask));
}

// The client's clock is right.
void expect_time_ahead(Stage& stage, DurationNs by) {
  stage.expect("a write", kHandOverTime, stage.put());
  if (stage.world.violation()) return;
  const WallNs stamp = stage.cluster.leader()->replica()->driver().core().log().last_time();
  const DurationNs ahead = stamp - stage.client->host()->executor().env().wall_now();
  stage.require(
      std::abs(ahead - by) <= kSecond + (kSecond / 4),
      fmt::format("the cluster's time is {} ms ahead, not {}", by / kMillisecond, ahead / kMillisecond));
}

void cut_all_power(Stage& stage) {
  for (size_t i = 0; i < stage.cluster.size(); ++i) {
    stage.cluster.keep_off(i, true);
    stage.cluster.crash(i, DiskCrash::power_cut);
  }
}

void lose_hints(Stage& stage, Disk& disk) {
  const auto erase = [&]() -> Result<> {
    ASPEN_TRY(const auto hints, disk.mount()->open_directory("node/hints"));
    ASPEN_TRY(const std::vector<std::string> names, hints->list());
    for (const std::string& name : names) ASPEN_CHECK(hints->remove(name));
    return hints->sync();
  };
  stage.require(erase().has_value(), "the hints can be erased");
  disk.crash(DiskCrash::process_kill);
}

void start(Stage& stage, size_t member) {
  stage.cluster.keep_off(member, false);
  stage.cluster.restart(member);
  stage.await("a member starts", 3 * kHandOverTime,
              [&] { return stage.cluster.member(member).engine() != nullptr; });
}

// Until the last members return, nobody can tell whose clock is right.
void start_beside_a_slow_clock(Stage& stage, size_t first) {
  const size_t size = stage.cluster.size();
  stage.cluster.member(first).host()->jump_wall(-kWrongBy / 2);
  for (size_t i = 1; i <= size / 2; ++i) start(stage, (first + i) % size);
  stage.expect("a write", kHandOverTime, stage.put());
  stage.world.run_for(kHandOverTime);
  const auto digest = std::make_shared<std::string>();
  const auto put = [digest](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const auto info,
                 co_await at.engine->modules().get<blob::Blobs>().put(cx, "data", {.ttl = 3600 * kSecond}));
    *digest = info.digest;
    co_return Result<>();
  };
  stage.expect("a put of a blob", 3 * kHandOverTime, stage.begin(*stage.client, put));
  for (size_t i = 0; i < size; ++i) start(stage, i);
  const auto check = [&stage, digest](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const auto info, co_await at.engine->modules().get<blob::Blobs>().stat(cx, *digest));
    stage.require(!info.pins.empty(), "a pin of an hour still holds");
    co_return Result<>();
  };
  stage.expect("a look at the blob", kHandOverTime, stage.begin(*stage.client, check));
}

}  // namespace

void slow_a_disk(Stage& stage) {
  stage.take_lock();
  stage.open_watches();
  stage.start_calls();
  Machine& sick = leader_or_follower(stage);
  set_sync_time(sick, stage.random.chance(0.5) ? 50 * kMillisecond : kSecond);
  write_for(stage, kHandOverTime);
  stage.require(stage.cluster.leader() != &sick, "the slow member does not lead");
  for (int i = 0; i < 10; ++i) stage.expect_watched_put(kPrompt / 4);
  expect_health(stage, "disk", true);
  stage.expect_lock_held();
  stage.finish_calls(kPrompt);
  sick.disk().set_faults({});
  write_for(stage, 2 * kHandOverTime);
  expect_health(stage, "disk", false);
}

void hang_a_disk(Stage& stage) {
  stage.take_lock();
  stage.open_watches();
  stage.start_calls();
  Machine& sick = leader_or_follower(stage);
  set_sync_time(sick, 12 * kSecond);
  stage.expect_watched_put(kHungWatchTime);
  stage.expect_watched_put(kPrompt);
  stage.expect_lock_held();
  stage.finish_calls(kPrompt);
  sick.disk().set_faults({});
  stage.cluster.crash(*stage.cluster.index_of(sick),
                      DiskCrash::power_cut);  // what has begun would take minutes
}

void slow_all_disks(Stage& stage) {
  stage.open_watches();
  const raft::Core& core = stage.follower().replica()->driver().core();
  const raft::Term term = core.term();
  const DurationNs sync = stage.random.between(30, 300) * kMillisecond;
  for (size_t i = 0; i < stage.cluster.size(); ++i) set_sync_time(stage.cluster.member(i), sync);
  write_for(stage, 2 * kHandOverTime);
  stage.require(core.term() == term, "the leader stays");
  expect_health(stage, "slow disk", false);
}

void set_one_clock_wrong(Stage& stage) {
  stage.take_lock();
  Machine& sick = leader_or_follower(stage);
  const DurationNs step = stage.random.chance(0.7) ? kWrongBy : -kWrongBy;
  sick.host()->jump_wall(step);
  expect_time_ahead(stage, 0);
  if (Machine* leader = stage.cluster.leader())
    leader->host()->deliver([&] {
      std::ignore = leader->replica()->driver().transfer_leadership(sick.replica()->group().peer());
    });
  stage.world.run_for(kSecond);
  stage.follower().pause();  // of three, the two that are left disagree
  write_for(stage, kHandOverTime);
  expect_time_ahead(stage, 0);
  stage.expect_lock_held();
  sick.host()->jump_wall(-step);
  expect_time_ahead(stage, 0);
}

void step_most_clocks(Stage& stage) {
  constexpr DurationNs kStep = 20 * kSecond;
  stage.take_lock();
  const size_t spared = stage.random.below(stage.cluster.size());
  const auto step = [&](DurationNs by) {
    for (size_t i = 0; i < stage.cluster.size(); ++i) {
      if (i != spared) stage.cluster.member(i).host()->jump_wall(by);
    }
    stage.world.run_for(kPrompt);
  };
  step(kStep);
  expect_time_ahead(stage, kStep);
  expect_health(stage, "cluster's time", false);
  step(-kStep);
  expect_health(stage, "aspen clock correct", true);
  const auto correct = [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await at.engine->modules().get<fitness::Fitness>().correct_clock(cx));
    co_return Result<>();
  };
  stage.expect("a correction", kSecond, stage.begin(stage.follower(), correct));
  write_for(stage, kStep / 2);
  if (Machine* leader = stage.cluster.leader())
    stage.cluster.crash(*stage.cluster.index_of(*leader), DiskCrash::process_kill);
  write_for(stage, 2 * kStep);
  expect_time_ahead(stage, 0);
  expect_health(stage, "cluster's time", false);
  stage.expect_lock_held();
}

void restart_one_alone(Stage& stage) {
  const size_t member = stage.random.below(stage.cluster.size());
  Machine& machine = stage.cluster.member(member);
  write_for(stage, kSecond);
  const uint64_t served = machine.replica()->machine().applied();
  write_for(stage, 2 * kSecond);
  cut_all_power(stage);
  const bool damaged = stage.random.chance(0.5);
  if (damaged) lose_hints(stage, machine.disk());
  stage.world.events().skipped += kWrongBy;
  start(stage, member);
  if (stage.world.violation()) return;
  const Stage::Pending read =
      stage.begin(machine, [&stage, served](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
        ASPEN_CO_TRY(const kv::GetReply reply, co_await at.router().get(cx, {.key = "any"}, node::kAnyAge));
        stage.require(reply.revision >= served, "a stale read is at most 2 s older than before the restart");
        co_return Result<>();
      });
  if (!damaged) stage.expect("a stale read without a quorum", kSecond, read);
  start_beside_a_slow_clock(stage, member);
  stage.expect("a stale read", kHandOverTime, read);
  expect_time_ahead(stage, 0);
}

}  // namespace aspen::lab::liveness
