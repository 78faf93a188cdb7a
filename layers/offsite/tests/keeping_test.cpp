// Histories, retention and the period of cron, on repositories that would take months to make.
#include <gtest/gtest.h>

#include "layers/offsite/cadence.hpp"
#include "layers/offsite/histories.hpp"
#include "layers/offsite/retention.hpp"

namespace offsite {
namespace {

using aspen::Strings;

// Their ids are "a", "b" and so on.
Lineages in_order(const std::vector<Lineage>& backups) {
  Lineages named;
  for (const Lineage& backup : backups) named[string(1, static_cast<char>('a' + named.size()))] = backup;
  return named;
}

TEST(Histories, AnUpgradedClusterAdoptsItsOldBackupsAndAReplacementDoesNot) {
  using Groups = std::map<string, Strings>;
  EXPECT_EQ(group_by_history(in_order({{"net", 50}, {"net", 90}, {"net", 120, "up", "", 100}})),
            (Groups{{"up", {"a", "b", "c"}}}));
  EXPECT_EQ(group_by_history(in_order({{"net", 2}, {"net", 90}, {"net", 120, "empty", "", 3}})),
            (Groups{{"net", {"a", "b"}}, {"empty", {"c"}}}));
  EXPECT_EQ(group_by_history(in_order({{"net", 90}, {"net", 2}, {"net", 120, "empty", "", 3}})),
            (Groups{{"net", {"a"}}, {"empty", {"b", "c"}}}));
  EXPECT_EQ(group_by_history(in_order({{"other", 50}, {"net", 120, "up", "", 100}})),
            (Groups{{"other", {"a"}}, {"up", {"b"}}}));
}

TEST(Histories, OnlyAnUnbrokenLineOfRestoresLeavesNoDoubt) {
  const Lineage old{"net", 5}, first{"net", 9, "1", "", 7}, second{"net", 9, "2", "1"};
  const Lineage third{"net", 9, "3", "2"}, sibling{"net", 9, "4", "1"}, empty{"net", 9, "5", "", 3};
  const Lineage from_old{"new", 9, "6"};
  EXPECT_TRUE(newest_succeeds_all(in_order({old, first, second, second, third})));
  EXPECT_TRUE(newest_succeeds_all(in_order({old, from_old})));
  EXPECT_FALSE(newest_succeeds_all(in_order({first, empty})));
  EXPECT_FALSE(newest_succeeds_all(in_order({old, empty})));
  EXPECT_FALSE(newest_succeeds_all(in_order({first, second, sibling})));
  EXPECT_FALSE(newest_succeeds_all(in_order({first, second, first})));
  EXPECT_FALSE(newest_succeeds_all(in_order({first, second, first, second})));
}

TEST(Recipes, OneOfTheLastReleaseOpensAndALineageNeedsOnlyTheFirstLine) {
  std::optional<Recipe> recipe =
      Recipe::decode(R"({"confirmed":true,"consistent":true,"files":[],"finished_ms":1,"network_id":"net",)"
                     R"("omitted_count":0,"outside_blobs":0,"packs":[],"period_ns":0,"revision":7})");
  ASSERT_TRUE(recipe);
  EXPECT_EQ(recipe->revision, 7U);
  EXPECT_FALSE(recipe->stores);
  recipe->history = "1";
  const string bytes = recipe->encode();
  EXPECT_EQ(Recipe::decode(bytes).value().history, "1");
  EXPECT_EQ(Lineage::decode(bytes.substr(0, bytes.size() - 10)).value().history, "1");
}

// The times of those that are kept, from times such as 20260131T23.
Strings kept_times(const Strings& times, const Policy& policy) {
  std::vector<Candidate> backups;
  for (const string& time : times) backups.push_back({"00000001-" + time + "0000Z-00000000", true});
  Strings kept;
  for (const string& id : choose_kept(backups, policy)) kept.push_back(id.substr(9, 11));
  return kept;
}

TEST(Retention, EachRuleKeepsTheLastBackupOfPeriodsThatHaveOne) {
  const Strings times{"20260930T10", "20261130T23", "20261227T23", "20261228T00",
                      "20261231T12", "20270103T01", "20270103T02", "20270104T00"};
  EXPECT_EQ(kept_times(times, {}), times);
  EXPECT_EQ(kept_times(times, {.daily = 3}), (Strings{"20261231T12", "20270103T02", "20270104T00"}));
  EXPECT_EQ(kept_times(times, {.weekly = 3}), (Strings{"20261227T23", "20270103T02", "20270104T00"}));
  EXPECT_EQ(
      kept_times(times, {.last = 3, .monthly = 4}),
      (Strings{"20260930T10", "20261130T23", "20261231T12", "20270103T01", "20270103T02", "20270104T00"}));
}

TEST(Retention, TheLastCopyOfEachObjectIsSpared) {
  const Gap shop{"store", "shop"}, audit{"log", "audit@store=shop"}, a{"log", "a"}, b{"log", "b"};
  const auto kept = [](const std::vector<Candidate>& backups, uint64_t last) {
    string ids;
    for (const string& id : choose_kept(backups, {last})) ids += id;
    return ids;
  };
  EXPECT_EQ(kept({{"1", true}, {"2", true}, {"3", false}, {"4", true, {shop}}, {"5", true, {shop}}}, 1),
            "25");
  EXPECT_EQ(kept({{"1", true}, {"2", true, {a}}, {"3", true, {b}}, {"4", true, {a, b}}}, 1), "234");
  // The store was deleted or made again after the second backup.
  EXPECT_EQ(kept({{"1", true}, {"2", true, {shop}}, {"3", true}}, 2), "123");
  EXPECT_EQ(kept({{"1", true}, {"2", true, {shop}}, {"3", true}}, 1), "3");
  // No backup has ever had it.
  EXPECT_EQ(kept({{"1", true, {}, Strings()}, {"2", true, {shop, audit}}}, 1), "2");
  EXPECT_EQ(kept({{"1", true}, {"2", true, gaps_in({{"consistent", false}})}}, 1), "12");
  EXPECT_EQ(kept({{"1", true}, {"2", true, gaps_in({{"omitted_count", 1}})}, {"3", true, {a}}}, 1), "13");
}

TEST(Cadence, IsTheLongestIntervalThatRecurs) {
  const auto usual_s = [](const std::vector<int64_t>& intervals_s) {
    std::vector<int64_t> starts_ms{0};
    for (const int64_t interval : intervals_s) starts_ms.push_back(starts_ms.back() + interval * 1000);
    return usual_interval(starts_ms) / std::chrono::seconds(1);
  };
  EXPECT_EQ(usual_s({}), 0);
  EXPECT_EQ(usual_s({3600}), 0);
  EXPECT_EQ(usual_s({3610, 3590}), 3610);
  EXPECT_EQ(usual_s({3600, 3600, 1000, 2600, 90'000, 3600}), 3600);  // one by hand, and an outage
  EXPECT_EQ(usual_s({3600, 3600, 54'000, 3600, 3600, 54'000}), 54'000);
  EXPECT_EQ(usual_s({2, 2, 2, 2}), 0);
  EXPECT_EQ(usual_s({100, 700, 104, 5000, 90'000}), 0);
}

}  // namespace
}  // namespace offsite
