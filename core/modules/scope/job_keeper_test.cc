#include "core/modules/scope/job_keeper.h"

#include <gmock/gmock.h>

#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/tree.h"
#include "core/modules/jobs/board/rows.h"

namespace aspen::scope {
namespace {

using daemon::Fleet;
using testing::HasSubstr;

class JobKeeperTest : public node::ClusterTest {
 protected:
  template <typename M, typename T, typename... Parameters>
  Result<T> call(rt::Task<Result<T>> (M::*method)(rt::Cx&, Parameters...),
                 std::type_identity_t<Parameters>... arguments) {
    return member_.with<M, T>([&](M& module, rt::Cx& cx) { return (module.*method)(cx, arguments...); });
  }
  std::string submit() {
    const auto send = [](jobs::Jobs& all, rt::Cx& cx) -> rt::Task<Result<std::string>> {
      ASPEN_CO_TRY(const auto made, co_await all.submit("k", {""}, false, {})(cx));
      co_return made.at(0).id;
    };
    return member_.with<jobs::Jobs, std::string>(send).value();
  }
  jobs::Info info(const std::string& id) { return call(&jobs::Jobs::info, id).value_or(jobs::Info()); }
  jobs::Request next(uint64_t worker) { return call(&jobs::Jobs::next_requests, worker).value().at(0); }
  void fail_attempt(uint64_t worker, uint64_t token) {
    member_.node->post(
        [=](module::ModuleSet& modules) { modules.get<jobs::Jobs>().fail(worker, token, "boom", false); });
  }
  void finish_attempt(uint64_t worker, uint64_t token) {
    member_.node->post(
        [=](module::ModuleSet& modules) { modules.get<jobs::Jobs>().succeed(worker, token, "", false); });
  }
  daemon::DaemonNode connect_with(const char* release) {
    node::NodeOptions client = options(node::Mode::client, "", member_.ticket().value());
    client.defaults = Defaults::of(release).value();
    return daemon::DaemonNode(open(client));
  }
  uint64_t exits(size_t member) { return call(&Fleet::members, "line", 0)->at(member).exits; }

