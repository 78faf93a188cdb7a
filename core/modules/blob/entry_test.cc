#include <gtest/gtest.h>

#include "core/modules/blob/chunk_cache.h"
#include "core/modules/blob/plan.h"

namespace aspen::blob {
namespace {

NodeId member(uint8_t number) {
  NodeId id;
  id.key[0] = number;
  return id;
}

// The input of BLAKE3's official test vectors.
Bytes official_input(size_t size) {
  Bytes bytes(size, 0);
  for (size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>(i % 251);
  return bytes;
}

TEST(BlobDigest, IsBlake3AndVerifiesEachChunk) {
  EXPECT_EQ(Indexer(1024).finish().digest,
            "af1349b9f5f9a1a6a0404dea36dcc9499bcb25c9adc112b7cc9a93cae41f3262");
  const Bytes input = official_input(102'400);
  Indexer indexer(40'000);
  for (size_t at = 0; at < input.size(); at += 40'000) ASSERT_TRUE(indexer.add(input.substr(at, 40'000)));
  EXPECT_EQ(indexer.add("after a short chunk").error().code, Code::PROTOCOL);
  const Layout layout = indexer.finish();
  EXPECT_EQ(layout.digest, "bc3e3d41a1146b069abffad3c0d44860cf664390afce4d9661f7902e7943e085");
  EXPECT_TRUE(layout.matches(0, input.substr(0, 40'000)));
  EXPECT_TRUE(layout.matches(2, input.substr(80'000)));
  EXPECT_FALSE(layout.matches(1, input.substr(0, 40'000)));
  EXPECT_FALSE(layout.matches(2, input.substr(80'000, 100)));
}

TEST(BlobDigest, ABlobHasALimitedNumberOfChunks) {
  Indexer indexer(1);
  for (size_t i = 0; i < kChunksMax; ++i) ASSERT_TRUE(indexer.add("x"));
  EXPECT_EQ(indexer.add("x").error().code, Code::LIMIT_EXCEEDED);
}

TEST(BlobDigest, IsParsedStrictly) {
  EXPECT_EQ(parse_digest(std::string(64, 'A')), std::string(64, 'a'));
  for (const std::string& bad : {std::string(), std::string(63, 'a'), "../" + std::string(61, 'a')})
    EXPECT_EQ(parse_digest(bad).error().code, Code::INVALID_ARGUMENT);
}

TEST(BlobEntry, ALinkServesThePinsOfItsPrefix) {
  Entry entry;
  for (const std::string team : {"a/", "b/", "c/"}) ASSERT_TRUE(entry.pin(team + "x", 0, 1000));
  for (const std::string team : {"a/", "b/", "a/"}) ASSERT_TRUE(entry.link({team, team + "disk:file"}, {}));
  const auto seen_by = [&](const char* scope) {
    Entry shown = entry;
    shown.hide_pins({.roles = crypto::kRoleClient, .scope = scope}, 1000);
    std::vector<std::string> all = shown.locations();
    std::ranges::sort(all);
    return all;
  };
  using Texts = std::vector<std::string>;
  EXPECT_EQ(seen_by("b/"), Texts{"b/disk:file"});
  EXPECT_EQ(seen_by("c/"), Texts{});
  EXPECT_EQ(seen_by(""), (Texts{"a/disk:file", "b/disk:file"}));
}

TEST(BlobEntry, ATeamHasAShareOfThePins) {
  Entry entry;
  size_t taken = 0;
  while (entry.pin(fmt::format("a/{}", taken), 0, 1000, {2, {"a/"}})) ++taken;
  EXPECT_EQ(taken, 461U);
  EXPECT_TRUE(entry.pin("b/x", 0, 1000, {4, {"b/"}}));
}

TEST(BlobEntry, APinIsOnlyExtended) {
  Entry entry;
  ASSERT_TRUE(entry.pin("a", 100, 1000));
  ASSERT_TRUE(entry.pin("a", 10, 1000));
  EXPECT_FALSE(entry.collectable(1099, 0));
  EXPECT_TRUE(entry.collectable(1100, 0));
  EXPECT_FALSE(entry.collectable(1100, 50));
  ASSERT_TRUE(entry.pin("a", 0, 1000));
  ASSERT_TRUE(entry.pin("a", 10, 1000));
  EXPECT_FALSE(entry.collectable(9000, 0));
  entry.unpin("a", 9000);
  EXPECT_TRUE(entry.collectable(8000, 0));
  EXPECT_FALSE(entry.collectable(9010, 50));
  EXPECT_TRUE(entry.collectable(9050, 50));
}

TEST(BlobEntry, ExpiredPinsDoNotCountTowardsTheLimit) {
  Entry entry;
  for (size_t i = 0; i < kPinsMax; ++i) ASSERT_TRUE(entry.pin(std::to_string(i), 10, 1000));
  EXPECT_EQ(entry.pin("more", 0, 1000).error().code, Code::LIMIT_EXCEEDED);
  EXPECT_TRUE(entry.pin("more", 0, 1010));
}

TEST(BlobPlan, NamesOneStep) {
  const auto step = [](std::set<NodeId> holders, bool has_file, bool hot = false) {
    const Entry entry{.digest = {}, .replicas = 2, .holders = std::move(holders), .pins = {{"p"}}};
    View view{member(2), {member(1), member(2), member(3)}, 0, has_file, hot};
    view.staying = view.available;
    return next_step(entry, view);
  };
  EXPECT_EQ(step({member(1), member(2)}, true), Step::none);
  EXPECT_EQ(step({member(1), member(2)}, false), Step::hold);
  EXPECT_EQ(step({member(1), member(3)}, true), Step::hold);
  EXPECT_EQ(step({member(1), member(3)}, false), Step::none);
  EXPECT_EQ(step({member(1), member(3)}, false, true), Step::attract);
  EXPECT_EQ(step({member(2), member(9)}, true), Step::spread);
  EXPECT_EQ(step({member(1), member(2), member(3)}, true), Step::leave);
  EXPECT_EQ(step({member(1), member(2), member(3)}, true, true), Step::none);
  const View later{member(1), {member(1)}, kCollectGrace, true};
  EXPECT_EQ(next_step(std::nullopt, later), Step::discard);
  EXPECT_EQ(next_step(Entry{.digest = {}, .holders = {member(1)}}, later), Step::collect);
  EXPECT_EQ(next_step(Entry{.digest = {}, .holders = {member(1)}, .released = 1}, later), Step::none);
}

TEST(BlobCache, EvictsTheLeastRecentlyUsed) {
  ChunkCache cache;
  cache.set_bytes_max(25'000);
  for (size_t chunk = 0; chunk < 3; ++chunk) {
    cache.find({"a", 0});
    cache.insert({"a", chunk}, std::make_shared<Bytes>(10'000, 'x'));
  }
  EXPECT_NE(cache.find({"a", 0}), nullptr);
  EXPECT_EQ(cache.find({"a", 1}), nullptr);
  EXPECT_LE(cache.bytes(), 25'000u);
}

}  // namespace
}  // namespace aspen::blob
