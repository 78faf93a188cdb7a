// One replicated object of any kind in a simulated cluster, for replica_rules_test.cc.
//
// Member 0 is the default store's only voter, and the operator works there. The object begins on the data
// members 1 to 3, and member 4 is spare. So no fault of the object's members touches the default store.
#pragma once

#include <fmt/ranges.h>
#include <gmock/gmock.h>

#include "core/lab/operations/part.h"
#include "core/lab/workloads/word_program.h"
#include "core/modules/copies/copies.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/monitor/monitor.h"
#include "core/modules/placement/placement.h"
#include "core/modules/stores/stores.h"

namespace aspen::lab {

// The parameter is the kind's noun.
class ReplicaRules : public testing::TestWithParam<std::string> {
 protected:
  using Members = std::set<size_t>;
  static constexpr const char* kName = "7";
  static constexpr raft::GroupId kNumber = 7;

  void SetUp() override {
    ASSERT_TRUE(cluster.form());
    for (size_t i = 0; i < cluster.size(); ++i) {
      ids.push_back(cluster.member(i).engine()->id());
      cluster.keep_off(i, true);
      cluster.member(i).disk().set_faults({.damage_found = 0});
    }
    if (is("store")) ASSERT_TRUE(call(0, &stores::Stores::create, kName, 3));
    place({1, 2, 3});
    ASSERT_TRUE(settles_on({1, 2, 3})) << problems();
    // With pauses, so that each kind saves its state and cuts its Raft log.
    for (int round = 0; round < 4; ++round, world.run_for(1500 * kMillisecond)) write(50);
  }
  void TearDown() override { EXPECT_FALSE(world.violation()); }

  static bool is(std::string_view noun) { return GetParam() == noun; }
  static bool is_placed() { return !is("group"); }
  static std::string title() { return module::object_title(GetParam(), kName); }
  static std::string folder() { return "node/" + GetParam() + "s"; }

  Result<> run(size_t member, const VisitBody& body) {
    std::optional<Result<>> outcome;
    const auto note = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      co_return *(outcome = co_await body(cx, at));
    };
    if (visit(world, cluster, cluster.member(member), Random(1), 50 * kSecond, "test", note))
      eventually([&] { return outcome.has_value(); });
    return outcome.value_or(fail(Code::SHUTDOWN, "the member is down"));
  }
  template <typename M, typename T, typename... Args>
  Result<T> call(size_t member, rt::Task<Result<T>> (M::*method)(rt::Cx&, Args...),
                 std::type_identity_t<Args>... args) {
    Result<T> outcome = fail(Code::SHUTDOWN, "the member is down");
    (void)run(member, [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      outcome = co_await (operations::module_at<M>(at).*method)(cx, args...);
      co_return Result<>();
    });
    return outcome;
  }
  bool eventually(const std::function<bool()>& condition, DurationNs time = 60 * kSecond) {
    return world.run_until([&] { return each_step(), condition(); }, time);
  }

  node::Group* replica_on(size_t member) {
    node::Engine* engine = cluster.member(member).engine();
    if (engine == nullptr || engine->groups()->all().empty()) return nullptr;
    return engine->groups()->find(engine->groups()->all()[0]->id());
  }
  std::optional<size_t> leader() {
    for (size_t i = 0; i < ids.size(); ++i) {
      if (replica_on(i) != nullptr && replica_on(i)->leads() && !replica_on(i)->driver().failure()) return i;
    }
    return std::nullopt;
  }
  // None without a leader.
  Members voters() {
    Members found;
    if (!leader()) return found;
    for (const raft::Member& one : replica_on(*leader())->driver().core().config().members) {
      if (one.role == raft::MemberRole::voter) found.insert(std::ranges::find(ids, one.node) - ids.begin());
    }
    return found;
  }
  monitor::Health health() { return call(0, &monitor::Monitor::health).value(); }
  std::string problems() { return fmt::to_string(fmt::join(health().problems, "; ")); }
  bool becomes_healthy() {
    for (int tries = 0; tries < 30; ++tries, world.run_for(kSecond)) {
      if (health().state == monitor::HealthState::healthy) return true;
    }
    return false;
  }
  bool settles_on(const Members& members) {
    return eventually([&] { return voters() == members; }) && becomes_healthy();
  }

