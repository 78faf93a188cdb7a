#include "core/modules/rpc/validate.h"

#include <gmock/gmock.h>

namespace aspen::rpc {
namespace {

using testing::HasSubstr;

std::string json_verdict(BytesView text) {
  const Result<> valid = check_body("request", {text, Encoding::json});
  return valid ? "ok" : valid.error().to_string();
}

TEST(RpcValidate, InvalidJsonIsReportedWithItsPosition) {
  EXPECT_EQ(json_verdict(R"( {"a": [1.5e3, null, "\ud83d\ude00"]} )"), "ok");
  EXPECT_THAT(json_verdict("[1,]"), HasSubstr("at byte 3 (\"]\")"));
  EXPECT_THAT(json_verdict("[1"), HasSubstr("at byte 2 (it ends too early)"));
  EXPECT_THAT(json_verdict(""), HasSubstr("at byte 0"));
  EXPECT_THAT(json_verdict("\xef\xbb\xbf{}"), HasSubstr("at byte 0"));
  EXPECT_THAT(json_verdict(BytesView("{}\0x", 4)), HasSubstr("at byte 2"));
  for (const char* text : {"NaN", "1e999", "\"\xff\"", R"("\ud800")", "1 2", "01"}) {
    EXPECT_THAT(json_verdict(text), HasSubstr("INVALID_ARGUMENT")) << text;
  }
}

TEST(RpcValidate, BodiesHaveLimits) {
  const std::string deepest = std::string(kJsonDepthMax, '[') + std::string(kJsonDepthMax, ']');
  EXPECT_EQ(json_verdict(deepest), "ok");
  EXPECT_THAT(json_verdict("[" + deepest + "]"), HasSubstr("at most 256 levels"));
  EXPECT_THAT(json_verdict(std::string(kBodyBytesMax, '[')), HasSubstr("at most 256 levels"));
  EXPECT_THAT(json_verdict(std::string(kBodyBytesMax + 1, ' ')), HasSubstr("4194305 bytes; at most 4194304"));
}

TEST(RpcValidate, MethodListsHaveLimits) {
  std::vector<std::string> methods(kMethodsMax + 1);
  for (size_t i = 0; i < methods.size(); ++i) methods[i] = std::to_string(i);
  EXPECT_EQ(make_offer("s", methods).error().code, Code::LIMIT_EXCEEDED);
  methods.pop_back();
  EXPECT_TRUE(make_offer("s", methods));
  for (std::string& method : methods) method.append(100, 'x');
  EXPECT_EQ(make_offer("s", methods).error().code, Code::LIMIT_EXCEEDED);
}

}  // namespace
}  // namespace aspen::rpc
