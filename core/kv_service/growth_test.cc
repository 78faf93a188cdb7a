#include "core/kv_service/growth.h"

#include <gtest/gtest.h>

#include "core/module/system_store.h"
#include "core/modules/daemon/row_access.h"
#include "core/node/test_machine.h"

namespace aspen::node {
namespace {

using daemon::kSmallRowBytesMax;
using module::Area;

class Growth : public testing::Test, protected coord::TestMachine {
 protected:
  static kv::Op put(Area area, BytesView name, size_t bytes) {
    return {.key = module::system_key(area, name), .value = Bytes(bytes, 'v')};
  }
  bool manages(kv::Transaction transaction, kv::Keyspace keyspace = kv::Keyspace::system) {
    return only_manages(module::schema(), {.transaction = std::move(transaction), .keyspace = keyspace},
                        *machine);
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

TEST_F(Growth, ADaemonMayStoreTheSmallRowsThatItNeedsToClose) {
  const Bytes one = Bytes(7, '\0') + '\1';
  const std::vector<std::tuple<Area, Bytes, bool>> rows{
      {Area::daemon_record, Bytes(1, '\0'), true},
      {Area::daemon_checkpoint, '\0' + one + one + Bytes(8, '\0'), true},
      {Area::daemon_checkpoint, '\0' + one + one + one, false},
      {Area::daemon_quarantine, Bytes(17, '\0') + one, true},
      {Area::daemon_quarantine, '\0' + one + one, false}};
  for (const auto& [area, suffix, allowed] : rows) {
    EXPECT_EQ(manages({.then = {put(area, "a-long-name" + suffix, kSmallRowBytesMax)}}), allowed);
    EXPECT_FALSE(manages({.then = {put(area, "a-long-name" + suffix, kSmallRowBytesMax + 1)}}));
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
