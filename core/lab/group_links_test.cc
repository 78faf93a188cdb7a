#include "core/group/group_links.h"

#include "core/group/protocol.h"
#include "core/lab/world/network_test_world.h"
#include "core/net/limits.h"

namespace aspen::lab::network_test {
namespace {

using node::GroupLinks;

TEST(GroupLinks, BulkLeavesRoomForHeartbeats) {
  World world(Transport::simulated);
  auto a = world.machine(1), b = world.machine(2);
  b->node.options.subprotocols.push_back(
      {.id = node::kRaft, .on_stream = [](net::Stream& stream) { stream.pause(); }});
  a->node.options.subprotocols.push_back({.id = node::kRaft});
  world.open(*a, 1);
  world.open(*b, 2);
  a->host.deliver([&] { a->node.connect(b->node); });
  ASSERT_TRUE(world.until([&] { return a->node.sees(b->node); }));
  a->host.deliver([&] {
    rt::Region region(a->host.executor());
    GroupLinks links(region);
    links.attach(a->node.endpoint.get());
    auto send = [&](size_t size, GroupLinks::Kind kind) {
      return links.send(b->node.id(), b->node.address, Bytes(size, 'x'), kind);
    };
    size_t taken = 0;
    while (taken < 64 && send(1 << 20, GroupLinks::Kind::bulk)) ++taken;
    EXPECT_EQ(taken, limits::kStreamSendBufferBytesMax / 2 >> 20);
    for (int i = 0; i < 1000; ++i) ASSERT_TRUE(send(100, GroupLinks::Kind::word));
  });
}

}  // namespace
}  // namespace aspen::lab::network_test
