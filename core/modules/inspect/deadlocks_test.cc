#include "core/modules/inspect/deadlocks.h"

#include <gtest/gtest.h>

namespace aspen::inspect {
namespace {

Entry holds(const char* name, rt::Origin by, const char* kind = "lock", uint32_t permits = 1) {
  return {.kind = Kind::hold, .name = kind, .object = name, .age = 2, .origin = by, .capacity = permits};
}

Entry runs(const char* kind, const char* name, uint64_t handler, uint32_t slots = 1) {
  return {.kind = Kind::handler,
          .name = kind,
          .object = name,
          .age = 3,
          .origin = {handler},
          .caller = NodeId(),
          .capacity = slots};
}

Entry wants(const char* name, rt::Origin by, const char* operation = "lock_acquire", const char* store = "") {
  return {.kind = Kind::operation, .name = operation, .object = name, .store = store, .age = 1, .origin = by};
}

std::string verdict(std::vector<Entry> entries, const IdleJobs& jobs = {}) {
  std::string said;
  for (const auto& problem : find_deadlocks({{NodeId(), {.entries = std::move(entries)}}}, jobs))
    said += problem.failure ? "certain" : "possible";
  return said;
}

constexpr rt::Origin kOne{0, 1};
constexpr rt::Origin kTwo{0, 2};
constexpr rt::Origin kThree{0, 3};

TEST(FindDeadlocks, NeedsTheHolderItselfToWait) {
  EXPECT_EQ(
      verdict({holds("a", kOne), holds("b", kTwo), wants("b", kOne), wants("a", kTwo), wants("a", kThree)}),
      "certain");
  EXPECT_EQ(verdict({holds("a", kOne), holds("b", kTwo), wants("b", kOne), wants("a", kThree)}), "");
  EXPECT_EQ(verdict({holds("a", kOne), holds("b", kTwo), wants("b", kOne),
                     wants("a", kTwo, "lock_acquire", "other")}),
            "");
  EXPECT_EQ(verdict({holds("a", kOne), holds("b", {}), wants("b", kOne), wants("a", {})}), "possible");
  EXPECT_EQ(verdict({holds("a", kOne), wants("a", kOne)}), "possible");
  EXPECT_EQ(verdict({holds("a", {}), wants("a", {})}), "");
  EXPECT_EQ(verdict({holds("a", {7, 1}), wants("a", {8, 1})}), "");
  EXPECT_EQ(verdict({holds("a", kOne), wants("a b", kTwo), wants("b", kOne)}), "possible");
  EXPECT_EQ(verdict({holds("s", kOne, "semaphore"), wants("s", kOne, "semaphore_acquire")}), "");
}

TEST(FindDeadlocks, SeesNoneInAFanOutOrBesideATimer) {
  // One task works under the lock. Another has the permit and wants the lock, and a third wants the permit.
  EXPECT_EQ(verdict({runs("job", "k/1", 7), holds("a", {7, 1}), holds("s", {7, 2}, "semaphore"),
                     wants("a", {7, 2}), wants("s", {7, 3}, "semaphore_acquire")}),
            "");
  std::vector<Entry> cycle{runs("job", "k/1", 7), wants("cart/ada add", {7}, "actor_call"),
                           runs("actor", "cart/ada total", 8), wants("k/1", {8}, "jobs_result")};
  EXPECT_EQ(verdict(cycle), "certain");
  cycle.push_back(wants("", {7}, "workflow_wait"));
  EXPECT_EQ(verdict(cycle), "");
}

TEST(FindDeadlocks, FollowsHandlers) {
  for (const auto& [kind, operation] : {std::pair("job", "jobs_result"),
                                        {"actor", "actor_call"},
                                        {"daemon", "daemon_call"},
                                        {"call", "rpc_call"}}) {
    std::vector<Entry> cycle{runs(kind, "k/1", 7), holds("a", kOne), wants("k/1", kOne, operation),
                             wants("a", {7, 9})};
    EXPECT_EQ(verdict(cycle), "certain") << kind;
    cycle[0].abandoned = true;
    EXPECT_EQ(verdict(cycle), "") << kind;
  }
}

TEST(FindDeadlocks, NeedsAllSlotsAndAllWaitsOfAWorkflow) {
  const Resource awaited{"job", "k/2", ""};
  const Resource slots = workers_for(awaited);
  const Resource running{"job", "k/1", ""};
  const auto worker = [](uint32_t concurrency) {
    return std::vector{runs("job", "k/1", 7, concurrency), wants("k/2", {7}, "jobs_result")};
  };
  EXPECT_EQ(verdict(worker(1), {{{awaited, {slots}}}, {{slots, 1}}}), "certain");
  EXPECT_EQ(verdict(worker(2), {{{awaited, {slots}}}, {{slots, 1}}}), "");
  EXPECT_EQ(verdict(worker(1), {{{awaited, {slots}}}, {{slots, 2}}}), "");
  EXPECT_EQ(verdict(worker(2), {{{awaited, {running}}}, {}}), "certain");
  EXPECT_EQ(verdict(worker(2), {{{awaited, {running, {"sleep", "", ""}}}}, {}}), "");
}

}  // namespace
}  // namespace aspen::inspect
