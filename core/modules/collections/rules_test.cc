// Steps that the client library never sends. The bindings' tests compare the collections with models.
#include <gtest/gtest.h>

#include "core/modules/collections/endpoint.h"
#include "core/modules/collections/protocol.h"
#include "core/node/test_machine.h"

namespace aspen::collections {
namespace {

TEST(CollectionRules, AnyWriteIsRefusedOrKeepsTheSizeExact) {
  for (const Kind kind : {Kind::map, Kind::set, Kind::list, Kind::cell, Kind::once, Kind::priority_queue}) {
    coord::TestMachine machine;
    const auto run = [&](const Write& write) {
      return machine.run({object_kind(kind), "c", codec::encode(write)});
    };
    const std::vector<Bytes> lists[] = {{}, {"a"}, {"b", "b"}};
    const uint64_t numbers[] = {0, 1, UINT64_MAX, kSignBit, kSignBit - 1};
    for (size_t i = 0; i < size_t{7} * 3 * 3 * 5; ++i) {
      const auto before = machine.rows();
      const auto reply =
          run({static_cast<Action>(i / 45), lists[i % 3], lists[i / 3 % 3], numbers[i / 9 % 5]});
      if (!reply) {
        ASSERT_TRUE(reply.error().code == Code::INVALID_ARGUMENT || reply.error().code == Code::NOT_FOUND);
        ASSERT_EQ(machine.rows(), before);
        continue;
      }
      uint64_t items = 0;
      for (const kv::KeyRecord& row : machine.rows())
        items += row.key.starts_with(Layout(kind, "c").item()) ? 1 : 0;
      ASSERT_EQ(codec::decode<Outcome>(reply->data, "reply").value().size, items);
    }
    EXPECT_TRUE(machine.rows().empty());  // the last action is clear
    EXPECT_FALSE(machine.run({object_kind(kind), "c", "junk"}));
  }
}

TEST(RegistryRules, TheNewestRegistrationOwnsAnAddress) {
  coord::TestMachine machine;
  const kv::LeaseId first = machine.grant();
  const kv::LeaseId second = machine.grant();
  const auto announce = [&](kv::LeaseId lease, uint64_t attempt, bool replace) {
    const Listing listing{{"db:1"}, lease, attempt, replace};
    const auto reply = machine.run({coord::Kind::registry, "db", codec::encode(listing), {lease, attempt}});
    return reply ? Code::OK : reply.error().code;
  };
  EXPECT_EQ(announce(first, 2, true), Code::OK);
  EXPECT_EQ(announce(first, 2, true), Code::INVALID_ARGUMENT);
  EXPECT_EQ(announce(first, 1, true), Code::ALREADY_EXISTS);
  EXPECT_EQ(announce(first, 3, false), Code::OK);
  EXPECT_EQ(announce(second, 1, true), Code::OK);
  EXPECT_EQ(announce(first, 4, false), Code::ALREADY_EXISTS);

  machine.expire(first);
  machine.advance();
  EXPECT_EQ(announce(first, 5, true), code::FENCED);
  EXPECT_EQ(std::ranges::count(machine.rows(), endpoint_key("db", "db:1"), &kv::KeyRecord::key), 1);
  machine.expire(second);
  machine.advance();
  EXPECT_TRUE(machine.rows().empty());
}

}  // namespace
}  // namespace aspen::collections
