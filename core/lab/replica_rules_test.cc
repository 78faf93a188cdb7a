// Each rule of the life cycle of replicas, against each kind. scripts/mutants.txt has a bug for each.
#include "core/base/buggify.h"
#include "core/base/log.h"
#include "core/lab/test_replicas.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/stores/limits.h"
#include "core/store/reserve.h"

namespace aspen::lab {
namespace {

using testing::HasSubstr;

template <typename T>
std::string text_of(const Result<T>& result) {
  return result ? "done" : result.error().to_string();
}

TEST_P(ReplicaRules, HealthReadinessAndAStopWaitForLag) {
  const size_t first = *leader(), behind = (first % 3) + 1, third = (behind % 3) + 1;
  stop(behind);
  write(100);
  world.network().partition({cluster.member(first).address()}, {cluster.member(behind).address()});
  start(behind);
  world.run_for(2 * kSecond);
  EXPECT_THAT(problems(),
              HasSubstr(title() + " is not in step: its replica on " + ids[behind].short_string()));
  EXPECT_THAT(text_of(call(behind, &monitor::Monitor::ready)), HasSubstr(title() + " is not in step"));
  const auto obstacles = [&](size_t i) {
    return call(0, &copies::Copies::check_member, ids[i], false)->obstacles;
  };
  EXPECT_THAT(obstacles(third), testing::ElementsAre(HasSubstr(title() + " would stop")));
  EXPECT_THAT(obstacles(behind), testing::IsEmpty());
  const placement::Info listed = call(0, &placement::Placement::list, GetParam(), "").value().at(0);
  EXPECT_THAT(listed.lag, testing::AllOf(testing::Ge(100), testing::Le(400)));
  EXPECT_GE(listed.bytes, 60 * written.size());

  world.network().heal();
  ASSERT_TRUE(becomes_healthy()) << problems();
  EXPECT_EQ(text_of(call(behind, &monitor::Monitor::ready)), "done");
  EXPECT_THAT(obstacles(third), testing::IsEmpty());
  stop(third);
  write(1);
  EXPECT_EQ(read(), written);
}

TEST_P(ReplicaRules, AStalledMemberDoesNotReportItsOwnReplicaAsAway) {
  constexpr DurationNs kPatience = 100 * kMillisecond;
  place({0, 1, 2, 3});
  ASSERT_TRUE(settles_on({0, 1, 2, 3})) << problems();
  place({0});
  ASSERT_TRUE(settles_on({0})) << problems();
  int reports = 0;
  for (int stall_at = 0; stall_at < 60; ++stall_at) {
    std::optional<Result<module::Shortfalls>> found;
    visit(world, cluster, cluster.member(0), Random(1), kNever, "census",
          [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
            found = co_await operations::module_at<copies::Copies>(at).check(cx, kPatience);
            co_return Result<>();
          });
    int steps = 0;
    eventually([&] { return steps++ >= stall_at; });
    cluster.member(0).host()->pause();
    world.run_for(3 * kPatience / 2);
    cluster.member(0).host()->resume();
    ASSERT_TRUE(eventually([&] { return found.has_value(); }));
    reports += found->has_value() ? 1 : 0;
    for (const module::Shortfall& one : found->value_or(module::Shortfalls()))
      EXPECT_EQ(one.lacking.count, 0) << stall_at << ": " << one.lacking.named.at(0).detail;
    world.run_for(kSecond);
  }
  EXPECT_GT(reports, 0);
}

// A rolling update stops the next member as soon as the last one is ready.
class Replacements : public ReplicaRules {
 protected:
  // Leaves the object with two of its three replicas, on the members 0 and 1.
  void remove_the_others() {
    ASSERT_TRUE(call(0, &placement::Placement::move, GetParam(), kName, {.unpin = true}));
    for (const size_t i : {4, 3, 2}) ASSERT_EQ(text_of(remove(i)), "done");
    ASSERT_TRUE(settles_on({0, 1})) << problems();
  }
  size_t join() {
    Machine& machine = cluster.add_member(true);
    EXPECT_TRUE(eventually([&] { return machine.engine() != nullptr; }));
    ids.push_back(machine.engine()->id());
    return ids.size() - 1;
  }
  bool becomes_ready(size_t member, DurationNs time) {
    for (const TimeNs until = world.now() + time; world.now() < until; world.run_for(kMillisecond)) {
      if (call(member, &monitor::Monitor::ready)) return true;
    }
    return false;
  }
};
INSTANTIATE_TEST_SUITE_P(Kinds, Replacements, testing::Values("log", "store"));

TEST_P(Replacements, AreReadyOnlyWhenTheNextMemberMayStop) {
  remove_the_others();
  for (const DurationNs frozen : {DurationNs{0}, kSecond, 3 * kSecond, 8 * kSecond}) {
    SCOPED_TRACE(frozen);
    cluster.member(1).host()->pause();
    const size_t fresh = join();
    EXPECT_FALSE(becomes_ready(fresh, frozen));
    cluster.member(1).host()->resume();
    ASSERT_TRUE(becomes_ready(fresh, 20 * kSecond));
    stop(1);
    write(1);
    start(1);
    ASSERT_TRUE(becomes_healthy()) << problems();
    ASSERT_EQ(text_of(remove(fresh)), "done");
  }
}

TEST_P(Replacements, DoNotWaitForEverForAnObjectWithoutAQuorum) {
  remove_the_others();
  stop(1);
  EXPECT_TRUE(becomes_ready(join(), 40 * kSecond));
}

TEST_P(ReplicaRules, ALostMajorityIsReportedAndRecoveredFromTheSurvivor) {
  EXPECT_THAT(text_of(recover()), HasSubstr("needs no recovery"));
  stop(3);
  const operations::Items kept = written;
  write(30);
  const uint64_t lost_revision = revision;
  const auto follower = call(0, &eventlog::EventLogs::open_reader, kName, {.follow = true});
  if (is("log")) EXPECT_EQ(call(0, &eventlog::EventLogs::next_records, *follower)->size(), written.size());
  stop(1);
  stop(2);
  start(3);
  EXPECT_EQ(health().state, is_placed() ? monitor::HealthState::unhealthy : monitor::HealthState::degraded);
  EXPECT_THAT(problems(), HasSubstr(title() + " has 1 of 3 replicas, and no quorum"));
  EXPECT_THAT(text_of(recover()), HasSubstr("may have a copy"));
  ASSERT_EQ(text_of(remove(1, true)), "done");
  EXPECT_THAT(text_of(remove(2)), HasSubstr(title() + " would lose its majority"));
  ASSERT_EQ(text_of(remove(2, true)), "done");
  EXPECT_THAT(problems(), HasSubstr(title() + " has lost its majority for good"));
  EXPECT_THAT(text_of(remove(3)), HasSubstr("should be recovered first"));

  const Result<copies::Recovery> outcome = recover();
  ASSERT_EQ(text_of(outcome), "done");
  EXPECT_EQ(std::tuple(outcome->source, outcome->survivors, outcome->voters), std::tuple(ids[3], 1, 3));
  EXPECT_EQ(read(), written = kept);
  write(1);
  EXPECT_GE(revision, lost_revision);
  for (int overtaken = 0; overtaken < 2 && is("log"); ++overtaken, write(50))
    EXPECT_THAT(text_of(call(0, &eventlog::EventLogs::next_records, *follower)),
                HasSubstr("has lost record 229"));
  place({0, 3, 4});
  EXPECT_TRUE(settles_on({0, 3, 4})) << problems();
  stop(3);
  EXPECT_EQ(read(), written);
}

// A daemon on member 0 has taken 30 records that the log then loses.
class LogFollowers : public ReplicaRules {
 protected:
  void follow() {
    stop(3);
    write(30);
    host();
    ASSERT_TRUE(call(0, &daemon::Daemons::spawn, "reader", "d", std::nullopt));
    ASSERT_TRUE(call(0, &daemon::Daemons::follow, "d", kName, 0, 0));
    expect_all_records();
  }
  void host() {
    registration = call(0, &daemon::Daemons::register_kind, "reader").value();
    visit(world, cluster, cluster.member(0), Random(1), kNever, "reader",
          [this, id = registration](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
            auto& daemons = operations::module_at<daemon::Daemons>(at);
            for (;;) {
              ASPEN_CO_TRY(const auto batch, co_await daemons.next_work(cx, id));
              if (batch.empty()) co_return Result<>();
              for (const daemon::Work& work : batch) {
                if (work.kind == daemon::WorkKind::process) taken.push_back(std::stoull(work.data));
                daemons.answer(id, work.id, "");
              }
            }
          });
  }
  void lose_records() {
    stop(1);
    stop(2);
    start(3);
    for (const size_t i : {1, 2}) ASSERT_EQ(text_of(remove(i, true)), "done");
    ASSERT_EQ(text_of(recover()), "done");
    ASSERT_EQ(read().size(), written.size() - 30);
  }
  void expect_all_records() {
    eventually([this] { return taken.size() >= written.size(); });
    EXPECT_EQ(taken, written);
  }

