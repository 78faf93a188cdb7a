#include "core/modules/scope/scopes.h"

#include <gmock/gmock.h>

#include <thread>

#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/scoped.h"
#include "core/modules/jobs/jobs.h"

namespace aspen::scope {
namespace {

using daemon::DaemonNode;
using daemon::outcome;
using jobs::Jobs;
using testing::StartsWith;

class ScopeTest : public node::ClusterTest {
 protected:
  explicit ScopeTest(bool upgrade_hold = false) : member_(found(upgrade_hold)) {}

  DaemonNode found(bool upgrade_hold) {
    node::NodeOptions founder = options(node::Mode::found, "db");
    founder.upgrade_hold = upgrade_hold;
    return DaemonNode(open(founder));
  }
  DaemonNode client(const std::vector<std::string>& allow) {
    const std::string ticket = member_.ticket({.allow = crypto::parse_allow(allow).value()}).value();
    return DaemonNode(open(options(node::Mode::client, "", ticket)));
  }
  static uint64_t open_scope(DaemonNode& owner) {
    return owner.with<Scopes, uint64_t>([](Scopes& all, rt::Cx& cx) { return all.open(cx, {}); }).value();
  }
  static std::string submit(DaemonNode& owner, uint64_t scope, const std::string& kind) {
    const auto job = owner.with<Scopes, jobs::Submitted>(
        [&](Scopes& all, rt::Cx& cx) { return all.submit(cx, scope, kind, "", false, {}); });
    return job ? job->id : outcome(job);
  }
  static std::string spawn(DaemonNode& owner, uint64_t scope, const std::string& name) {
    return outcome(owner.with<Scopes>(
        [&](Scopes& all, rt::Cx& cx) { return all.spawn_with(cx, scope, "log", name, {}); }));
  }
  static std::string finish(DaemonNode& owner, uint64_t scope, DurationNs timeout = DaemonNode::kPatience) {
    return outcome(
        owner.with<Scopes>([&](Scopes& all, rt::Cx& cx) { return all.finish(cx, scope); }, timeout));
  }
  std::string state(const std::string& id) {
    return member_.with<Jobs, jobs::Info>([&](Jobs& all, rt::Cx& cx) { return all.info(cx, id); })
        .value()
        .state;
  }

