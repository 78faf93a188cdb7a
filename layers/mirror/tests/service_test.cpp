// A service of one cluster, called in another.
#include <gtest/gtest.h>

#include <filesystem>

#include "layers/mirror/common.hpp"

namespace mirror {
namespace {

struct Site {
  explicit Site(const string& dir)
      : node(aspen::open_node({.mode = aspen::Mode::kFound, .dir = dir, .listen = "127.0.0.1:0"}).get()),
        runner(node.plugin_call_stream("mirror.run", "{}", true, {.load = true}).get()) {
    runner.read();
  }

  Json call(const string& method, const Json& request) const {
    return Json::parse(
        node.plugin_call("mirror." + method, request.dump(), true, {.timeout = 2min}).get().data);
  }
  // Returns the mirror's report.
  Json import(const Site& source) const {
    Json request{{"name", "shop"}, {"kind", "service"}, {"source", "shop"}};
    request.update(source.call("ticket", {{"exports", Json::array({request})}}));
    call("add", request);
    return call("wait", request);
  }

  aspen::Node node;
  aspen::PluginStream runner;
};

class MirroredService : public testing::Test {
 protected:
  void TearDown() override { std::filesystem::remove_all(folder_); }

  const string folder_ = testing::TempDir() + "aspen-mirror-test-" + std::to_string(getpid());
};

TEST_F(MirroredService, PassesCallsStreamsAndErrorsButNotInALoop) {
  std::filesystem::create_directories(folder_);
  const Site a(folder_ + "/a"), b(folder_ + "/b");
  const aspen::Server shop =
      a.node.serve("shop", {{"greet", [](aspen::Call& call) { return call.headers.at("word") + call.data; }},
                            {"refuse", [](const string&) { throw aspen::StatusError(402, "pay first"); }},
                            {"double", [](aspen::Call& call, aspen::Parts& parts) {
                               for (const aspen::RpcBody& part : parts) call.send(part.data + part.data);
                             }}});
  b.import(a);
  const aspen::Server admin = a.node.serve("shop-admin", {{"echo", [](const string& data) { return data; }}});
  const aspen::Node holder =
      aspen::connect(b.node.kv_get("mirror/secret/mirrors/shop/ticket").get().value().value).get();
  EXPECT_EQ(holder.rpc_call("shop-admin.echo", "").result().error().code, Code::kPermissionDenied);
  EXPECT_EQ(
      b.node.rpc_call("shop.greet", "Ada", {}, {.timeout = 1min, .headers = {{"word", "hi "}}}).get().data,
      "hi Ada");
  EXPECT_EQ(b.node.rpc_call("shop.refuse", "").result().error().status, 402U);

  aspen::RpcStream duplex = b.node.rpc_open("shop.double", true).get();
  for (const string part : {"a", "b"}) {
    duplex.send(part).get();
    EXPECT_EQ(duplex.read().value().data, part + part);
  }
  duplex.finish().get();
  EXPECT_FALSE(duplex.read());
  aspen::RpcStream stream = b.node.rpc_call_stream("shop.double", "c").get();
  EXPECT_EQ(stream.read().value().data, "cc");
  EXPECT_FALSE(stream.read());

  const aspen::Headers came_from_a{{"aspen-mirror-via", text(a.call("id", Json::object()), "id")},
                                   {"word", ""}};
  const auto looped = b.node.rpc_call("shop.greet", "", {}, {.headers = came_from_a}).result();
  ASSERT_FALSE(looped);
  EXPECT_NE(string(looped.error().what()).find("loop"), string::npos);
  EXPECT_NE(text(a.import(b), "cause").find("loop"), string::npos);
}

}  // namespace
}  // namespace mirror
