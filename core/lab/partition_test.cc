// A partition that outlasts every timeout of the mesh and the store ends without a call from a program.
#include <gtest/gtest.h>

#include "core/lab/cluster.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::lab {
namespace {

size_t alive_peers(Machine& machine) {
  return machine.engine()->modules().get<mesh::Mesh>().status().at("alive");
}

TEST(Partition, TheSidesMergeAfterTheyForgotEachOther) {
  World world({.seed = 8});
  Cluster cluster(world, {.members = 3, .dead_voter_after = 10 * kSecond});
  ASSERT_TRUE(cluster.form());
  Machine& client = *cluster.client_machines().front();
  client.host()->deliver([&] {
    client.engine()->operations().spawn(
        "enter", [&](rt::Cx& cx) { return client.engine()->modules().get<mesh::Mesh>().enter(cx); });
  });
  world.run_for(5 * kSecond);
  ASSERT_EQ(alive_peers(client), 4u);
  world.network().partition({cluster.member(0).address(), client.address()},
                            {cluster.member(1).address(), cluster.member(2).address()});
  world.run_for(mesh::kKeepFailed + 30 * kSecond);
  for (Machine* machine : cluster.machines()) {
    EXPECT_EQ(machine->engine()->modules().get<mesh::Mesh>().catalog().size(), 2u);
  }
  const auto voters = [&] {
    return std::ranges::count(cluster.leader()->replica()->driver().core().config().members,
                              raft::MemberRole::voter, &raft::Member::role);
  };
  const raft::Index missed = cluster.leader()->replica()->driver().core().commit();
  EXPECT_LT(cluster.member(0).replica()->driver().core().commit(), missed);

  world.network().heal();
  world.run_for(10 * kSecond);
  for (Machine* machine : cluster.machines()) EXPECT_EQ(alive_peers(*machine), 4u);
  EXPECT_GE(cluster.member(0).replica()->driver().core().commit(), missed);
  EXPECT_EQ(voters(), 3);
  EXPECT_TRUE(cluster.settle());
}

}  // namespace
}  // namespace aspen::lab
