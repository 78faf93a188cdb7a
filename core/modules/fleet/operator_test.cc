#include "core/modules/fleet/operator.h"

#include <gmock/gmock.h>

#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/fleet.h"

namespace aspen::daemon {
namespace {

using testing::HasSubstr;

class Hosts : public node::ClusterTest {
 protected:
  DaemonNode join(node::TicketOptions limits = {}) {
    return DaemonNode(open(options(node::Mode::client, "", a_.ticket(std::move(limits)).value())));
  }

  DaemonNode a_{open(options(node::Mode::found, "a"))};
  DaemonNode b_ = join();
};

TEST_F(Hosts, TheMostCurrentStandbyIsPromotedWithoutAReplay) {
  DaemonNode c = join();
  for (DaemonNode* node : {&a_, &b_, &c}) node->host();
  const auto create = [](Fleet& fleet, rt::Cx& cx) { return fleet.standby_group(cx, "log", "d", 3, {}); };
  ASSERT_EQ(outcome(a_.with<Fleet, GroupInfo>(create)), "ok");
  ASSERT_EQ(a_.info().host, a_.id());
  b_.program->hangs = WorkKind::process;
  EXPECT_EQ(a_.call("x"), "1");
  ASSERT_TRUE(eventually([&] { return b_.program->events == 1 && c.program->events == 1; }));
  a_.unregister();
  EXPECT_EQ(a_.call("y"), "2");
  EXPECT_EQ(a_.info().host, c.id());
  EXPECT_EQ(c.program->events, 2U);
}

TEST_F(Hosts, TheReceiverChecksPermissions) {
  DaemonNode limited = join({.roles = crypto::kRoleClient, .scope = "app/"});
  const auto write = [&](module::Area area, const Bytes& key, const Bytes& value) {
    const Edit edit = Edit().put(module::system_key(area, key), value);
    return outcome(limited.with<Daemons, uint64_t>(
        [&](Daemons& daemons, rt::Cx& cx) { return edit.commit(cx, *daemons.services().node.store); }));
  };
  EXPECT_THAT(write(module::Area::placement, kFreezeKey, ""), HasSubstr("PERMISSION_DENIED"));
  EXPECT_THAT(write(module::Area::daemon_group, "other", ""), HasSubstr("PERMISSION_DENIED"));
  Record watcher{.kind = "log"};
  EXPECT_EQ(write(module::Area::daemon_record, "app/w", codec::encode(watcher)), "ok");
  watcher.policy.relations = {{"other"}};
  EXPECT_THAT(write(module::Area::daemon_record, "app/w", codec::encode(watcher)),
              HasSubstr("PERMISSION_DENIED"));
}

}  // namespace
}  // namespace aspen::daemon
