// Nodes that change their addresses, over QUIC on loopback. cross_lang_tests/live/test_discovery.py has the
// tests that need a network of their own.
#include <filesystem>

#include "core/modules/mesh/mesh.h"
#include "core/node/test_cluster.h"

namespace aspen::discovery {
namespace {

using node::Mode;
using node::TestNode;

class MovesTest : public node::ClusterTest {
 protected:
  node::NodeOptions client(const std::string& listen = "") {
    node::NodeOptions made = options(Mode::client, "", ticket_);
    made.listen = listen;
    return made;
  }
  static node::NodeOptions at(const TestNode& node, const std::string& listen) {
    node::NodeOptions made = node.options;
    made.listen = listen;
    return made;
  }
  static bool sees(TestNode& observer, const TestNode& node) {
    using Peers = std::vector<mesh::PeerInfo>;
    const auto peers =
        observer.with<mesh::Mesh, Peers>([](mesh::Mesh& mesh, rt::Cx& cx) { return mesh.peers(cx); });
    return std::ranges::any_of(peers.value_or(Peers()), [&](const mesh::PeerInfo& peer) {
      return peer.id.to_string() == node.facts.id && peer.state == mesh::State::alive &&
             std::ranges::count(peer.addresses, node.facts.address) > 0;
    });
  }
  static bool records(TestNode& observer, const TestNode& member) {
    const nlohmann::json status = observer.status();
    return std::ranges::any_of(status["members"], [&](const nlohmann::json& row) {
      return row["node_id"] == member.facts.id && row["address"] == member.facts.address;
    });
  }
  // A member's open waits a while for a leader, so they open side by side.
  static void reopen_all(std::vector<TestNode>& members, const std::vector<node::NodeOptions>& changed) {
    std::vector<std::future<TestNode>> opening;
    for (const node::NodeOptions& one : changed) opening.push_back(std::async(std::launch::async, open, one));
    for (size_t i = 0; i < members.size(); ++i) members[i] = opening[i].get();
  }
  static void expect_whole(std::vector<TestNode>& members) {
    for (TestNode& member : members) {
      EXPECT_EQ(member.value("k"), "v");
      EXPECT_TRUE(eventually([&] { return records(members[0], member) && sees(members[0], member); }));
    }
  }
};

TEST_F(MovesTest, AMemberReturnsElsewhereAndTheHeirOfItsAddressIsNotTakenForIt) {
  auto members = cluster(3);
  ASSERT_TRUE(members[0].put("k", "v"));
  members[2].close();
  const TestNode heir = open(client(members[2].facts.address));
  // With a second member down, a quorum would need the heir to count as the first.
  members[1].close();
  EXPECT_FALSE(members[0].put("other", "v", 700 * kMillisecond));
  EXPECT_FALSE(sees(members[0], members[2]));
  members[2] = open(at(members[2], "127.0.0.1:0"));
  members.erase(members.begin() + 1);
  expect_whole(members);
  EXPECT_TRUE(sees(members[0], heir));
}

TEST_F(MovesTest, AClientReturnsElsewhereAndTheHeirOfItsAddressIsNotTakenForIt) {
  auto members = cluster(1);
  node::NodeOptions keyed = client("127.0.0.1:0");
  keyed.key_file = root_.path("key");
  TestNode mover = open(keyed);
  TestNode observer = open(client("127.0.0.1:0"));
  ASSERT_TRUE(sees(observer, mover));
  mover.close();
  const TestNode heir = open(client(mover.facts.address));
  EXPECT_TRUE(eventually([&] { return sees(observer, heir) && !sees(observer, mover); }));
  mover = open(keyed);
  EXPECT_TRUE(eventually([&] { return sees(observer, mover); }));
  // Without the member, only a direct connection can carry the mover's departure.
  members[0].close();
  EXPECT_TRUE(sees(observer, mover));
  mover.close();
  const auto departures = [](mesh::Mesh& mesh, rt::Cx&) -> rt::Task<Result<uint64_t>> {
    co_return mesh.status().at("left");
  };
  EXPECT_TRUE(eventually([&] { return observer.with<mesh::Mesh, uint64_t>(departures).value() == 2; }));
}

TEST_F(MovesTest, MembersThatTookEachOthersAddressesFormAgainByOneFreshTicket) {
  auto members = cluster(3);
  ASSERT_TRUE(members[0].put("k", "v"));
  std::vector<node::NodeOptions> changed;
  for (size_t i = 0; i < 3; ++i) changed.push_back(at(members[i], members[(i + 1) % 3].facts.address));
  crypto::Ticket fresh = crypto::parse_ticket(ticket_, 0).value();
  fresh.peers = {{NodeId::parse(members[0].facts.id).value(), changed[0].listen}};
  changed[1].ticket = changed[2].ticket = crypto::format_ticket(fresh);
  for (TestNode& member : members) member.close();
  reopen_all(members, changed);
  expect_whole(members);
}

TEST_F(MovesTest, AClientBringsMovedMembersTogether) {
  auto members = cluster(3);
  ASSERT_TRUE(members[0].put("k", "v"));
  TestNode anchor = open(client("127.0.0.1:0"));
  std::vector<node::NodeOptions> changed;
  for (TestNode& member : members) {
    const auto remembers = [&] {
      std::ifstream file(member.options.dir + "/peers");
      return std::string(std::istreambuf_iterator<char>(file), {}).contains(anchor.facts.id);
    };
    ASSERT_TRUE(eventually(remembers) || eventually(remembers));
    changed.push_back(at(member, "127.0.0.2:0"));
  }
  for (TestNode& member : members) member.close();
  reopen_all(members, changed);
  expect_whole(members);
  EXPECT_EQ(anchor.value("k"), "v");
}

TEST_F(MovesTest, AClientRemembersMembersThatItsTicketDoesNotName) {
  auto members = cluster(3);
  ASSERT_TRUE(members[0].put("k", "v"));
  node::NodeOptions remembering = client();
  remembering.key_file = root_.path("key");
  open(remembering).close();
  members[0].close();
  node::NodeOptions forgetful = client();
  forgetful.open_timeout = 700 * kMillisecond;
  EXPECT_FALSE(try_open(forgetful));
  // Another node at the ticket's address does not end the search.
  node::NodeOptions stranger = options(Mode::found, "stranger");
  stranger.listen = members[0].facts.address;
  const TestNode heir = open(stranger);
  EXPECT_EQ(open(remembering).value("k"), "v");
}

TEST_F(MovesTest, BadOptionsAreRefusedAndNoFileIsLost) {
  const auto refusal = [&](Mode mode, module::NetworkOptions network) {
    node::NodeOptions made = options(mode, "n");
    made.network = std::move(network);
    const Result<TestNode> opened = try_open(made);
    EXPECT_FALSE(std::filesystem::exists(made.dir));
    return opened ? "" : opened.error().message;
  };
  const std::string notes = root_.path("notes");
  std::ofstream(notes) << "notes";
  EXPECT_TRUE(refusal(Mode::found, {.peers_file = notes}).contains("not an aspen peers file"));
  EXPECT_EQ(std::filesystem::file_size(notes), 5u);
  EXPECT_TRUE(refusal(Mode::found, {.peers_file = root_.path("no/peers")}).contains("No such file"));
  EXPECT_TRUE(refusal(Mode::found, {.port_mapping = true}).contains("no router can forward"));
  EXPECT_TRUE(refusal(Mode::embedded, {.mdns = true}).contains("no network"));
  for (const char* node : {"127.0.0.1", "127.0.0.1:0", "127.0.0.1,127.0.0.1:1", "[::1]:1", ""}) {
    EXPECT_TRUE(refusal(Mode::found, {.dht_bootstrap = {node}}).contains("dht_bootstrap")) << node;
  }
  const std::vector<std::string> many(17, "127.0.0.1:1");
  EXPECT_TRUE(refusal(Mode::found, {.dht_bootstrap = many}).contains("at most 16"));
}

}  // namespace
}  // namespace aspen::discovery
