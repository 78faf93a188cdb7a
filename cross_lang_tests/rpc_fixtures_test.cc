#include "core/modules/rpc/validate.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::rpc {

TEST(RpcFixture, Messages) {
  check_message_fixture<Frame>("rpc", "frame");
  check_message_fixture<MethodList>("rpc", "methods");
}

TEST(RpcFixture, NamesAndBodies) {
  const Json& all = fixture("rpc");
  auto error_of = [](const auto& result) { return result ? Json() : Json(result.error().name()); };
  for (const Json& row : all.at("services")) {
    EXPECT_EQ(error_of(make_offer(str(row["name"]), row["methods"])), row["error"]) << row;
  }
  for (const Json& row : all.at("json")) {
    EXPECT_EQ(error_of(check_body("body", {str(row["text"]), Encoding::json})), row["error"]) << row;
  }
  for (const Json& row : all.at("traceparents")) {
    module::Headers headers{{"traceparent", str(row["text"])}, {"tracestate", "a=1"}, {"tenant", "acme"}};
    drop_malformed_trace(headers);
    EXPECT_EQ(headers.size(), row["kept"] ? 3u : 1u) << row;
  }
  for (const Json& row : all.at("targets")) {
    const std::string text = str(row["target"]);
    const Result<Target> target = parse_target(text);
    ASSERT_EQ(error_of(target), row["error"]) << row;
    if (!target) continue;
    EXPECT_EQ(target->service, str(row["service"]));
    EXPECT_EQ(target->method, str(row["method"]));
  }
}

}  // namespace aspen::rpc