  // As its user would: by settings and pins, or by opening and leaving the group.
  void place(const Members& members) {
    const auto count = static_cast<uint32_t>(members.size());
    placement::MoveOptions pins;
    for (const size_t i : members) pins.to.push_back(ids[i].to_string());
    // The pins come first if they fit, so that the right replicas stay.
    if (is_placed()) (void)call(0, &placement::Placement::move, GetParam(), kName, pins);
    if (is("log")) ASSERT_TRUE(call(0, &eventlog::EventLogs::configure, kName, {.replicas = count}));
    if (is("store")) ASSERT_TRUE(call(0, &stores::Stores::set_replicas, kName, count));
    if (is_placed()) ASSERT_TRUE(call(0, &placement::Placement::move, GetParam(), kName, pins));
    for (size_t i = 0; i < ids.size() && !is_placed(); ++i) {
      if (members.contains(i) && replica_on(i) == nullptr) open_program(i);
      if (!members.contains(i) && replica_on(i) != nullptr)
        ASSERT_TRUE(run(i, [](rt::Cx& cx, Visit at) { return at.engine->groups()->leave(cx, kNumber); }));
    }
  }
  void open_program(size_t member) {
    const auto& program = programs_.emplace_back(std::make_shared<WordProgram>(world, Random(member)));
    program->start();
    const node::ProgramGroup group{
        .id = kNumber, .queue = program->queue(), .found = programs_.size() == 1, .log_entries_max = 20};
    visit(world, cluster, cluster.member(member), Random(1), kNever, "program",
          [group](rt::Cx& cx, Visit at) {
            const auto post = [host = at.host](std::move_only_function<void()> work) {
              host->deliver(std::move(work));
            };
            return at.engine->open_program_group(cx, group, {post});
          });
    eventually([] { return false; }, 2 * kSecond);
  }
  void stop(size_t member) { cluster.crash(member, DiskCrash::power_cut); }
  void start(size_t member) {
    cluster.keep_off(member, false);
    cluster.restart(member);
    cluster.keep_off(member, true);
    ASSERT_TRUE(eventually([&] { return cluster.member(member).engine() != nullptr; }));
    if (!is_placed()) open_program(member);
  }
  // Every file of the replica; the Raft log stays intact.
  void damage(size_t member) {
    Disk& disk = cluster.member(member).disk();
    if (is("store")) return void(disk.flip_bit(folder()).value());
    const auto directory = disk.look()->open_directory(folder()).value();
    ASSERT_FALSE(disk.files_in(folder()).empty());
    for (const auto& [name, content] : disk.files_in(folder()))
      ASSERT_TRUE(directory->open(name).value()->write_synced(20, "rot"));
  }
  Result<copies::Removal> remove(size_t member, bool force = false) {
    cluster.expect_removal(member);
    return call(0, &copies::Copies::remove_member, ids[member], force);
  }
  Result<copies::Recovery> recover() {
    if (is("group")) return call(0, &copies::Copies::recover_group, kNumber);
    return call(0, is("log") ? &copies::Copies::recover_log : &copies::Copies::recover_store, kName);
  }

  size_t user() {
    return !is_placed() && eventually([this] { return leader().has_value(); }) ? *leader() : 0;
  }
  void write(size_t count) {
    const Result<> done = run(user(), [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      for (; count > 0; --count) {
        const Bytes word = fmt::format("{:060}", written.size());
        if (is("log"))
          ASPEN_CO_CHECK(
              co_await operations::module_at<eventlog::EventLogs>(at).append(kName, {word}, {})(cx));
        if (is("group")) ASPEN_CO_CHECK(co_await at.engine->groups()->propose(cx, kNumber, word));
        if (is("store")) {
          ASPEN_CO_TRY(const node::StoreClient store, co_await operations::open_store(cx, at, kName));
          ASPEN_CO_TRY(const auto reply,
                       co_await store.router->write(cx, {.transaction = {.then = {{.key = word}}}}));
          revision = reply.revision;
        }
        written.push_back(written.size());
      }
      co_return Result<>();
    });
    EXPECT_TRUE(done) << done.error().to_string();
  }
  operations::Items read() {
    operations::Items items;
    const Result<> done = run(user(), [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      if (is("store")) {
        ASPEN_CO_TRY(const node::StoreClient store, co_await operations::open_store(cx, at, kName));
        ASPEN_CO_TRY(const auto keys, co_await operations::read_store_keys(cx, store, ""));
        for (const kv::KeyRecord& one : keys) items.push_back(std::stoull(one.key));
        co_return Result<>();
      }
      ASPEN_CO_TRY(items, co_await (is("log") ? operations::read_log(cx, at, kName)
                                              : operations::kMachinePart.audit(cx, at)));
      co_return Result<>();
    });
    EXPECT_TRUE(done) << done.error().to_string();
    return items;
  }

  World world{{.seed = 1}};
  Cluster cluster{world, {.members = 1, .client_machines = 0, .log_entries_max = 20, .data_members = 4}};
  std::vector<NodeId> ids;
  operations::Items written;
  uint64_t revision = 0;  // of a store's last write
  std::function<void()> each_step = [] {};

 private:
  std::vector<std::shared_ptr<WordProgram>> programs_;
};

}  // namespace aspen::lab
