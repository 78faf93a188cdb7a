// The rare paths of ASPEN_BUGGIFY and lab_limit(): that there are many, and that whole runs take them.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <regex>
#include <set>

#include "core/lab/runner.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab {
namespace {

constexpr size_t kEngineSitesMin = 86;

std::string read(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

// Of the engine: the lab has some of its own.
std::set<std::string> sites_in_source(const std::string& folder = "core") {
  static const std::regex site("(?:ASPEN_BUGGIFY|lab_limit(?:<\\w+>)?)\\(\\s*\"([a-z0-9-]+)\"");
  std::set<std::string> sites;
  for (const auto& item : std::filesystem::recursive_directory_iterator(ASPEN_SOURCE_DIR "/" + folder)) {
    std::string path = item.path().string();
    bool code = path.ends_with(".cc") || path.ends_with(".h");
    bool skipped = path.ends_with("_test.cc") || path.ends_with("core/base/buggify.h");
    if (!code || skipped || path.contains("/core/lab/")) continue;
    std::string text = read(item.path());
    if (!text.contains("ASPEN_BUGGIFY") && !text.contains("lab_limit")) continue;  // the regex is slow
    for (std::sregex_iterator it(text.begin(), text.end(), site), end; it != end; ++it) {
      sites.insert((*it)[1]);
    }
  }
  return sites;
}

std::set<std::string> sites_of_modules() {
  std::set<std::string> sites = sites_in_source("core/modules");
  sites.merge(sites_in_source("core/replicas"));
  return sites;
}

TEST(RarePaths, AreMany) {
  EXPECT_GE(sites_in_source().size(), kEngineSitesMin);
}

// The seed says which three sites in ten a run has: over these most fire, and nothing else goes wrong.
TEST(RarePaths, AreTakenByRunsThatPass) {
  constexpr const char* kScenarios[] = {
      "kv-mixed", "snapshot-catchup", "membership", "transport-loss", "watch", "index", "quotas", "backup"};
  constexpr uint64_t kSeeds = 64;
  // For the sites that no scenario of the store reaches.
  constexpr const char* kOfModules[] = {"channel", "daemon-migration", "eventlog"};
  constexpr uint64_t kModuleSeeds = 36;
  FaultSet faults;
  faults.add(Fault::buggify);
  std::set<std::string> fired;
  uint64_t seed = 0;
  Result<> all = run_all(
      2,
      [&]() -> std::optional<RunOptions> {
        if (++seed > kSeeds + kModuleSeeds) return std::nullopt;
        return RunOptions{.scenario = seed > kSeeds ? kOfModules[seed % std::size(kOfModules)]
                                                    : kScenarios[seed % std::size(kScenarios)],
                          .seed = seed,
                          .duration = 4 * kSecond,
                          .faults = faults};
      },
      [&](const RunReport& report) {
        EXPECT_TRUE(report.ok) << report.oracle << ": " << report.detail << "\n" << report.replay;
        for (const auto& [site, hits] : report.buggified) {
          if (hits > 0) fired.insert(site);
        }
      });
  EXPECT_TRUE(all);
  std::vector<std::string> never;
  std::set<std::string> sites = sites_in_source();
  // These few runs reach only a sample of the modules' sites.
  const std::set<std::string> of_modules = sites_of_modules();
  const auto is_of_module = [&](const std::string& site) { return of_modules.contains(site); };
  EXPECT_GE(std::ranges::count_if(fired, is_of_module), std::ssize(of_modules) / 5);
  std::erase_if(sites, is_of_module);
  std::ranges::set_difference(sites, fired, std::back_inserter(never));
  EXPECT_LE(never.size(), sites.size() / 5) << testing::PrintToString(never);
}

TEST(RarePaths, LongRunTakesEverySiteOfTheModules) {
  constexpr uint64_t kSeedsPerScenarioMax = 100;
  std::vector<ScenarioInfo> all = scenarios();
  std::erase_if(all, [](const ScenarioInfo& one) { return !one.faults.has(Fault::buggify); });
  std::set<std::string> never = sites_of_modules();
  uint64_t seed = 0;
  const auto next = [&]() -> std::optional<RunOptions> {
    if (never.empty() || ++seed > kSeedsPerScenarioMax * all.size()) return std::nullopt;
    return RunOptions{.scenario = all[seed % all.size()].name, .seed = seed};
  };
  EXPECT_TRUE(run_all(2, next, [&](const RunReport& report) {
    EXPECT_TRUE(report.ok) << report.oracle << ": " << report.detail << "\n" << report.replay;
    for (const auto& [site, hits] : report.buggified) {
      if (hits > 0) never.erase(site);
    }
  }));
  EXPECT_TRUE(never.empty()) << testing::PrintToString(never);
}

TEST(RarePaths, ALimitIsSmallForTheWholeRunOfSomeSeeds) {
  int shrunk = 0;
  for (uint64_t seed = 1; seed <= 200; ++seed) {
    World world({.seed = seed});
    shrink_limits(world, FaultSet().add(Fault::buggify));
    world.disable_site("disabled");
    const int limit = lab_limit("limit", 100, 1);
    world.set_buggify(0, 0);
    EXPECT_EQ(lab_limit("limit", 100, 1), limit);
    EXPECT_EQ(lab_limit("disabled", 100, 1), 100);
    EXPECT_EQ(world.buggified().at("limit") > 0, limit == 1);
    shrunk += limit == 1 ? 1 : 0;
  }
  EXPECT_NEAR(shrunk, 60, 20);
}

TEST(RarePaths, NoLimitIsSmallWithoutTheFault) {
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    World world({.seed = seed});
    shrink_limits(world, FaultSet::all().remove(Fault::buggify));
    EXPECT_EQ(lab_limit("limit", 100, 1), 100);
  }
}

TEST(RarePaths, APanicThatNobodyJoinsFailsTheRun) {
  for (const bool asserts : {true, false}) {
    World world({});
    Cluster cluster(world, {});
    ASSERT_TRUE(cluster.form());
    const auto body = [asserts](rt::Cx&, Visit) -> rt::Task<Result<>> {
      ASPEN_TEST_ASSERT(!asserts);
      co_return std::vector<Result<>>().at(0);
    };
    lab::visit(world, cluster, cluster.member(0), Random(0), kNever, "broken", body);
    world.run_for(kSecond);
    ASSERT_TRUE(world.violation());
    EXPECT_EQ(world.violation()->oracle, "assertions hold");
  }
}

}  // namespace
}  // namespace aspen::lab
