// Daemons of several tickets in one cluster. core/node/daemon_routes_test.cc has their messages and outputs.
#include <gmock/gmock.h>

#include "core/modules/admin/admin.h"
#include "core/modules/daemon/host.h"
#include "core/modules/daemon/placement/edit.h"
#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/fleet.h"
#include "core/modules/monitor/monitor.h"
#include "core/modules/revocation/revocations.h"

namespace aspen::daemon {
namespace {

using testing::ContainsRegex;

class Teams : public node::ClusterTest {
 protected:
  DaemonNode client(const std::vector<std::string>& allow, std::vector<std::string> tags = {}) {
    const std::string ticket = member_.ticket({.allow = crypto::parse_allow(allow).value()}).value();
    node::NodeOptions chosen = options(node::Mode::client, "", ticket);
    chosen.tags = std::move(tags);
    return DaemonNode(open(chosen));
  }
  static std::string replica_group(DaemonNode& from, const std::string& name) {
    return outcome(from.with<Fleet, GroupInfo>(
        [&](Fleet& fleet, rt::Cx& cx) { return fleet.replica_group(cx, "log", name, 1, {}); }));
  }
  static std::vector<GroupInfo> groups(DaemonNode& from) {
    return from
        .with<Fleet, std::vector<GroupInfo>>([](Fleet& fleet, rt::Cx& cx) { return fleet.groups(cx, ""); })
        .value();
  }
  static std::string commit(DaemonNode& from, const Edit& edit) {
    return outcome(from.with<Daemons, uint64_t>(
        [&](Daemons& all, rt::Cx& cx) { return edit.commit(cx, *all.services().node.store); }));
  }
  void revoke(const DaemonNode& from) {
    ASSERT_EQ(outcome(member_.with<revocation::Revocations, revocation::Entry>(
                  [&](auto& all, rt::Cx& cx) { return all.revoke(cx, from.options.ticket); })),
              "ok");
  }
  void set_quota(uint64_t bytes) {
    ASSERT_TRUE(member_.run(
        {.kind = kv::Command::Kind::quota_set, .prefix = "d", .bytes_max = bytes, .covers_all = true}));
  }

