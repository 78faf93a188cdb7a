// Capabilities, the index and ranking. cross_lang_tests/fixtures/predicate.json covers the predicate
// language.
#include <gmock/gmock.h>

#include <random>

#include "core/modules/mesh/catalog.h"
#include "core/modules/mesh/peer_index.h"
#include "core/modules/mesh/record.h"

namespace aspen::mesh {
namespace {

using testing::HasSubstr;

Peer peer_with(size_t number, std::set<std::string> tags, std::string_view capabilities) {
  Peer peer{.record = {.tags = std::move(tags)}, .membership = {}};
  peer.record.node.key[0] = static_cast<uint8_t>(number >> 8);
  peer.record.node.key[1] = static_cast<uint8_t>(number);
  peer.record.capabilities = merge_capabilities({}, capabilities).value();
  return peer;
}

TEST(Capabilities, ChangesMergeAndNullRemoves) {
  Capabilities all;
  for (const char* change : {R"({"gpu":{"count":2,"vendor":"amd"},"gpus":true,"old":1})", "os=linux",
                             "load=0.5", R"(models=["a"])", "old=null", "driver=535.104.05"})
    all = merge_capabilities(all, change).value();
  EXPECT_EQ(to_json(merge_capabilities(all, R"({"gpu":null})").value()),
            R"({"driver":"535.104.05","gpus":true,"load":0.5,"models":["a"],"os":"linux"})");
}

TEST(Capabilities, BadOnesAreRefusedWithTheCause) {
  std::string many = "{", deep;
  for (size_t i = 0; i < kCapabilitiesMax; ++i) many += fmt::format("\"c{}\":1,", i);
  for (int i = 0; i < 5000; ++i) deep += R"({"a":)";
  const std::pair<std::string, const char*> cases[] = {{"gpu", "use NAME=VALUE"},
                                                       {"two words=1", "is not valid"},
                                                       {"tenant=acme", "the tag tenant=NAME"},
                                                       {"memory_gib=16GB", "it must be a number"},
                                                       {"load=2", "from 0 (idle) to 1"},
                                                       {"a=[1]", "only texts"},
                                                       {"a=[b]", "is not JSON"},
                                                       {"a=\xff", "UTF-8"},
                                                       {"a=9007199254740993", "2^53"},
                                                       {"a=" + std::string(256, 'x'), "at most 255"},
                                                       {many + "\"z\":1}", "at most 128"},
                                                       {deep + "1" + std::string(5000, '}'), "at most 255"}};
  for (const auto& [change, cause] : cases) {
    const Result<Capabilities> merged = merge_capabilities({}, change);
    ASSERT_FALSE(merged) << cause;
    EXPECT_THAT(merged.error().message, HasSubstr(cause));
  }
}

TEST(Predicate, WithoutCapabilitiesOnlyTagsDecide) {
  const auto could = [](const char* text) {
    return Predicate::parse(text).value().could_match({"tenant=a"});
  };
  EXPECT_TRUE(could("gpu and not gpu and tenant == a"));
  EXPECT_FALSE(could("gpu and tenant == b"));
  EXPECT_FALSE(could("gpu and tag(trusted)"));
  EXPECT_TRUE(could("gpu or tag(trusted)"));
}

TEST(PeerIndex, AgreesWithAScanWhilePeersChange) {
  std::mt19937 random(1);
  const auto draw = [&](size_t number) {
    Peer peer = peer_with(
        number, {fmt::format("n={}", random() % 90), fmt::format("t{}", random() % 30)},
        fmt::format(R"({{"{}":{},"gpu":{{"count":{}}},"models":["m{}"]}})", random() % 4 == 0 ? "n" : "m",
                    random() % 90, random() % 40 == 0 ? 1 : 0, random() % 200));
    peer.state = random() % 10 == 0 ? State::failed : State::alive;
    return peer;
  };
  std::vector<Peer> peers(300);
  PeerIndex index;
  for (int round = 0; round < 2; ++round) {
    for (size_t i = 0; i < peers.size(); ++i) index.update(peers[i] = draw(i));
    for (const char* text :
         {"gpu", "t3", "not t3", "n == 5", "n == '5'", "n <= 2 or m > 87", "n >= '85'", "n != 4",
          "tag('n=7')", "m < 50 and t1", "models matches 'm19*'", "n in [1, 2] or not m"}) {
      const Predicate predicate = Predicate::parse(text).value();
      std::vector<const Peer*> scanned;
      for (const Peer& peer : peers) {
        if (peer.live() && predicate.matches(peer.record)) scanned.push_back(&peer);
      }
      EXPECT_EQ(index.find(predicate), scanned) << text;
    }
  }
}

TEST(PeerIndex, ExaminesOnlyTheSelectivePartOfAConjunction) {
  std::vector<Peer> peers;
  for (size_t i = 0; i < 500; ++i)
    peers.push_back(peer_with(i, {i < 3 ? "rare" : "plain"}, fmt::format("n={}", i)));
  PeerIndex index;
  for (const Peer& peer : peers) index.update(peer);
  size_t examined = 0;
  EXPECT_EQ(index.find(Predicate::parse("n >= 1 and not plain and rare").value(), &examined).size(), 2u);
  EXPECT_EQ(examined, 3u);
}

TEST(Rank, WeighsLoadAgainstRoundTripTime) {
  std::vector<Peer> peers;
  for (const char* load : {"load=0", "load=0", "load=0.95", "load=0", "load=0.2"})
    peers.push_back(peer_with(peers.size(), {}, load));
  peers[0].state = State::suspect;
  const std::optional<DurationNs> times[] = {kMillisecond, {}, kMillisecond, 40 * kMillisecond, kMillisecond};
  std::vector<const Peer*> order;
  for (const Peer& peer : peers) order.push_back(&peer);
  rank(order, [&](const NodeId& node) { return times[node.key[1]]; });
  EXPECT_THAT(order, testing::ElementsAre(&peers[4], &peers[3], &peers[2], &peers[1], &peers[0]));
}

TEST(Catalog, DropsForgedReplayedAndOversizedRecords) {
  crypto::initialize();
  const auto root = crypto::KeyPair::generate(), own = crypto::KeyPair::generate(),
             key = crypto::KeyPair::generate();
  const crypto::Grant grant{
      .subject = key.id(), .roles = crypto::kRoleClient, .tags = std::vector<std::string>{"edge"}};
  const Record first{
      .node = key.id(), .version = 1, .chain = {crypto::issue(root.id(), {}, root, grant).value()}};
  Catalog catalog(own, root.id(), {.record = {.node = own.id(), .version = 1}, .membership = {}}, {});
  const auto merge = [&](const Record& record, const crypto::KeyPair& signer) {
    return catalog.merge({{record.node, record.version}, 0, sign_record(record, root.id(), signer)}, 0, 0);
  };
  Record second = first;
  second.version = 2;
  second.tags = {"edge"};
  EXPECT_EQ(merge(second, key), Catalog::Merge::changed);
  EXPECT_EQ(merge(first, key), Catalog::Merge::unchanged);
  EXPECT_EQ(catalog.records_replayed(), 1u);

  Record third = second;
  third.version = 3;
  EXPECT_EQ(merge(third, own), Catalog::Merge::refused);
  third.tags = {"admin"};
  EXPECT_EQ(merge(third, key), Catalog::Merge::refused);
  third.tags = {};
  third.capabilities = {{"a", Capability::Type::list, 0, std::vector(64, std::string(255, 'x'))}};
  EXPECT_EQ(merge(third, key), Catalog::Merge::refused);
  EXPECT_EQ(catalog.find(key.id())->record, second);
}

}  // namespace
}  // namespace aspen::mesh
