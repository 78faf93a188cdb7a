// Quotas that cover all kinds of data, in the state machine.
#include <gtest/gtest.h>

#include "core/modules/collections/protocol.h"
#include "core/modules/coord/lock_rules.h"
#include "core/node/test_machine.h"

namespace aspen::coord {
namespace {

class QuotaOfAll : public testing::Test, public TestMachine {
 protected:
  static Step map_put(std::string name, size_t size) {
    const collections::Write change{.keys = {"k"}, .values = {Bytes(size, 'v')}};
    return {Kind::map, std::move(name), codec::encode(change)};
  }
  void set(uint64_t bytes_max, uint64_t rows_max = 0, bool covers_all = true) {
    apply({.kind = kv::Command::Kind::quota_set,
           .prefix = "a/",
           .bytes_max = bytes_max,
           .rows_max = rows_max,
           .covers_all = covers_all});
  }
  kv::Quota quota() const { return machine->quotas().at(0); }
  Code code(std::vector<kv::Op> ops) {
    const Result<kv::WriteReply> reply = write(std::move(ops), kv::Keyspace::user);
    return reply ? Code::OK : reply.error().code;
  }
};

TEST_F(QuotaOfAll, CountingInStepsAmidWritesGivesWhatCountingAtOnceGives) {
  for (const char* name : {"a/1", "a/2", "a/3", "a/4", "b/1"}) ASSERT_TRUE(run(map_put(name, 100)));
  ASSERT_EQ(code({{.key = "a/k"}, {.key = "a/l"}}), Code::OK);
  set(1, 1);
  for (size_t size = 200; quota().counting(); size += 100) {
    for (const char* name : {"a/1", "a/4"}) ASSERT_TRUE(run(map_put(name, size)));
    apply({.kind = kv::Command::Kind::quota_step, .rows_max = 1});
  }
  const kv::Quota stepwise = quota();
  EXPECT_EQ(stepwise.other->kinds[std::to_underlying(kv::UseKind::collections)].objects, 4U);
  set(0);
  set(1);
  EXPECT_EQ(quota(), stepwise);
  set(1, 0, false);
  EXPECT_EQ(quota().total_bytes(), 6U);
}

TEST_F(QuotaOfAll, KeysAndStepsOfOneTransactionAreRefusedTogether) {
  set(2000);
  const kv::Op key{.key = "a/k", .value = Bytes(1000, 'v')};
  EXPECT_EQ(code({key, to_op(map_put("a/m", 1000))}), Code::QUOTA_EXCEEDED);
  EXPECT_EQ(quota().total_bytes(), 0U);
  EXPECT_TRUE(rows().empty());
  EXPECT_EQ(code({to_op(map_put("a/m", 1000)), to_op(map_put("b/m", 9000))}), Code::OK);
  EXPECT_EQ(code({key}), Code::QUOTA_EXCEEDED);
  EXPECT_EQ(code({key, to_op(map_put("a/m", 0))}), Code::OK);
}

TEST_F(QuotaOfAll, LocksUseAReserveThatHasAnEnd) {
  ASSERT_TRUE(run(map_put("a/m", 1000)));
  set(100);
  const kv::LeaseId lease = grant();
  const auto lock = [&](uint64_t number) {
    const LockRequest request{.value = Bytes(4000, 'v')};
    return run({Kind::lock, fmt::format("a/{}", number), codec::encode(request), {lease, number}});
  };
  uint64_t held = 0;
  while (held < 2000 && lock(held + 1)) ++held;
  EXPECT_GT(held, 100U);
  EXPECT_LT(held, 2000U);
  expire(lease);
  advance();
  EXPECT_EQ(quota().other->kinds[std::to_underlying(kv::UseKind::coordination)], kv::Use());
}

}  // namespace
}  // namespace aspen::coord