  daemon::DaemonNode member_{open(options(node::Mode::found, "db"))};
};

TEST_F(JobKeeperTest, AFailedStageRestartsWithThoseAfterItOnceTheyHaveReturned) {
  const daemon::SupervisorOptions options{
      .strategy = "rest_for_one",
      .settings = {"job=bytes", "job=bytes", "job=bytes shutdown_ns=600000000000"},
      .payloads = {"a", "b", "c"}};
  ASSERT_TRUE(call(&Fleet::supervise, "line", {"a", "b", "c"}, {"k", "k", "k"}, options));
  const uint64_t worker = call(&jobs::Jobs::work, "k", {.concurrency = 9}).value();
  const std::array first{next(worker), next(worker), next(worker)};
  EXPECT_EQ(first[0].payload + first[1].payload + first[2].payload, "abc");
  fail_attempt(worker, first[1].token);
  EXPECT_EQ(next(worker).token, first[2].token);
  EXPECT_THAT(info("k/3").error, HasSubstr("its supervisor \"line\" has shut it down"));
  for (int i = 0; i < 200; ++i) ASSERT_EQ(exits(2), 0);
  fail_attempt(worker, first[2].token);
  EXPECT_EQ(next(worker).payload, "b");
  EXPECT_EQ(next(worker).payload, "c");
  EXPECT_EQ(info("k/1").state, "running");
}

TEST_F(JobKeeperTest, AStageThatHasSucceededRunsAgainAfterAnEarlierOneFails) {
  const daemon::SupervisorOptions options{
      .strategy = "rest_for_one",
      .settings = {"job=bytes", "job=bytes", "strategy=one_for_one", "job=bytes"},
      .payloads = {"a", "b", "", "c"}};
  ASSERT_TRUE(call(&Fleet::supervise, "line", {"a", "b", "s", "s/c"}, {"k", "k", "", "k"}, options));
  const uint64_t worker = call(&jobs::Jobs::work, "k", {.concurrency = 9}).value();
  const std::array first{next(worker), next(worker), next(worker)};
  for (const size_t stage : {0, 2}) finish_attempt(worker, first[stage].token);
  ASSERT_TRUE(eventually([&] { return exits(0) > 0 && exits(3) > 0; }));
  fail_attempt(worker, first[1].token);
  ASSERT_TRUE(eventually([&] { return info("k/4").state == "running"; }));
  EXPECT_EQ(next(worker).payload, "b");
  ASSERT_TRUE(eventually([&] { return info("k/5").state == "running"; }));
  EXPECT_EQ(call(&Fleet::members, "line", 0)->at(0).job, "k/1");
}

TEST_F(JobKeeperTest, AMonitorIsToldOnceAndALinkNamesItsCause) {
  member_.host();
  ASSERT_EQ(member_.spawn(), "ok");
  const std::string first = submit(), second = submit();
  EXPECT_EQ(call(&Fleet::link, "k/9.job", first + ".job", false, 0, 0).error().code, Code::NOT_FOUND);
  ASSERT_TRUE(call(&Fleet::link, first + ".job", second + ".job", false, 0, 0));
  ASSERT_TRUE(call(&Fleet::monitor, "d", second + ".job", 0, 0));
  ASSERT_TRUE(call(&jobs::Jobs::cancel, first));
  ASSERT_TRUE(eventually([&] { return info(second).state == "cancelled"; }));
  EXPECT_EQ(info(second).error, "it was cancelled, because of its link to k/1: killed: it was cancelled");
  ASSERT_TRUE(eventually([&] { return call(&daemon::Daemons::list, "")->size() == 1; }));
  EXPECT_EQ(member_.program->events, 1);
}

TEST_F(JobKeeperTest, ARetryNeitherHidesAnExitNorPassesItToANewLink) {
  const std::string retried = submit(), earlier = submit(), later = submit();
  ASSERT_TRUE(call(&Fleet::link, retried + ".job", earlier + ".job", false, 0, 0));
  const jobs::board::Batch both{{jobs::board::Cancel{1}, jobs::board::Retry{1}}, true};
  ASSERT_TRUE(member_.write({.transaction = {.then = {coord::to_op(jobs::board::make_step("k", both))}},
                             .keyspace = kv::Keyspace::system}));
  ASSERT_TRUE(call(&Fleet::link, retried + ".job", later + ".job", false, 0, 0));
  ASSERT_TRUE(eventually([&] { return info(earlier).state == "cancelled"; }));
  EXPECT_EQ(info(retried).state, "ready");
  ASSERT_TRUE(call(&jobs::Jobs::terminate, retried, "for good"));
  ASSERT_TRUE(eventually([&] { return info(later).state == "cancelled"; }));
  EXPECT_THAT(info(later).error, HasSubstr("for good"));
}

TEST_F(JobKeeperTest, ResumingASupervisorRepeatsNoTemporaryJobThatHasSucceeded) {
  const daemon::SupervisorOptions options{.restarts_max = 1,
                                          .restarts = {"temporary", ""},
                                          .settings = {"job=bytes", "job=bytes"},
                                          .payloads = {"a", "b"}};
  ASSERT_TRUE(call(&Fleet::supervise, "line", {"a", "b"}, {"k", "k"}, options));
  const uint64_t worker = call(&jobs::Jobs::work, "k", {.concurrency = 9}).value();
  finish_attempt(worker, next(worker).token);
  ASSERT_TRUE(eventually([&] { return exits(0) > 0; }));
  for (int i = 0; i < 2; ++i) fail_attempt(worker, next(worker).token);
  ASSERT_TRUE(eventually([&] { return !call(&Fleet::group, "line", 0)->failure.empty(); }));
  ASSERT_TRUE(call(&Fleet::resume_group, "line", 0));
  EXPECT_EQ(next(worker).payload, "b");
}

TEST_F(JobKeeperTest, AJobThatKillsItsWorkersUsesUpTheRestarts) {
  daemon::DaemonNode client = connect_with("0.5");
  ASSERT_TRUE((client.with<Fleet, daemon::GroupInfo>([](Fleet& fleet, rt::Cx& cx) {
    return fleet.supervise(cx, "line", {"a"}, {"k"}, {.restarts_max = 1, .settings = {"job=bytes"}});
  })));
  for (int i = 0; i < 2; ++i) {
    next(call(&jobs::Jobs::work, "k", {}).value());
    const auto row = jobs::board::row_key("k", jobs::board::Table::job, coord::sortable(i + 1));
    ASSERT_TRUE(member_.with<daemon::Daemons>([&](daemon::Daemons& all, rt::Cx& cx) -> rt::Task<Result<>> {
      module::SystemStore& store = *all.services().node.store;
      ASPEN_CO_TRY(const kv::GetReply got, co_await store.get(cx, {row}));
      const auto job = codec::decode<jobs::board::JobRow>(got.record.value().value, "job");
      co_return co_await store.revoke_for_steps(cx, job.value().worker.lease);
    }));
  }
  EXPECT_TRUE(eventually([&] { return !call(&Fleet::group, "line", 0)->failure.empty(); }));
}

TEST_F(JobKeeperTest, ATemporaryChildThatHasEndedIsForgotten) {
  ASSERT_TRUE(call(&Fleet::supervise, "line", {"old"}, {"k"},
                   {.restarts = {"temporary"}, .settings = {"job=bytes"}}));
  daemon::DaemonNode client = connect_with("0.5");
  const auto add = [](Fleet& fleet, rt::Cx& cx) {
    return fleet.add_children(cx, "line", {"new"}, {"k"},
                              {.restarts = {"temporary"}, .settings = {"job=bytes"}});
  };
  const uint64_t worker = call(&jobs::Jobs::work, "k", {}).value();
  finish_attempt(worker, next(worker).token);
  for (int i = 0; i < 2; ++i) {  // its name is free at once
    ASSERT_EQ(daemon::outcome(client.with<Fleet, daemon::GroupInfo>(add)), "ok");
    finish_attempt(worker, next(worker).token);
    ASSERT_TRUE(eventually([&] { return exits(1) > 0; }));
  }
  EXPECT_TRUE(eventually([&] { return call(&Fleet::members, "line", 0)->size() == 1; }));
}

TEST_F(JobKeeperTest, ATicketGetsNoJobThatItCouldNotSubmit) {
  const std::string ticket = member_.ticket({.allow = crypto::parse_allow({"daemon:"}).value()}).value();
  daemon::DaemonNode client(open(options(node::Mode::client, "", ticket)));
  const daemon::SupervisorOptions options{.settings = {"job=bytes"}};
  const auto supervise = [&](Fleet& fleet, rt::Cx& cx) {
    return fleet.supervise(cx, "line", {"a"}, {"k"}, options);
  };
  EXPECT_EQ((client.with<Fleet, daemon::GroupInfo>(supervise).error().code), Code::PERMISSION_DENIED);

  // As a client that skips its own check.
  const daemon::Group group{"line", daemon::supervisor_spec({"a"}, {"k"}, options).value()};
  ASSERT_TRUE(client.with<daemon::Daemons>([&](daemon::Daemons& daemons, rt::Cx& cx) -> rt::Task<Result<>> {
    daemon::Edit edit;
    edit.put(group.key(), codec::encode(group.spec)).update("line/a", {group.new_record(0)});
    ASPEN_CO_CHECK(co_await edit.commit(cx, *daemons.services().node.store));
    co_return Result<>();
  }));
  ASSERT_TRUE(eventually([&] { return exits(0) > 0; }));
  EXPECT_THAT(call(&jobs::Jobs::list, "k", "", "").value(), testing::IsEmpty());
}

TEST_F(JobKeeperTest, ADaemonTicketCannotEndOrRepeatAJob) {
  const std::string ticket = member_.ticket({.allow = crypto::parse_allow({"daemon:"}).value()}).value();
  daemon::DaemonNode client(open(options(node::Mode::client, "", ticket)));
  ASSERT_TRUE(call(&Fleet::supervise, "line", {"a"}, {"k"}, {.settings = {"job=bytes"}}));
  ASSERT_TRUE(eventually([&] { return info("k/1").state == "ready"; }));
  const auto kill = [](Fleet& fleet, rt::Cx& cx) { return fleet.kill(cx, "line/a", "", 0); };
  const auto stop = [](Fleet& fleet, rt::Cx& cx) { return fleet.stop_group(cx, "line", 0); };
  ASSERT_FALSE(client.with<Fleet>(kill));
  EXPECT_EQ(client.with<Fleet>(kill).error().code, Code::PERMISSION_DENIED);
  EXPECT_EQ(client.with<Fleet>(stop).error().code, Code::PERMISSION_DENIED);
  EXPECT_EQ(exits(0), 0);
  EXPECT_EQ(call(&daemon::Daemons::list, "")->at(0).problem, "");
}

}  // namespace
}  // namespace aspen::scope
