// Each way to get a daemon onto a wider host: with a ticket that the channels' policy refuses, with one that
// it allows, and after that one is revoked.
#include <gmock/gmock.h>

#include "core/modules/daemon/placement/edit.h"
#include "core/modules/daemon/services.h"
#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/fleet.h"
#include "core/modules/revocation/revocations.h"

namespace aspen::daemon {
namespace {

class DaemonRoutes : public node::ClusterTest {
 protected:
  struct Route {
    std::string name;
    std::string suffix;  // of the daemon's name
    std::function<std::string(DaemonNode& team, const std::string& name)> make;
  };

  DaemonNode client(const std::vector<std::string>& allow) {
    const std::string ticket = admin_.ticket({.allow = crypto::parse_allow(allow).value()}).value();
    return DaemonNode(open(options(node::Mode::client, "", ticket)));
  }
  static std::string replicas(DaemonNode& team, const std::string& name) {
    return outcome(team.with<Fleet, GroupInfo>(
        [&](Fleet& fleet, rt::Cx& cx) { return fleet.replica_group(cx, "log", name, 1, {}); }));
  }
  // As a modified client could.
  static std::string write_record(DaemonNode& team, const std::string& name, std::optional<Authority> claim) {
    Edit edit;
    edit.update(name, {.record = {.kind = "log", .phase = Phase::recovering}});
    if (claim)
      edit.put(authority_key(module::system_key(module::Area::daemon_record, name)), codec::encode(*claim));
    return outcome(team.with<Daemons, uint64_t>(
        [&](Daemons& all, rt::Cx& cx) { return edit.commit(cx, *all.services().node.store); }));
  }

  std::vector<Route> routes() {
    return {
        {"spawn", "", [](DaemonNode& team, const std::string& name) { return team.spawn(name); }},
        {"copy", "",
         [](DaemonNode& team, const std::string& name) { return team.spawn_with({.snapshot = {""}}, name); }},
        {"supervisor", "/c",
         [](DaemonNode& team, const std::string& name) {
           return outcome(team.with<Fleet, GroupInfo>(
               [&](Fleet& fleet, rt::Cx& cx) { return fleet.supervise(cx, name, {"c"}, {"log"}, {}); }));
         }},
        {"group", "/0", replicas},
        {"replaced-member", "/0",
         [](DaemonNode& team, const std::string& name) {
           EXPECT_EQ(replicas(team, name), "ok");
           EXPECT_TRUE(team.invoke(&Daemons::stop_daemon, node::kCallTimeout, name + "/0", kAnyLife));
           return eventually([&] { return team.call("?", name + "/0").empty(); }) ? "ok" : "not replaced";
         }},
        {"own-record", "",
         [](DaemonNode& team, const std::string& name) { return write_record(team, name, {}); }},
        {"forged-author", "",
         [](DaemonNode& team, const std::string& name) {
           return write_record(team, name, Authority{{Principal{}}});
         }},
    };
  }

  // Subscribes each daemon, and then moves it.
  std::vector<std::string> make_all(DaemonNode& team, const std::string& prefix) {
    std::vector<std::string> names;
    for (const Route& route : routes()) {
      EXPECT_EQ(route.make(team, prefix + route.name), "ok") << route.name;
      const std::string& name = names.emplace_back(prefix + route.name + route.suffix);
      EXPECT_EQ(team.subscribe("a/in", name), "ok") << name;
      EXPECT_EQ(outcome(team.invoke(&Daemons::migrate, node::kCallTimeout, name, std::nullopt, kAnyLife)),
                "ok")
          << name;
    }
    return names;
  }
  void publish() {
    const auto start = [](module::ModuleSet& all) {
      return all.get<channel::Channels>().publish("a/in", {"m"});
    };
    ASSERT_EQ(outcome(admin_.begin<void>(start).get()), "ok");
  }
  // Its state, and how many messages it refused and how many outputs it delivered, dropped and holds.
  void expect(const std::vector<std::string>& names, const std::string& wanted) {
    for (const std::string& name : names) {
      std::string seen;
      eventually([&] {
        const std::string state = admin_.call("?", name);
        const Statistics all =
            admin_.invoke(&Daemons::statistics, node::kCallTimeout, name, kAnyLife).value();
        seen = fmt::format("{}: {} refused, {} delivered, {} dropped, {} held", state, all.refused,
                           all.outputs, all.outputs_dropped, all.outputs_pending);
        return seen == wanted;
      });
      ASSERT_EQ(seen, wanted) << name;
    }
  }
  void act(const std::vector<std::string>& names) {
    for (const std::string& name : names) ASSERT_EQ(outcome(admin_.begin_call("do", name).get()), "ok");
  }

