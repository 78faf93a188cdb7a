#include "layers/mirror/comparison.hpp"

#include <gtest/gtest.h>

#include <random>

namespace mirror {
namespace {

using Rows = std::map<string, string>;

std::unique_ptr<Snapshot> snapshot_of(const Rows& rows, bool with_values) {
  auto snapshot = std::make_unique<Snapshot>(string(kSaltBytes, 's'), with_values);
  for (const auto& [key, value] : rows) snapshot->add(key, value);
  snapshot->finish();
  return snapshot;
}

// Makes `copy` equal to `source`. Returns the bytes that crossed.
size_t reconcile(const Rows& source, Rows& copy) {
  const auto theirs = snapshot_of(source, true), ours = snapshot_of(copy, false);
  Comparison describing(*theirs), judging(*ours);
  string traffic;
  while (!describing.done()) {
    const string ranges = describing.describe(), verdicts = judging.judge(ranges);
    describing.settle(verdicts);
    traffic += ranges + verdicts;
  }
  EXPECT_TRUE(judging.done());
  for (const auto& [begin, end] : judging.differences()) {
    for (size_t i = begin; i < end; ++i) copy.erase(string(ours->entry(i).key));
  }
  for (const auto& [begin, end] : describing.differences()) {
    for (size_t i = begin; i < end; ++i) {
      const Change entry = theirs->entry(i);
      put_change(traffic, entry);
      copy[string(entry.key)] = entry.value.value_or("");
    }
  }
  return traffic.size();
}

TEST(Comparison, MakesAnyTwoSetsEqual) {
  std::mt19937 random(1);
  const auto some_rows = [&](Rows rows) {
    for (size_t n = random() % 3 == 0 ? random() % 3 : random() % 100; n > 0; --n) {
      string key = "k";
      for (size_t i = random() % 5; i > 0; --i) key += "\0a\xff"[random() % 3];
      random() % 3 == 0 ? static_cast<void>(rows.erase(key))
                        : static_cast<void>(rows[key] = string(random() % 3, 'v'));
    }
    return rows;
  };
  for (int round = 0; round < 200; ++round) {
    const Rows source = some_rows({});
    Rows copy = some_rows(round % 2 == 0 ? source : Rows{});
    reconcile(source, copy);
    ASSERT_EQ(copy, source) << round;
  }
}

TEST(Comparison, SendsLittleMoreThanTheDifferences) {
  Rows source;
  for (int i = 0; i < 5000; ++i) source["k" + std::to_string(i)] = string(100, 'v');
  Rows copy = source;
  EXPECT_LT(reconcile(source, copy), 64U);
  for (int i = 0; i < 5000; i += 100) source["k" + std::to_string(i)][0] = 'w';
  EXPECT_LT(reconcile(source, copy), 5000U * 105 / 20);
  EXPECT_EQ(copy, source);
}

TEST(Comparison, SurvivesDamagedDescriptions) {
  const auto snapshot = snapshot_of({{"ka", "1"}, {"kb", "2"}, {"kc", "3"}, {"kd", "4"}, {"ke", "5"}}, true);
  const string good = Comparison(*snapshot).describe();
  for (size_t size = 0; size < good.size(); ++size)
    EXPECT_THROW(Comparison(*snapshot).judge(good.substr(0, size)), Error);
  for (size_t bit = 0; bit < 8 * good.size(); ++bit) {
    string bad = good;
    bad[bit / 8] = static_cast<char>(bad[bit / 8] ^ 1 << bit % 8);
    try {
      EXPECT_LE(Comparison(*snapshot).judge(bad).size(), 4U);
    } catch (const Error& error) {
      EXPECT_EQ(error.code, Code::kProtocol);
    }
  }
}

TEST(Message, CrossesInParts) {
  const Message sent{{{"type", "entries"}}, string(2 * kMiB + 5, 'x')};
  Inbox inbox;
  for (const string& part : to_parts(sent)) {
    EXPECT_EQ(inbox.front(), nullptr);
    inbox.add(part);
  }
  EXPECT_EQ(inbox.take().expect("entries").body, sent.body);
  EXPECT_THROW(inbox.add(string("\0\x09{}", 4)), Error);
}

TEST(SetHash, DependsOnlyOnTheEntries) {
  SetHash one, other;
  one.add(hash_entry("a", "1"));
  one.add(hash_entry("b", "2"));
  other.add(hash_entry("b", "2"));
  other.add(hash_entry("a1", ""));
  EXPECT_NE(one.hex(), other.hex());
  other = SetHash(other.state());
  other.add(hash_entry("a", "1"));
  other.remove(hash_entry("a1", ""));
  EXPECT_EQ(one.hex(), other.hex());
}

TEST(Seal, OpensOnlyAsItWasSigned) {
  const Identity origin(string(32, 'a'), "net"), middle(string(32, 'b'), "net");
  const Json seal = origin.seal({{"revision", 7}});
  EXPECT_EQ(open_seal(seal), (Json{{"revision", 7}, {"origin", origin.id()}, {"network", "net"}}));
  Json altered = seal;
  altered["text"] = origin.seal({{"revision", 8}})["text"];
  EXPECT_THROW(open_seal(altered), Halt);
  altered = seal;
  altered["signature"] = middle.seal({{"revision", 7}})["signature"];
  EXPECT_THROW(open_seal(altered), Halt);
  altered["signature"] = "";
  EXPECT_THROW(open_seal(altered), Halt);
}

}  // namespace
}  // namespace mirror