  DaemonNode member_;
};

// Under an upgrade's hold, only a scope's owner enforces its deadline, and the error names no cause.
class HeldScopeTest : public ScopeTest, public testing::WithParamInterface<bool> {
 protected:
  HeldScopeTest() : ScopeTest(GetParam()) {}
};
INSTANTIATE_TEST_SUITE_P(Holds, HeldScopeTest, testing::Bool());

TEST_F(ScopeTest, FinishingWaitsForTheHandler) {
  DaemonNode owner = client({"job:a/"});
  const uint64_t scope = open_scope(owner);
  EXPECT_THAT(submit(owner, scope, "b/k"), StartsWith("PERMISSION_DENIED"));
  ASSERT_EQ(submit(owner, scope, "a/k"), "a/k/1");
  const uint64_t worker =
      member_.with<Jobs, uint64_t>([](Jobs& all, rt::Cx& cx) { return all.work(cx, "a/k", {}); }).value();
  const auto next = [&] {
    return member_
        .with<Jobs, std::vector<jobs::Request>>(
            [&](Jobs& all, rt::Cx& cx) { return all.next_requests(cx, worker); })
        .value()
        .at(0);
  };
  const uint64_t token = next().token;
  ASSERT_TRUE(eventually([&] {
    EXPECT_THAT(finish(owner, scope, 200 * kMillisecond), StartsWith("DEADLINE_EXCEEDED"));
    return state("a/k/1") == "cancelled";
  }));
  EXPECT_TRUE(next().cancel);
  member_.node->post([=](module::ModuleSet& modules) { modules.get<Jobs>().fail(worker, token, "stopped"); });
  EXPECT_EQ(finish(owner, scope), "ok");
  EXPECT_THAT(submit(owner, scope, "a/k"), testing::HasSubstr("the scope is closed"));
}

TEST_F(ScopeTest, ItEndsOnlyItsOwnDaemons) {
  member_.host();
  DaemonNode owner = client({"daemon:a/"});
  const uint64_t scope = open_scope(owner);
  ASSERT_EQ(member_.spawn("a/other"), "ok");
  EXPECT_THAT(spawn(owner, scope, "a/other"), StartsWith("ALREADY_EXISTS"));
  ASSERT_EQ(spawn(owner, scope, "a/own"), "ok");
  EXPECT_EQ(member_.call("x", "a/own"), "1");
  EXPECT_EQ(finish(owner, scope), "ok");
  EXPECT_EQ(member_.program->last_control, daemon::EventKind::shutdown);
  EXPECT_THAT(member_.call("?", "a/own"), StartsWith("NOT_FOUND"));
  EXPECT_EQ(member_.call("?", "a/other"), "");
}

TEST_F(ScopeTest, TheClusterEndsWhatAnOwnerLeaves) {
  member_.host();
  DaemonNode owner = client({"daemon", "job"});
  const uint64_t kept = open_scope(member_), left = open_scope(owner);
  ASSERT_EQ(submit(member_, kept, "k"), "k/1");
  ASSERT_EQ(spawn(member_, kept, "kept"), "ok");
  ASSERT_EQ(submit(owner, left, "k"), "k/2");
  ASSERT_EQ(spawn(owner, left, "left"), "ok");
  owner.close();
  EXPECT_TRUE(eventually([&] { return state("k/2") == "cancelled"; }));
  EXPECT_TRUE(eventually([&] { return member_.call("?", "left").starts_with("NOT_FOUND"); }));
  EXPECT_EQ(state("k/1"), "ready");
  EXPECT_EQ(member_.call("?", "kept"), "");
}

TEST_F(ScopeTest, ADaemonOutlastsTheHandlerOfASupervisedJob) {
  member_.host();
  for (const std::string name : {"finished", "left"}) {
    DaemonNode owner = client({"daemon", "job"});
    const uint64_t scope = open_scope(owner);
    ASSERT_EQ(spawn(owner, scope, name + "-db"), "ok");
    ASSERT_EQ(outcome(owner.with<Scopes, daemon::GroupInfo>([&](Scopes& all, rt::Cx& cx) {
                return all.supervise(cx, scope, name, {"a"}, {name}, {.settings = {"job=bytes"}});
              })),
              "ok");
    const uint64_t worker =
        member_.with<Jobs, uint64_t>([&](Jobs& all, rt::Cx& cx) { return all.work(cx, name, {}); }).value();
    const auto next = [&] {
      return member_
          .with<Jobs, std::vector<jobs::Request>>(
              [&](Jobs& all, rt::Cx& cx) { return all.next_requests(cx, worker); })
          ->at(0);
    };
    const uint64_t token = next().token;
    std::jthread ending([&] { name == "left" ? void(owner.close()) : void(finish(owner, scope)); });
    EXPECT_TRUE(next().cancel);
    for (int i = 0; i < 10; ++i, std::this_thread::sleep_for(std::chrono::milliseconds(50)))
      ASSERT_EQ(member_.call("?", name + "-db"), "");
    member_.node->post([=](module::ModuleSet& all) { all.get<Jobs>().fail(worker, token, "stopped"); });
    EXPECT_TRUE(eventually([&] { return member_.call("?", name + "-db").starts_with("NOT_FOUND"); }));
  }
}

TEST_F(ScopeTest, ADeadlineEndsInnerScopesTooAndIsNamed) {
  DaemonNode owner = client({"job"});
  const auto open_in = [&](uint64_t outer) {
    return owner.with<Scopes, uint64_t>([&](Scopes& all, rt::Cx& cx) {
      return outer == 0 ? all.open(cx, {.name = "request", .deadline = 3 * kSecond})
                        : all.open_inner(cx, outer, {.name = "part", .deadline = 3600 * kSecond});
    });
  };
  uint64_t scope = 0;
  for (size_t depth = 0; depth < module::kScopeDepthMax; ++depth) scope = open_in(scope).value();
  EXPECT_EQ(open_in(scope).error().code, Code::LIMIT_EXCEEDED);
  ASSERT_EQ(submit(owner, scope, "k"), "k/1");
  const auto result =
      member_.with<Jobs, jobs::Value>([](Jobs& all, rt::Cx& cx) { return all.result(cx, "k/1"); });
  EXPECT_EQ(result.error().message,
            "job k/1 was cancelled, because the deadline of the scope \"request\" has passed");
  EXPECT_THAT(submit(owner, scope, "k"), StartsWith("DEADLINE_EXCEEDED"));
}

TEST_F(ScopeTest, TheClusterKeepsADeadlineAlthoughTheLeaseLasts) {
  member_.host();
  const daemon::Scoped owned{"d", std::string(daemon::kScopeTag) + "0123456789abcdef"};
  const kv::LeaseId lease = member_
                                .run({.kind = kv::Command::Kind::lease_grant,
                                      .ttl = 600 * kSecond,
                                      .keyspace = kv::Keyspace::system})
                                ->result;
  ASSERT_TRUE(member_.with<daemon::Daemons>([&](daemon::Daemons& all, rt::Cx& cx) -> rt::Task<Result<>> {
    daemon::Edit mark;
    owned.claim(mark, lease, 500 * kMillisecond);
    ASPEN_CO_CHECK(co_await mark.commit(cx, *all.services().node.store));
    co_return Result<>();
  }));
  ASSERT_EQ(member_.spawn_with({.policy = {.placement = {.tags = {owned.tag}}}}), "ok");
  EXPECT_TRUE(eventually([&] { return member_.call("?").starts_with("NOT_FOUND"); }));
}

TEST_P(HeldScopeTest, AtADeadlineAScopeDoesNotWaitForItsSiblingsHandler) {
  DaemonNode owner = client({"job"});
  const uint64_t worker =
      member_.with<Jobs, uint64_t>([](Jobs& all, rt::Cx& cx) { return all.work(cx, "slow", {}); }).value();
  const auto open_in = [&](uint64_t outer) {
    return owner.with<Scopes, uint64_t>([&](Scopes& all, rt::Cx& cx) {
      return outer == 0 ? all.open(cx, {.deadline = 3 * kSecond}) : all.open_inner(cx, outer, {});
    });
  };
  const uint64_t outer = open_in(0).value();
  ASSERT_EQ(submit(owner, open_in(outer).value(), "waiting"), "waiting/1");
  ASSERT_EQ(submit(owner, open_in(outer).value(), "slow"), "slow/1");
  const auto take = [&](Jobs& all, rt::Cx& cx) { return all.next_requests(cx, worker); };
  ASSERT_TRUE((member_.with<Jobs, std::vector<jobs::Request>>(take)));
  const auto result = [](Jobs& all, rt::Cx& cx) { return all.result(cx, "waiting/1"); };
  EXPECT_THAT((member_.with<Jobs, jobs::Value>(result).error().message),
              StartsWith(GetParam() ? "job waiting/1 was cancelled"
                                    : "job waiting/1 was cancelled, because the deadline"));
}

TEST_F(ScopeTest, WithoutItsOwnerAnOuterJobWaitsForTheInnerHandler) {
  DaemonNode owner = client({"job"});
  const uint64_t outer = open_scope(owner);
  const uint64_t inner =
      owner.with<Scopes, uint64_t>([&](Scopes& all, rt::Cx& cx) { return all.open_inner(cx, outer, {}); })
          .value();
  ASSERT_EQ(submit(owner, outer, "outer"), "outer/1");
  ASSERT_EQ(submit(owner, inner, "inner"), "inner/1");
  const uint64_t worker =
      member_.with<Jobs, uint64_t>([](Jobs& all, rt::Cx& cx) { return all.work(cx, "inner", {}); }).value();
  const uint64_t token = member_
                             .with<Jobs, std::vector<jobs::Request>>(
                                 [&](Jobs& all, rt::Cx& cx) { return all.next_requests(cx, worker); })
                             ->at(0)
                             .token;
  owner.close();
  ASSERT_TRUE(eventually([&] { return state("inner/1") == "cancelled"; }));
  EXPECT_EQ(state("outer/1"), "ready");
  member_.node->post([=](module::ModuleSet& modules) { modules.get<Jobs>().fail(worker, token, "stopped"); });
  EXPECT_TRUE(eventually([&] { return state("outer/1") == "cancelled"; }));
}

}  // namespace
}  // namespace aspen::scope