  DaemonNode admin_{open(options(node::Mode::found, "db"))};
};

TEST_F(DaemonRoutes, GiveNoMoreThanTheTicketBehindThem) {
  DaemonNode host = client({"daemon", "publish", "subscribe", "kv-read"});
  for (DaemonNode* one : {&admin_, &host}) {
    one->effects = {
        {EffectKind::publish, "a/out"}, {EffectKind::send, "b/sink"}, {EffectKind::set_timer, "t", "+timer"}};
    one->host();
  }
  ASSERT_EQ(admin_.spawn("b/sink"), "ok");
  DaemonNode outsider = client({"daemon:a/", "publish:a/", "subscribe:a/"});
  DaemonNode insider = client({"daemon", "publish:a/", "subscribe:a/", "kv-read:hr/"});
  const std::vector<std::string> refused = make_all(outsider, "a/out/"), allowed = make_all(insider, "a/in/");

  ASSERT_EQ(outcome(admin_.with<channel::Channels>([](channel::Channels& all, rt::Cx& cx) {
              return all.set_policy(
                  cx, "a/>", {.publish_permission = "kv-read:hr/", .subscribe_permission = "kv-read:hr/"});
            })),
            "ok");
  EXPECT_THAT(outsider.subscribe("a/other", refused[0]), testing::HasSubstr("the policy for"));
  publish();
  expect(allowed, "m: 0 refused, 0 delivered, 0 dropped, 0 held");
  act(refused);
  act(allowed);
  ASSERT_NO_FATAL_FAILURE(expect(refused, "do+timer: 1 refused, 0 delivered, 2 dropped, 0 held"));
  expect(allowed, "mdo+timer: 0 refused, 2 delivered, 0 dropped, 0 held");

  using revocation::Revocations;
  const std::string& ticket = insider.options.ticket;
  ASSERT_EQ(outcome(admin_.with<Revocations, revocation::Entry>(
                [&](Revocations& all, rt::Cx& cx) { return all.revoke(cx, ticket); })),
            "ok");
  for (DaemonNode* one : {&admin_, &host}) {
    ASSERT_TRUE(eventually([&] {
      return one->invoke(&Daemons::info, node::kCallTimeout, allowed[0], kAnyLife)
          .value()
          .problem.contains("was revoked");
    }));
  }
  publish();
  act(allowed);
  ASSERT_NO_FATAL_FAILURE(expect(allowed, "mdo+timerdo: 1 refused, 2 delivered, 0 dropped, 2 held"));
  const auto left = admin_.with<Revocations, std::vector<module::Belonging>>(
      [&](Revocations& all, rt::Cx& cx) { return all.belongings(cx, ticket); });
  for (const auto& [kind, count] : {std::pair("daemon", 7), {"subscription", 7}, {"daemon group", 3}})
    EXPECT_EQ(std::ranges::count(left.value(), kind, &module::Belonging::kind), count) << kind;

  for (const std::string& name : allowed)
    ASSERT_TRUE(admin_.with<Fleet>([&](Fleet& fleet, rt::Cx& cx) { return fleet.resume(cx, name, 0); }));
  expect(allowed, "mdo+timerdo+timer: 1 refused, 4 delivered, 0 dropped, 0 held");
}

}  // namespace
}  // namespace aspen::daemon
