// The search against plain enumeration, on a model of hosts that share keys and a lock.
#include "capi/simulation/explorer.h"

#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <random>

namespace aspen::simulation {
namespace {

enum class Verb : uint8_t { get, put, skip_if_set, scan, lock, unlock, cancel_next_host, await_set };
struct Instruction {
  Verb verb;
  uint32_t key = 0;
};
using Program = std::vector<std::deque<Instruction>>;  // by host

class Model {
 public:
  Model(Program program, Walk& walk) : program_(std::move(program)), walk_(walk), seen_(program_.size()) {}

  std::string run() {
    for (uint32_t host = 0; host < program_.size(); ++host) resume(host);
    while (!pending_.empty()) {
      std::vector<uint32_t> operations;
      for (const auto& [operation, host] : pending_) operations.push_back(operation);
      execute(pending_.extract(walk_.choose(operations).taken()).mapped());
    }
    return fmt::format("{} {}", values_, seen_);
  }

 private:
  void resume(uint32_t host) {
    walk_.touch({.hosts = {host}});
    if (!program_[host].empty()) pending_.emplace(++operations_, host);
  }

  void execute(uint32_t host) {
    std::deque<Instruction>& code = program_[host];
    const auto [verb, key] = code.front();
    if (verb != Verb::await_set || values_.at(key) != 0) code.pop_front();
    Footprint footprint{.hosts = {host}};
    if (verb == Verb::lock || verb == Verb::unlock) {
      walk_.touch({.hosts = {host}, .ranges = {{"locks", true}}});
      if (verb == Verb::lock) lockers_.push_back(host);
      if (verb == Verb::lock && lockers_.size() > 1) return;
      if (verb == Verb::unlock && std::erase(lockers_, host) > 0 && !lockers_.empty())
        resume(lockers_.front());
    } else if (verb == Verb::cancel_next_host) {
      footprint.hosts.insert(host + 1);
      footprint.everything =
          std::erase_if(pending_, [&](const auto& one) { return one.second == host + 1; }) > 0;
    } else if (verb == Verb::scan) {
      footprint.ranges.push_back({"keys", false, "0", "2"});
      seen_[host].push_back(values_[0] * 100 + values_[1]);
    } else {
      footprint.add_name("keys", verb == Verb::put, std::to_string(key));
      seen_[host].push_back(values_.at(key));
      if (verb == Verb::put) values_.at(key) = size_t{10} * host + seen_[host].size();
      if (verb == Verb::skip_if_set && values_.at(key) != 0 && !code.empty()) code.pop_front();
    }
    walk_.touch(footprint);
    resume(host);
  }

  Program program_;
  Walk& walk_;
  std::vector<std::vector<size_t>> seen_;
  std::array<size_t, 3> values_{};
  std::deque<uint32_t> lockers_;
  std::map<uint32_t, uint32_t> pending_;  // the host of each operation
  uint32_t operations_ = 0;
};

std::set<std::string> outcomes(const Program& program, Explorer& explorer) {
  std::set<std::string> found;
  for (std::optional<Plan> plan = Plan{}; plan; plan = explorer.next()) {
    Walk walk(*plan);
    found.insert(Model(program, walk).run());
    EXPECT_TRUE(explorer.record(walk.steps()));
  }
  return found;
}

std::string summary_of(const Program& program, Explorer explorer) {
  (void)outcomes(program, explorer);
  return explorer.summary();
}

void compare_with_enumeration(uint32_t programs, size_t instructions) {
  using enum Verb;
  constexpr std::array kVerbs = {
      get, get, put, put, put, skip_if_set, scan, lock, lock, unlock, cancel_next_host};
  size_t reduced_runs = 0;
  size_t plain_runs = 0;
  for (uint32_t seed = 1; seed <= programs; ++seed) {
    std::mt19937 random(seed);
    Program program(2 + random() % 3);
    for (size_t i = 0; i < instructions; ++i) {
      const Instruction instruction{kVerbs.at(random() % kVerbs.size()), static_cast<uint32_t>(random() % 3)};
      program[random() % program.size()].push_back(instruction);
    }
    Explorer reduced(true, 100'000);
    Explorer plain(false, 100'000);
    ASSERT_EQ(outcomes(program, reduced), outcomes(program, plain)) << "seed " << seed;
    ASSERT_LE(reduced.runs(), plain.runs()) << "seed " << seed;
    reduced_runs += reduced.runs();
    plain_runs += plain.runs();
  }
  fmt::print("{} runs in place of {}\n", reduced_runs, plain_runs);
  EXPECT_LT(3 * reduced_runs, plain_runs);
}

TEST(Explorer, FindsTheOutcomesOfEnumeration) {
  compare_with_enumeration(150, 6);
}

TEST(ExplorerLong, FindsTheOutcomesOfEnumeration) {
  compare_with_enumeration(3000, 8);
}

TEST(Explorer, CountsSchedules) {
  const Program increments(2, {{Verb::get}, {Verb::put}});
  EXPECT_EQ(summary_of(increments, {false, 6}), "6 distinct schedules in 6 runs; the search finished");
  EXPECT_EQ(summary_of(increments, {true, 6}), "4 distinct schedules in 4 runs; the search finished");
  EXPECT_EQ(summary_of({{{Verb::put, 0}}, {{Verb::put, 1}}}, {true, 1}),
            "1 distinct schedule in 1 run; the search finished");
}

TEST(Explorer, SaysWhyItDidNotFinish) {
  EXPECT_TRUE(summary_of(Program(3, {{Verb::put}}), {true, 5}).contains("NOT finish: it met its limit"));
  EXPECT_TRUE(summary_of({{{Verb::await_set}}, {{Verb::put}}}, {true, 1000}).contains("a loop that polls"));
}

TEST(Explorer, NoticesAProgramThatDoesNotReplay) {
  Explorer explorer(false, 10);
  ASSERT_TRUE(explorer.record({{.pending = {1, 2}, .signature = 1}}));
  ASSERT_TRUE(explorer.next());
  EXPECT_FALSE(explorer.record({{.pending = {1, 2}, .place = 1, .signature = 2}}));
}

}  // namespace
}  // namespace aspen::simulation
