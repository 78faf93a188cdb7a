#include "core/kv_service/growth.h"

#include <gtest/gtest.h>

#include "core/coord/test_machine.h"
#include "core/module/system_store.h"

namespace aspen::node {
namespace {

using module::Area;

class Growth : public testing::Test, protected coord::TestMachine {
 protected:
  static kv::Op put(Area area, BytesView name, size_t bytes) {
    return {.key = module::system_key(area, name), .value = Bytes(bytes, 'v')};
  }
  bool manages(kv::Transaction transaction, kv::Keyspace keyspace = kv::Keyspace::system) {
    return only_manages({.transaction = std::move(transaction), .keyspace = keyspace}, *machine);
  }
};

TEST_F(Growth, AnObjectsRowMayBeRewrittenButNotCreated) {
  for (const Area area : {Area::blob, Area::event_log, Area::daemon_record, Area::daemon_group}) {
    ASSERT_TRUE(write({put(area, "old", 100)}));
    EXPECT_TRUE(
        manages({.then = {put(area, "old", 100 + kRewriteGrowthBytesMax), put(Area::audit, "new", 50)}}));
    EXPECT_FALSE(manages({.then = {put(area, "old", 101 + kRewriteGrowthBytesMax)}}));
    EXPECT_FALSE(manages({.then = {put(area, "new", 1)}}));
  }
}

TEST_F(Growth, DataCountsWhereverItIs) {
  const kv::Op row = put(Area::blob, "old", 100), data = put(Area::daemon_input, "old", 100);
  ASSERT_TRUE(write({row, data}));
  EXPECT_FALSE(manages({.then = {row, data}}));
  EXPECT_FALSE(manages({.then = {row}, .otherwise = {data}}));
  EXPECT_FALSE(manages({.then = {{.kind = kv::Op::Kind::transaction, .nested = {{.then = {data}}}}}}));
  EXPECT_FALSE(manages({.then = {row}}, kv::Keyspace::user));
}

}  // namespace
}  // namespace aspen::node
