// A program outlives its cluster, which is restored with the tickets kept.
#include <gmock/gmock.h>

#include "core/backup/backups.h"
#include "core/modules/coord/locks.h"
#include "core/modules/daemon/test_node.h"

namespace aspen::restore {
namespace {

class Survivors : public node::ClusterTest {
 protected:
  void back_up() {
    ASSERT_TRUE(node::wait_for<node::BackupManifest>(
        [&](auto done) { member_.node->backup({.dir = root_.path("backup")}, 0, done); }));
  }
  node::TestNode restore() {
    node::NodeOptions restoring = options(node::Mode::join, "restored", ticket_);
    restoring.listen = member_.facts.address;
    restoring.restore_from = root_.path("backup");
    restoring.keep_tickets = true;
    member_.close();
    return open(restoring);
  }

  node::TestNode member_{std::move(cluster(1)[0])};
  daemon::DaemonNode program_{open(options(node::Mode::client, "", ticket_))};
};

TEST_F(Survivors, AHostGoesBackToTheBackupAndItsSubscriberGetsEachNewOutput) {
  using channel::Channels;
  const uint64_t id =
      program_.with<Channels, uint64_t>([](Channels& all, rt::Cx& cx) { return all.subscribe(cx, "done"); })
          .value();
  const auto has_output = [&] {
    const auto next = [id](Channels& all, rt::Cx& cx) { return all.next(cx, id, 1); };
    return program_.with<Channels, std::vector<channel::Message>>(next, 10 * kSecond).has_value();
  };
  program_.effects = {{daemon::EffectKind::publish, "done", "x"}};
  program_.host();
  ASSERT_EQ(program_.spawn(), "ok");
  EXPECT_EQ(program_.call("saved,"), "1");
  back_up();
  EXPECT_EQ(program_.call("do"), "2");
  EXPECT_TRUE(has_output());

  daemon::DaemonNode restored(restore());
  EXPECT_EQ(restored.call("do"), "2");
  EXPECT_EQ(restored.call("?"), "saved,do");
  EXPECT_TRUE(has_output());
}

TEST_F(Survivors, TheHolderOfALockThatTheBackupLacksIsTold) {
  using coord::Locks;
  const auto lock = [&](const std::string& name) {
    const auto take = [&](Locks& locks, rt::Cx& cx) {
      return locks.lock(cx, {name}, 3600 * kSecond, false, false);
    };
    return program_.with<Locks, uint64_t>(take).value();
  };
  lock("saved");
  back_up();
  const uint64_t lost = lock("lost");
  const node::TestNode restored = restore();
  const auto wait = [lost](Locks& locks, rt::Cx& cx) { return locks.wait_lost(cx, lost); };
  EXPECT_TRUE((program_.with<Locks, coord::HeldInfo>(wait, 20 * kSecond)));
}

}  // namespace
}  // namespace aspen::restore