  DaemonNode member_{open(options(node::Mode::found, "db"))};
};

TEST_F(Teams, TheAuthorsTagsAndSubnetCount) {
  DaemonNode host = client({"daemon", "publish", "subscribe"}, {"hr", "site=a"});
  host.effects = {{EffectKind::publish, "news/out"}};
  host.host();
  DaemonNode near = client({"daemon", "publish", "subscribe"}, {"hr", "site=a"});
  DaemonNode far = client({"daemon", "publish", "subscribe"}, {"hr", "site=b"});
  DaemonNode untagged = client({"daemon", "publish", "subscribe"}, {"site=a"});
  const std::map<std::string, DaemonNode*> authors{{"near", &near}, {"far", &far}, {"untagged", &untagged}};
  for (const auto& [name, author] : authors) {
    ASSERT_EQ(author->spawn(name), "ok");
    ASSERT_EQ(author->subscribe("news/a", name), "ok");
  }
  ASSERT_TRUE(member_.with<channel::Channels>(
      [](auto& all, rt::Cx& cx) { return all.set_subnet_rules(cx, {"site=a:1", "site=b:2"}); }));
  const channel::Policy policy{
      .publish_tags = {"hr"}, .subscribe_tags = {"hr"}, .visibility = channel::Visibility::subnet_local};
  ASSERT_TRUE(member_.with<channel::Channels>(
      [&](auto& all, rt::Cx& cx) { return all.set_policy(cx, "news/>", policy); }));
  near.publish({"m"});
  for (const auto& [name, author] : authors) {
    const bool passes = name == "near";
    author->call("do", name);
    EXPECT_TRUE(eventually([&] {
      const Statistics all = host.invoke(&Daemons::statistics, node::kCallTimeout, name, kAnyLife).value();
      return passes ? all.outputs == 1 && all.processed == 2 : all.outputs_dropped == 1 && all.refused == 1;
    })) << name;
  }
}

TEST_F(Teams, RevokingAHostStopsNoDaemonOfAnotherTicket) {
  DaemonNode host = client({"daemon", "subscribe"}), team = client({"daemon:d", "subscribe"});
  host.host();
  ASSERT_EQ(team.spawn(), "ok");
  ASSERT_EQ(team.subscribe("news/a"), "ok");
  revoke(host);
  EXPECT_FALSE(member_.info().revoked);
  member_.host();
  revoke(team);
  EXPECT_TRUE(member_.info().revoked);
}

TEST_F(Teams, AGroupOfARevokedTicketReplacesNoMemberUntilItIsResumed) {
  member_.host();
  DaemonNode team = client({"daemon:a/"});
  ASSERT_EQ(replica_group(team, "a/g"), "ok");
  ASSERT_EQ(replica_group(member_, "b/g"), "ok");
  revoke(team);
  EXPECT_THAT(groups(member_).at(0).failure, ContainsRegex("was revoked"));
  for (const char* name : {"a/g/0", "b/g/0"})
    ASSERT_TRUE(member_.invoke(&Daemons::stop_daemon, node::kCallTimeout, name, kAnyLife));
  ASSERT_TRUE(eventually([&] { return member_.call("?", "b/g/0").empty(); }));
  EXPECT_THAT(member_.call("?", "a/g/0"), ContainsRegex("^NOT_FOUND"));
  ASSERT_TRUE(member_.with<Fleet>([](Fleet& fleet, rt::Cx& cx) { return fleet.resume_group(cx, "a/g", 0); }));
  EXPECT_TRUE(eventually([&] { return member_.call("?", "a/g/0").empty(); }));
}

TEST_F(Teams, AnAuthorIsDeletedOnlyWithItsDaemon) {
  member_.host();
  DaemonNode team = client({"daemon:d"});
  ASSERT_EQ(team.spawn(), "ok");
  const Bytes record = module::system_key(module::Area::daemon_record, "d"), key = authority_key(record);
  const auto stored = [&] {
    return team
        .with<Daemons, kv::GetReply>(
            [&](Daemons& all, rt::Cx& cx) { return all.services().node.store->get(cx, {key}); })
        .value()
        .record.has_value();
  };
  EXPECT_THAT(commit(team, Edit().erase(key)), ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_THAT(commit(team, Edit().put(key, "")), ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_THAT(commit(team, Edit().erase(record).put(record, codec::encode(Record{.kind = "log"}))),
              ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_TRUE(stored());
  ASSERT_EQ(team.stop(), "ok");
  EXPECT_FALSE(stored());
}

TEST_F(Teams, AHostOffersAKindOnlyForItsNames) {
  member_.names = {"a/", "c/"};
  member_.host();
  EXPECT_EQ(member_.spawn("c/d"), "ok");
  EXPECT_THAT(member_.spawn("b/d"), ContainsRegex("^PERMISSION_DENIED.*names that start with a/ or c/"));
  EXPECT_THAT(replica_group(member_, "b/g"), ContainsRegex("^PERMISSION_DENIED"));
}

TEST_F(Teams, AdminListsAndStopsAnyDaemonButCallsNone) {
  member_.host();
  ASSERT_EQ(member_.spawn(), "ok");
  ASSERT_EQ(member_.subscribe("news/a"), "ok");
  ASSERT_EQ(member_.call("a"), "1");
  ASSERT_EQ(replica_group(member_, "g"), "ok");
  DaemonNode overseer = client({"admin"});
  EXPECT_EQ(overseer.invoke(&Daemons::list, node::kCallTimeout, "").value().size(), 2U);
  EXPECT_EQ(overseer.info().kind, "log");
  EXPECT_EQ(groups(overseer).size(), 1U);
  EXPECT_THAT(overseer.call("?"), ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_THAT(commit(overseer, Edit().update("e", {.record = {.kind = "log"}})),
              ContainsRegex("^PERMISSION_DENIED"));
  EXPECT_EQ(overseer.stop(), "ok");
  EXPECT_TRUE(overseer.with<Fleet>([](Fleet& fleet, rt::Cx& cx) { return fleet.stop_group(cx, "g", 0); }));
  EXPECT_TRUE(member_.invoke(&Daemons::list, node::kCallTimeout, "").value().empty());
  const auto log = overseer.with<admin::Admin, std::vector<admin::Entry>>(
      [](auto& all, rt::Cx& cx) { return all.audit(cx); });
  for (const char* action : {"daemon-stop", "daemon-group-stop"})
    EXPECT_EQ(std::ranges::count(log.value(), action, &admin::Entry::action), 1) << action;
}

TEST_F(Teams, MetricsCountNoDaemonsOfOthers) {
  const auto sees_daemons = [&](const std::string& permission) {
    const auto samples =
        client({permission}).with<monitor::Monitor, std::vector<monitor::Sample>>([](auto& all, rt::Cx& cx) {
          return all.samples(cx, "members");
        });
    return std::ranges::any_of(samples.value(), [](const auto& one) { return one.name.contains("daemon_"); });
  };
  EXPECT_FALSE(sees_daemons("daemon:a/"));
  EXPECT_TRUE(sees_daemons("daemon"));
  EXPECT_TRUE(sees_daemons("admin"));
}

TEST_F(Teams, ATicketHasAShareOfAHostsSubscriptionsAndBuffers) {
  member_.host();
  DaemonNode greedy = client({"daemon:d", "subscribe"}), other = client({"daemon:e", "subscribe"});
  ASSERT_EQ(greedy.spawn(), "ok");
  ASSERT_EQ(other.spawn("e"), "ok");
  const auto take_half = [](Daemons& all, rt::Cx&) -> rt::Task<Result<>> {
    const Share share = all.host().find("d")->share();
    all.services().subscribed.add(share, mesh::kOffersBytesMax / 2);
    all.services().buffered.add(share, kHostBufferBytes / 2);
    co_return Result<>();
  };
  ASSERT_TRUE(member_.with<Daemons>(take_half));
  const Bytes large(2 * kDaemonBufferBytes, 'x');
  EXPECT_THAT(greedy.subscribe("news/a"), ContainsRegex("^LIMIT_EXCEEDED.*full share"));
  EXPECT_THAT(greedy.call(large, "d", 300 * kMillisecond), ContainsRegex("^DEADLINE_EXCEEDED"));
  EXPECT_EQ(greedy.call("small"), "1");
  EXPECT_EQ(other.subscribe("news/a", "e"), "ok");
  EXPECT_EQ(other.call(large, "e"), "1");
}

TEST_F(Teams, AtAQuotaEventsFailUnappliedAndMessagesWait) {
  member_.host();
  ASSERT_EQ(member_.spawn(), "ok");
  ASSERT_EQ(member_.subscribe("news/a"), "ok");
  Bytes state;
  set_quota(1);
  ASSERT_TRUE(eventually([&] {
    const Result<Bytes> reply = member_.begin_call("a").get();
    if (reply) state += "a";
    return !reply && reply.error().code == Code::QUOTA_EXCEEDED && reply.error().applied == Applied::NO;
  }));
  member_.publish({"m"});
  ASSERT_TRUE(eventually([&] { return member_.statistics().mailbox == 1; }));
  EXPECT_THAT(member_.send("b"), ContainsRegex("^QUOTA_EXCEEDED.*the quota of"));
  EXPECT_THAT(member_.spawn("d2"), ContainsRegex("^QUOTA_EXCEEDED"));
  set_quota(1U << 20U);
  EXPECT_EQ(member_.send("c"), "ok");
  EXPECT_EQ(member_.call("?"), state + "mc");
  EXPECT_EQ(member_.info().epoch, 1U);
  set_quota(1);
  EXPECT_EQ(member_.stop(), "ok");
}

TEST(SharedMailbox, AnotherTicketGetsAnEventIntoAFullOne) {
  Inbox inbox(1, 2);
  const auto takes = [&](Share share, uint64_t sequence) {
    const uint64_t before = inbox.accepted();
    inbox.offer({}, {.session = share, .sequence = sequence}, [](const Answer&) {}, {}, share);
    return inbox.accepted() > before;
  };
  EXPECT_TRUE(takes(2, 1) && takes(2, 2));
  EXPECT_FALSE(takes(2, 3));
  EXPECT_TRUE(takes(4, 1));
  EXPECT_FALSE(takes(4, 2));
}

}  // namespace
}  // namespace aspen::daemon
