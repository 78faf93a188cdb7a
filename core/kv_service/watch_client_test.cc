#include "core/kv_service/watch_client.h"

#include "core/modules/list.h"
#include "core/rt/test_world.h"
#include "core/rt/timeout.h"

namespace aspen::node {
namespace {

TEST(WatchClient, StopsLookingForAMemberOnceItsTicketHasExpired) {
  rt::TestWorld world;
  Router router(world.executor, NodeId(), module::schema());
  WatchClient client(router, NodeId(), kv::Keyspace::user,
                     []() -> Result<> { return fail(Code::GRANT_EXPIRED, "the ticket has expired"); });
  const auto open = [&](rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await client.open(cx, {.first_revision = 1}));
    co_return Result<>();
  };
  const Result<> opened =
      rt::run_task(world, [&](rt::Cx& cx) { return rt::timeout(cx, kSecond, open); }).result();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, Code::GRANT_EXPIRED);
}

}  // namespace
}  // namespace aspen::node
