// Ranges that are too much for one command go in several, and nothing beside them does.
#include "core/kv_service/range_eraser.h"

#include "core/kv/limits.h"
#include "core/module/progress.h"
#include "core/node/test_cluster.h"

namespace aspen::node {
namespace {

class RangeEraserTest : public ClusterTest {
 protected:
  void fill(const std::string& prefix, size_t count, size_t value_bytes, size_t at_a_time) {
    kv::Command command;
    for (size_t i = 0; i < count; ++i) {
      command.transaction.then.push_back(
          {.key = fmt::format("{}{:06}", prefix, i), .value = Bytes(value_bytes, 'v')});
      if (command.transaction.then.size() < at_a_time && i + 1 < count) continue;
      auto written = node_.write(std::exchange(command, {}));
      ASSERT_TRUE(written) << written.error().to_string();
    }
  }
  Result<RangeErased> erase(kv::KeyRange range) {
    return wait_for<RangeErased>([&](auto done) {
      node_.node->erase_range(std::move(range), module::kWhileProgressing, std::move(done));
    });
  }
  size_t count() {
    auto all = node_.range({.limit = 10'000, .keys_only = true});
    EXPECT_TRUE(all);
    return all ? all->entries.size() : 0;
  }

  TestNode node_ = open(options(Mode::embedded, "one"));
};

TEST_F(RangeEraserTest, MoreKeysThanACommandMayErase) {
  fill("a/", limits::kRevisionKeysMax + 1000, 1, 4000);
  fill("b/", 3, 1, 3);
  auto erased = erase({"a/", "a0"});
  ASSERT_TRUE(erased) << erased.error().to_string();
  EXPECT_EQ(erased->keys, limits::kRevisionKeysMax + 1000);
  EXPECT_EQ(count(), 3u);
  EXPECT_EQ(erase({"a/", "a0"})->keys, 0u);
  EXPECT_EQ(erase({"b/000001", ""})->keys, 2u);
  EXPECT_EQ(count(), 1u);
}

TEST_F(RangeEraserTest, WhatFitsACommandGoesInOneRevision) {
  fill("a/", limits::kRevisionKeysMax, 1, 4000);
  const uint64_t revision = erase({"a/", "a0"})->revision;
  EXPECT_EQ(count(), 0u);
  EXPECT_EQ(node_.range({.limit = 1, .revision = revision - 1})->entries.at(0).key, "a/000000");
}

TEST_F(RangeEraserTest, OnlyTheDefaultTimeoutAppliesToEachStep) {
  const auto time_for_a_step = [&](DurationNs timeout) {
    const auto begin = [](module::ModuleSet&) -> module::Ordered<DurationNs> {
      return [](rt::Cx& cx) -> rt::Task<Result<DurationNs>> {
        ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
        co_return co_await module::run_step(cx,
                                            [began = cx.now()](rt::Cx& step) -> rt::Task<Result<DurationNs>> {
                                              co_return step.deadline() - began;
                                            });
      };
    };
    return wait_for<DurationNs>([&](auto done) {
             node_.node->call<DurationNs>("test", timeout, false, begin, std::move(done));
           })
        .value();
  };
  EXPECT_EQ(time_for_a_step(module::kWhileProgressing), module::kStepTimeout);
  EXPECT_LT(time_for_a_step(module::kStepTimeout), module::kStepTimeout);
  EXPECT_GT(time_for_a_step(10 * module::kStepTimeout), module::kStepTimeout);
}

TEST_F(RangeEraserTest, LargerValuesThanACommandMayErase) {
  fill("a/", 40, 1u << 20, 4);
  auto erased = erase({"", ""});
  ASSERT_TRUE(erased) << erased.error().to_string();
  EXPECT_EQ(erased->keys, 40u);
  EXPECT_EQ(count(), 0u);
}

}  // namespace
}  // namespace aspen::node
