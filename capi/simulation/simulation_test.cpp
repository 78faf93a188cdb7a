// The simulation library from C++, whose handlers run on threads of their own.
#include <gtest/gtest.h>

#include <aspen.hpp>
#include <aspen/simulation.hpp>
#include <filesystem>
#include <set>

namespace {

using namespace std::chrono_literals;

std::string report_of(const std::function<void(aspen::Simulation&)>& test, const std::string& seeds) {
  try {
    aspen::simulate(test, {.seeds = seeds, .timelines = "simulation_hpp_test.timelines"});
  } catch (const aspen::SimulationFailed& failure) {
    return failure.what();
  }
  return "";
}

TEST(Simulation, AServiceRunsAgainAfterACrashAndTakesNoVirtualTime) {
  const auto test = [](aspen::Simulation& simulation) {
    const auto starts = std::make_shared<std::atomic<int>>(0);
    const aspen::Host host = simulation.start("server", [starts, &simulation](const aspen::Node& node) {
      const auto slow = [&simulation, start = ++*starts](const std::string&) {
        const aspen::Duration before = simulation.now();
        std::this_thread::sleep_for(5ms);
        return std::to_string(start) + (simulation.now() == before ? "" : " late");
      };
      node.serve("starts", {{"count", slow}}).wait();
    });
    const aspen::Node client = simulation.connect();
    EXPECT_EQ(client.rpc_call("starts.count", "").get().data, "1");
    simulation.crash(host);
    simulation.sleep(60s);
    EXPECT_EQ(client.rpc_call("starts.count", "").get().data, "2");
  };
  EXPECT_EQ(report_of(test, "1..2"), "");
}

TEST(Simulation, AWorkflowSleepsForAMonth) {
  const auto test = [](aspen::Simulation& simulation) {
    simulation.start("worker", [](const aspen::Node& node) {
      node.workflow("month", [](aspen::Workflow& flow) { flow.sleep(720h); }).wait();
    });
    const aspen::Node client = simulation.connect();
    (void)client.jobs_result(client.jobs_submit("month", {""}).get()[0].id).get();
    EXPECT_GE(simulation.now(), 720h);
    EXPECT_LT(simulation.now(), 720h + 5s);
  };
  EXPECT_EQ(report_of(test, "1"), "");
}

TEST(Simulation, AWorkflowsBranchesRace) {
  const auto test = [](aspen::Simulation& simulation) {
    simulation.start("worker", [](const aspen::Node& node) {
      const auto race = [](aspen::Workflow& flow) {
        const auto after = [&flow](aspen::Duration delay) {
          return flow.spawn([delay](aspen::Workflow& branch) {
            branch.sleep(delay);
            branch.step_of("book", [] {}).result();
          });
        };
        const auto slow = after(48h);
        const auto fast = after(24h);
        return flow.select({{"slow", slow}, {"fast", fast}}).name;
      };
      node.workflow("race", race, {.strict = true}).wait();
    });
    const aspen::Node client = simulation.connect();
    EXPECT_EQ(client.jobs_result(client.jobs_submit("race", {""}).get()[0].id).get().data, "fast");
    EXPECT_LT(simulation.now(), 24h + 5s);
  };
  EXPECT_EQ(report_of(test, "1..2"), "");
}

TEST(Simulation, AFailureIsShrunkToOneFaultAndReplays) {
  const auto test = [](aspen::Simulation& simulation) {
    const auto starts = std::make_shared<std::atomic<int>>(0);
    simulation.start("fragile", [starts](const aspen::Node&) { ++*starts; });
    simulation.faults("all");
    simulation.sleep(5s);
    simulation.faults("none");
    simulation.sleep(1s);
    if (*starts > 1) throw std::runtime_error("it was restarted");
  };
  const std::string report = report_of(test, "1..50");
  ASSERT_NE(report.find("random faults to 1\n"), std::string::npos) << report;
  EXPECT_NE(report.find("fragile: crash"), std::string::npos) << report;
  const auto word_after = [&](const std::string& label) {
    const size_t start = report.find(label) + label.size();
    return report.substr(start, report.find(' ', start) - start);
  };
  EXPECT_TRUE(std::filesystem::exists(word_after("timeline: "))) << report;
  const std::string again = report_of(test, word_after("ASPEN_SIM_SEEDS="));
  EXPECT_EQ(again.substr(again.find("\n  ")), report.substr(report.find("\n  ")));
}

TEST(Simulation, TheExhaustiveSearchTriesEveryOrder) {
  std::set<std::string> last_values;
  const auto test = [&](aspen::Simulation& simulation) {
    const aspen::Node client = simulation.connect();
    auto first = client.kv_put("k", "a");
    auto second = client.kv_put("k", "b");
    (void)first.get();
    (void)second.get();
    last_values.insert(client.kv_get("k").get()->value);
  };
  EXPECT_EQ(aspen::simulate(test, {.members = 1, .seeds = "exhaustive"}),
            "2 distinct schedules in 2 runs; the search finished");
  EXPECT_EQ(last_values, (std::set<std::string>{"a", "b"}));
}

TEST(Simulation, ATestThatWaitsForEverIsStuck) {
  const auto test = [](aspen::Simulation& simulation) {
    (void)simulation.connect().queue_take("empty").get();
  };
  const std::string report = report_of(test, "1:none");
  EXPECT_NE(report.find("stuck"), std::string::npos) << report;
  EXPECT_NE(report.find("test waits in queue_take"), std::string::npos) << report;
}

TEST(Simulation, ASleepInRealTimeIsReported) {
  const auto test = [](aspen::Simulation& simulation) {
    simulation.start("sleeper", [sim = simulation.handle()](const aspen::Node&) {
      while (aspen_sim_host_state(sim, 0) != 0) std::this_thread::sleep_for(50ms);
    });
  };
  EXPECT_NE(report_of(test, "1:none").find("sleeps in real time"), std::string::npos);
}

TEST(Simulation, ShortSleepsBetweenCallsAreReported) {
  const auto test = [](aspen::Simulation& simulation) {
    simulation.start("poller", [sim = simulation.handle()](const aspen::Node&) {
      while (aspen_sim_sleep(sim, 1'000'000) == ASPEN_OK) std::this_thread::sleep_for(50ms);
    });
    simulation.sleep(60s);
  };
  EXPECT_NE(report_of(test, "1:none").find("sleeps in real time"), std::string::npos);
}

}  // namespace