  uint64_t registration = 0;
  operations::Items taken;
};
INSTANTIATE_TEST_SUITE_P(Kinds, LogFollowers, testing::Values("log"));

TEST_P(LogFollowers, TakeRecordsAtOffsetsThatAreUsedAgain) {
  follow();
  lose_records();
  for (const size_t count : {1, 50}) {
    write(count);
    expect_all_records();
  }
}

TEST_P(LogFollowers, NoticeFromACheckpointThatTheLogHasOvertakenThem) {
  follow();
  ASSERT_TRUE(run(0, [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    operations::module_at<daemon::Daemons>(at).retire(registration);
    co_return co_await cx.sleep(2 * kSecond);
  }));
  lose_records();
  write(50);
  EXPECT_EQ(taken.size(), written.size() - 50);
  host();
  expect_all_records();
}

TEST_P(ReplicaRules, AMajorityThatReturnsAfterTheRecoveryIsIgnored) {
  const auto at = [this](size_t i) { return cluster.member(i).address(); };
  world.network().partition({at(1), at(2)}, {at(0), at(3), at(4)});
  for (const size_t i : {1, 2}) ASSERT_EQ(text_of(remove(i, true)), "done");
  ASSERT_EQ(text_of(recover()), "done");
  const raft::Term term = replica_on(3)->driver().core().term();
  world.network().heal();
  world.network().partition({at(1), at(2)}, {at(0), at(4)});
  world.run_for(20 * kSecond);
  for (const size_t i : {1, 2}) {
    EXPECT_LT(replica_on(i) != nullptr ? replica_on(i)->driver().core().term() : 0, term);
    stop(i);
  }
  write(1);
  EXPECT_EQ(read(), written);
}

TEST_P(ReplicaRules, APlannedRemovalKeepsThreeVotersAndLogsNoError) {
  std::string errors;
  const auto note = [](LogLevel, std::string_view line, void* all) {
    *static_cast<std::string*>(all) += line;
  };
  set_log_sink(note, &errors, LogLevel::error);
  std::set<size_t> counts{0};
  each_step = [&] { counts.insert(voters().size()); };
  EXPECT_EQ(text_of(remove(*leader())), "done");
  EXPECT_TRUE(becomes_healthy());
  set_log_sink(nullptr, nullptr, LogLevel::off);
  EXPECT_EQ(errors, "");
  EXPECT_EQ(counts, (is_placed() ? std::set<size_t>{0, 3} : std::set<size_t>{0, 2, 3}));
  EXPECT_EQ(read(), written);
}

TEST_P(ReplicaRules, ADeadMemberIsReplacedBeforeItIsRemoved) {
  stop(1);
  for (const size_t spare : {0, 4}) cluster.member(spare).disk().set_faults({.slowness = 100});
  world.run_for(5 * kSecond);
  ASSERT_EQ(text_of(remove(1)), "done");
  EXPECT_FALSE(voters().contains(1));
  EXPECT_EQ(voters().size(), is_placed() ? 3 : 2);
  EXPECT_EQ(read(), written);
}

TEST_P(ReplicaRules, TheCopyThatStaysIsVerified) {
  place({1, 2});
  ASSERT_TRUE(settles_on({1, 2})) << problems();
  damage(2);
  if (is_placed()) {
    place({2});
    EXPECT_TRUE(settles_on({2})) << problems();
    stop(2);
    start(2);
  } else {
    EXPECT_THAT(text_of(remove(1)), HasSubstr("its replica on " + ids[2].short_string() + " is damaged"));
  }
  EXPECT_EQ(read(), written);
}

// A program's state is in memory, and is not scrubbed.
using ScrubbedReplicas = ReplicaRules;
INSTANTIATE_TEST_SUITE_P(Kinds, ScrubbedReplicas, testing::Values("log", "store"));

TEST_P(ScrubbedReplicas, DamageOfTheOnlyCopyIsReportedBeforeAnyRead) {
  place({1});
  ASSERT_TRUE(settles_on({1})) << problems();
  damage(1);
  world.run_for(90 * kSecond);
  EXPECT_EQ(health().state, monitor::HealthState::unhealthy);
  EXPECT_THAT(problems(), testing::AllOf(HasSubstr(title()), HasSubstr("no intact copy")));
}

using StoreReplicas = ReplicaRules;
INSTANTIATE_TEST_SUITE_P(Kinds, StoreReplicas, testing::Values("store"));

TEST_P(StoreReplicas, DamageThatABackupMeetsIsReportedAtOnce) {
  place({1});
  ASSERT_TRUE(settles_on({1})) << problems();
  damage(1);
  Disk& disk = cluster.member(1).disk();
  const Result<> backed_up = run(1, [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    disk.set_faults({.damage_found = 1});
    for (const auto& one : at.engine->modules().all()) {
      module::Custodian* custodian = one->custodian();
      const auto capture = custodian != nullptr ? custodian->capture(replica_on(1)->id()) : nullptr;
      if (capture == nullptr) continue;
      disk.set_faults({.damage_found = 0});
      for (int chunks = 0; chunks < 3; ++chunks) ASPEN_CO_CHECK(co_await capture->next(cx));
    }
    co_return Result<>();
  });
  EXPECT_THAT(text_of(backed_up), HasSubstr("CORRUPT"));
  EXPECT_THAT(problems(), HasSubstr("no intact copy"));
}

TEST_P(StoreReplicas, NoDamagedCopyIsErasedWhileTheLeadersIsDamagedToo) {
  place({1, 2});
  ASSERT_TRUE(settles_on({1, 2})) << problems();
  const auto incarnations = [&] { return std::pair(replica_on(1)->peer(), replica_on(2)->peer()); };
  const auto before = incarnations();
  damage(1);
  damage(2);
  world.run_for(60 * kSecond);
  ASSERT_TRUE(replica_on(1) && replica_on(2));
  EXPECT_EQ(incarnations(), before);
  EXPECT_THAT(problems(), HasSubstr("no intact copy"));
}

TEST_P(StoreReplicas, AReplicaResignsWhileAMoveWaitsForIt) {
  stop(1);
  cluster.member(1).wipe();
  place({1, 2});
  ASSERT_TRUE(eventually([&] { return leader() == 2; }));
  world.run_for(5 * kSecond);
  start(1);
  EXPECT_TRUE(settles_on({1, 2})) << problems();
  EXPECT_EQ(read(), written);
}

TEST_P(StoreReplicas, DamageThatTheUpkeepMeetsIsReportedAtOnce) {
  place({1});
  ASSERT_TRUE(settles_on({1})) << problems();
  // A replica scrubs when it starts, and then not for kPassPause.
  stop(1);
  const TimeNs next_scrub = world.now() + node::Scrubber::kPassPause;
  start(1);
  ASSERT_TRUE(settles_on({1})) << problems();
  world.run_for(kSecond);
  damage(1);
  // Only range reads, such as the upkeep's, meet the damage. Other periodic reads would stop the replica.
  static Machine* machine;
  machine = &cluster.member(1);
  machine->disk().trace = [](auto...) { machine->disk().set_faults({.damage_found = 0}); };
  buggify_hook = [](const char* site) {
    if (std::string_view(site) == "kv-range-one-entry" && machine->host()->executor().current_task != nullptr)
      machine->disk().set_faults({.damage_found = 1});
    return false;
  };
  world.run_for(2 * kSecond);
  buggify_hook = nullptr;
  machine->disk().trace = nullptr;
  EXPECT_EQ(leader(), 1);
  EXPECT_THAT(problems(), HasSubstr("no intact copy"));
  EXPECT_LT(world.now(), next_scrub);
}

TEST_P(ReplicaRules, AReplicaGoesOnlyWhereItFits) {
  Disk& disk = cluster.member(4).disk();
  disk.capacity = 16U << 20;
  each_step = [&disk, reserve = store::reserve_bytes(disk.capacity * kDiskScale)] {
    disk.set_faults({.bytes_max = disk.bytes_used() + ((reserve + 4096) / kDiskScale)});
  };
  eventually([] { return false; }, 5 * kSecond);
  place({1, 2, 4});
  EXPECT_FALSE(eventually([&] { return is_placed() ? replica_on(4) != nullptr : voters().contains(4); },
                          15 * kSecond));
  each_step = [&disk] { disk.set_faults({}); };
  EXPECT_TRUE(settles_on({1, 2, 4})) << problems();
}

TEST_P(ReplicaRules, ALeavingMemberBecomesNoVoter) {
  for (const size_t i : {1, 2, 3}) cluster.member(i).engine()->groups()->mark_leaving(ids[4], kNever);
  place({1, 2, 3, 4});
  EXPECT_FALSE(eventually([&] { return voters().contains(4); }, 10 * kSecond));
  EXPECT_NE(replica_on(4), nullptr);
}

TEST_P(ReplicaRules, ALearnerThatIsDroppedBeforeItHasAnythingHearsOfIt) {
  const size_t first = *leader();
  raft::PeerId learner = raft::kNobody;
  each_step = [&] {
    const raft::Member* added = replica_on(first)->driver().core().committed_config().find(ids[4]);
    if (added == nullptr || learner != raft::kNobody) return;
    learner = added->peer;
    replica_on(first)->remove(ids[4], [](const auto&) {});
  };
  world.network().set_faults(cluster.member(first).address(), cluster.member(4).address(),
                             {.latency = 100 * kMillisecond});
  place({1, 2, 3, 4});
  EXPECT_TRUE(eventually([&] {
    return learner != raft::kNobody && (replica_on(4) == nullptr || replica_on(4)->peer() != learner);
  }));
}

TEST_P(ReplicaRules, TheNumberOfReplicasChanges) {
  for (const Members& members : {Members{0, 1, 2, 3, 4}, Members{4}, Members{2, 3, 4}}) {
    place(members);
    ASSERT_TRUE(settles_on(members)) << problems();
    write(1);
    EXPECT_EQ(read(), written);
    const copies::Clearance emptying = call(0, &copies::Copies::check_member, ids[4], true).value();
    EXPECT_EQ(emptying.lasting, members.size() == 1);
    EXPECT_EQ(emptying.obstacles.size(), members.size() == 1 ? 1 : 0);
    EXPECT_TRUE(eventually([&] { return (replica_on(1) != nullptr) == members.contains(1); }));
  }
}

TEST_P(ReplicaRules, DamagedFilesStayUntilTheGroupHasDroppedTheReplica) {
  damage(1);
  for (const size_t i : {1, 2, 3}) stop(i);
  Disk& disk = cluster.member(1).disk();
  const auto stored = [&disk] {
    size_t bytes = 0;
    for (const auto& [path, file] : disk.files()) bytes += path.starts_with(folder()) ? file.bytes.size() : 0;
    for (const auto& [name, content] : disk.files_in(folder())) bytes += content.size();
    return bytes;
  };
  const size_t before = stored();
  start(1);
  world.run_for(15 * kSecond);
  EXPECT_EQ(stored(), before);
  if (is_placed())
    EXPECT_THAT(problems(), HasSubstr("its replica on " + ids[1].short_string() + " is damaged"));
  start(2);
  start(3);
  if (is_placed()) EXPECT_TRUE(settles_on({1, 2, 3})) << problems();
  EXPECT_EQ(read(), written);
}

// Objects that lose no Raft log on disk.
using OtherCopies = ReplicaRules;

TEST_P(OtherCopies, ALogInMemoryBeginsEmptyWhenItsMajorityIsRemoved) {
  ASSERT_TRUE(call(0, &eventlog::EventLogs::erase, kName));
  ASSERT_TRUE(call(0, &eventlog::EventLogs::configure, kName, {.durability = eventlog::Durability::memory}));
  place({1, 2, 3});
  ASSERT_TRUE(settles_on({1, 2, 3}));
  for (const size_t i : {1, 2}) stop(i);
  for (const size_t i : {1, 2}) ASSERT_EQ(text_of(remove(i)), "done");
  EXPECT_TRUE(settles_on({0, 3, 4})) << problems();
}

TEST_P(OtherCopies, ALogInMemoryDoesNotWaitForAReplicaThatItDropped) {
  ASSERT_TRUE(call(0, &eventlog::EventLogs::erase, kName));
  ASSERT_TRUE(call(0, &eventlog::EventLogs::configure, kName, {.durability = eventlog::Durability::memory}));
  const Members staying{0, 1, 2, 4};
  place({0, 1, 2, 3, 4});
  ASSERT_TRUE(settles_on({0, 1, 2, 3, 4}));
  const auto delay = [&](DurationNs latency) {
    for (const size_t i : staying)
      world.network().set_faults(cluster.member(i).address(), cluster.member(3).address(),
                                 {.latency = latency});
  };
  delay(3600 * kSecond);
  world.run_for(10 * kSecond);
  place(staying);
  ASSERT_TRUE(eventually([&] { return !replica_on(2)->driver().core().committed_config().find(ids[3]); }));
  for (const size_t i : {1, 4}) stop(i);
  world.run_for(10 * kSecond);
  delay(kMillisecond);
  for (const size_t i : {1, 4}) start(i);
  EXPECT_TRUE(settles_on(staying)) << problems();
}

TEST_P(OtherCopies, ALogInMemoryWithTwoReplicasOutlastsARollingRestart) {
  ASSERT_TRUE(call(0, &eventlog::EventLogs::erase, kName));
  ASSERT_TRUE(call(0, &eventlog::EventLogs::configure, kName, {.durability = eventlog::Durability::memory}));
  written.clear();
  place({1, 2});
  for (const size_t i : {1, 2, 2, 1}) {
    ASSERT_TRUE(settles_on({1, 2})) << problems();
    write(3);
    stop(i);
    world.run_for(written.size() % 2 * 20 * kSecond);
    start(i);
  }
  ASSERT_TRUE(settles_on({1, 2})) << problems();
  EXPECT_EQ(read(), written);
}

TEST_P(OtherCopies, AFollowerSparesItsReserveAndFreesWhatIsTrimmed) {
  write(1000);
  world.run_for(5 * kSecond);
  Disk& disk = cluster.member((*leader() % 3) + 1).disk();
  const auto stored = [&disk] {
    size_t bytes = 0;
    for (const auto& [name, content] : disk.files_in(folder())) bytes += content.size();
    return bytes;
  };
  const size_t before = stored();
  disk.capacity = 16U << 20;
  const uint64_t reserve = store::reserve_bytes(disk.capacity * kDiskScale) / kDiskScale;
  disk.set_faults({.bytes_max = disk.bytes_used() + (reserve / 3)});
  constexpr size_t kAppends = 24;
  for (size_t i = 0; i < kAppends; ++i) {
    ASSERT_TRUE(run(0, [](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      auto& logs = operations::module_at<eventlog::EventLogs>(at);
      ASPEN_CO_CHECK(co_await logs.append(kName, {Bytes(64U << 10, 'x')}, {})(cx));
      co_return co_await cx.sleep(100 * kMillisecond);
    }));
  }
  EXPECT_LT(stored(), 2 * before);

  ASSERT_TRUE(call(0, &eventlog::EventLogs::trim, kName, written.size() + kAppends - 1, 0));
  EXPECT_TRUE(eventually([&] { return stored() < before / 2; }, 20 * kSecond)) << stored();
  disk.capacity = 0;
  disk.set_faults({});
  EXPECT_TRUE(becomes_healthy()) << problems();
}

TEST_P(OtherCopies, AFullMemberCollectsUnpinnedBlobsButNoneThatIsOpen) {
  for (size_t i = 0; i < cluster.size(); ++i)
    ASSERT_TRUE(call(i, &blob::Blobs::configure, {.capacity_bytes = 40'000}));
  uint64_t reader = 0;
  for (char content = 'a'; content < 'z'; ++content) {
    const Result<blob::Info> put =
        call(0, &blob::Blobs::put, Bytes(10'000, content), {.replicas = 5, .pin = "p"});
    ASSERT_TRUE(put) << put.error().message;
    if (content == 'a') reader = call(1, &blob::Blobs::open, put->digest).value();
    ASSERT_TRUE(call(0, &blob::Blobs::unpin, put->digest, "p"));
  }
  world.run_for(60 * kSecond);
  EXPECT_EQ(call(1, &blob::Blobs::read, reader, 0, 10'000).value_or(""), Bytes(10'000, 'a'));
}

// The holder freezes at every moment of a put, and hears of the put's end only long after it has thawed.
TEST_P(OtherCopies, AFrozenHolderDoesNotUndoAnUnpin) {
  Machine& holder = cluster.member(4);
  const auto delay = [&](DurationNs latency) {
    world.network().set_faults(cluster.member(1).address(), holder.address(), {.latency = latency});
  };
  for (int moment = 0; moment < 24; ++moment) {
    const TimeNs freezes_at = world.now() + (moment / 2 * 5 * kMillisecond);
    delay(10 * kMillisecond);
    each_step = [&] {
      if (world.now() < freezes_at || holder.host()->paused()) return;
      holder.host()->pause();
      delay(8 * kSecond);
    };
    const Result<blob::Info> put =
        call(1, &blob::Blobs::put, Bytes(10 + moment, 'b'), {.replicas = 5, .pin = "p"});
    each_step = [] {};
    ASSERT_TRUE(put) << put.error().message;
    ASSERT_TRUE(call(0, &blob::Blobs::unpin, put->digest, "p"));
    if (moment % 2 == 1) ASSERT_TRUE(call(0, &blob::Blobs::collect, 0));
    if (holder.host()->paused()) holder.host()->resume();
    world.run_for(2 * kSecond);
    delay(10 * kMillisecond);
    world.run_for(40 * kSecond);
    EXPECT_THAT(call(0, &blob::Blobs::stat, put->digest).value_or(blob::Info{}).pins, testing::IsEmpty())
        << moment;
  }
}

TEST_P(OtherCopies, AMemberIsReadyOnlyWithItsBlobs) {
  for (size_t i = 0; i < 40; ++i)
    ASSERT_TRUE(call(0, &blob::Blobs::put, Bytes(100 + i, 'b'), {.replicas = 5, .pin = "kept"}));
  ASSERT_TRUE(becomes_healthy());
  Disk& disk = cluster.member(4).disk();
  const size_t files = disk.files_in("node/blobs").size();
  stop(4);
  ASSERT_TRUE(disk.look()->remove("node/blobs"));
  disk.crash(DiskCrash::process_kill);
  disk.set_faults({.slowness = 300});
  start(4);
  EXPECT_THAT(text_of(call(4, &monitor::Monitor::ready)), HasSubstr("blob"));
  for (int tries = 0; tries < 300 && !call(4, &monitor::Monitor::ready); ++tries) world.run_for(kSecond);
  EXPECT_EQ(disk.files_in("node/blobs").size(), files);
}

INSTANTIATE_TEST_SUITE_P(Kinds, OtherCopies, testing::Values("log"));
INSTANTIATE_TEST_SUITE_P(Kinds, ReplicaRules, testing::Values("log", "store", "group"),
                         [](const auto& kind) { return kind.param; });

}  // namespace
}  // namespace aspen::lab
