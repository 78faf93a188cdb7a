// The mesh on whole nodes, over QUIC on loopback.
#include "core/modules/mesh/mesh.h"

#include <filesystem>

#include "core/node/test_cluster.h"

namespace aspen::mesh {
namespace {

using node::Mode;
using node::TestNode;
using Peers = std::vector<PeerInfo>;

class MeshTest : public node::ClusterTest {
 protected:
  node::NodeOptions client(std::vector<std::string> tags = {}, const std::string& key_file = "") {
    node::NodeOptions made = options(Mode::client, "", ticket_);
    made.tags = std::move(tags);
    made.key_file = key_file;
    return made;
  }
  static Peers find(TestNode& at, const std::vector<std::string>& tags = {}) {
    return at.with<Mesh, Peers>([&](Mesh& mesh, rt::Cx& cx) { return mesh.find(cx, tags); }, 30 * kSecond)
        .value();
  }
};

TEST_F(MeshTest, AnEmbeddedNodeIsAMeshOfOne) {
  TestNode alone = open(options(Mode::embedded, "e"));
  const Peers peers = find(alone);
  ASSERT_EQ(peers.size(), 1u);
  EXPECT_EQ(peers[0].id.to_string(), alone.facts.id);
}

TEST_F(MeshTest, AClientEntersAtItsFirstUseOrWithTags) {
  auto members = cluster(1);
  TestNode plain = open(client());
  ASSERT_TRUE(plain.put("k", "v"));
  EXPECT_EQ(find(members[0]).size(), 1u);
  const TestNode tagged = open(client({"gpu", "eu"}));
  const Peers found = find(plain, {"gpu"});
  ASSERT_EQ(found.size(), 1u);
  EXPECT_EQ(found[0].id.to_string(), tagged.facts.id);
  EXPECT_TRUE(found[0].addresses.at(0).starts_with("127.0.0.1:"));
  EXPECT_EQ(members[0].status()["modules"]["mesh"]["alive"], 3);
  EXPECT_EQ(try_open(client({"two words"})).error().code, Code::INVALID_ARGUMENT);
}

TEST_F(MeshTest, AWatchSeesAnArrivalAndADepartureWithoutAQuorum) {
  auto members = cluster(3);
  members[2].close();
  members[1].close();
  TestNode watcher = open(client());
  const uint64_t watch =
      watcher.with<Mesh, uint64_t>([](Mesh& mesh, rt::Cx& cx) { return mesh.watch(cx); }).value();
  TestNode other = open(client({"x"}));
  auto next_state = [&] {
    for (;;) {
      auto peers = watcher.with<Mesh, Peers>([&](Mesh& mesh, rt::Cx& cx) { return mesh.next(cx, watch); });
      for (const PeerInfo& peer : peers.value()) {
        if (peer.id.to_string() == other.facts.id) return peer.state;
      }
    }
  };
  EXPECT_EQ(next_state(), State::alive);
  other.close();
  EXPECT_EQ(next_state(), State::left);
}

TEST_F(MeshTest, AKeyFileKeepsTheIdentityOfOneNodeAtATime) {
  auto members = cluster(1);
  const std::string path = root_.path("key");
  TestNode first = open(client({"first"}, path));
  EXPECT_EQ(std::filesystem::status(path).permissions(), std::filesystem::perms{0600});
  EXPECT_EQ(try_open(client({}, path)).error().code, Code::IN_USE);
  first.close();
  const TestNode second = open(client({"second"}, path));
  EXPECT_EQ(find(members[0], {"second"}).at(0).id.to_string(), first.facts.id);

  const std::string notes = root_.path("notes");
  std::ofstream(notes) << "notes";
  EXPECT_EQ(try_open(client({}, notes)).error().code, Code::INVALID_ARGUMENT);
  EXPECT_EQ(std::filesystem::file_size(notes), 5u);
}

}  // namespace
}  // namespace aspen::mesh
