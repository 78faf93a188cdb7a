#include "core/modules/admin/request.h"

#include <gmock/gmock.h>

namespace aspen::admin {
namespace {

TEST(OperatorTexts, AnyMistypedCharacterIsNoticed) {
  crypto::initialize();
  const NodeId key = crypto::KeyPair::from_seed({}).id();
  const std::string text = format_key(key);
  EXPECT_EQ(parse_key("\xef\xbb\xbf\"" + text.substr(0, 20) + "\r\n" + text.substr(20) + "\"\r\n").value(),
            key);
  for (size_t i = 0; i < text.size(); ++i) {
    std::string typo = text;
    typo[i] = typo[i] == 'a' ? 'b' : 'a';
    EXPECT_FALSE(parse_key(typo)) << i;
    EXPECT_FALSE(parse_key(text.substr(0, i))) << i;
  }
}

TEST(OperatorTexts, ASecretGivenByMistakeIsNamedButNotRepeated) {
  crypto::initialize();
  EXPECT_EQ(parse_key(format_secret(crypto::KeyPair::generate())).error().message,
            "expected a public key, but this is a secret key");
}

// Computed from docs/reference/wire.md by another implementation.
TEST(OperatorTexts, KeepTheirFormat) {
  crypto::initialize();
  const Request request =
      parse_request(
          "aspenrequest1anqqaaicamcakbqhbaequcymbuha6earcijrifiwc4mbsgq3dqor4hyaafsaco3ke66m5nvefvrkhkgqfjxq2"
          "43fgikxohpciotdvqciugfvtwrjaaaabaeaud3pjlg34anra3tonzxg43tonzxg43tonzxg43s2ntrme")
          .value();
  const crypto::KeyPair key =
      parse_secret("aspensecret1aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaadlpjv3y").value();
  EXPECT_EQ(describe(request).arguments, "to " + key.id().to_string());
  EXPECT_EQ(format_key(key.id()), "operator-hnvcppgow2sc2yvdvdicu3ynonsteflxdxrehjr2ybekdc2z3iutfs55y4");
  EXPECT_EQ(format_approval(approve(request, key)),
            "aspensignature1arqtw2rhxthlnjbnmkr2rubkn4gxgzjscv3r3ysduy5masfbrnm5ukkauvdnosq654aqcrvttuwanygdw"
            "3pghfx4ljk7lcful3554os5vtuoj2o6qa2fnf24lcudhniat7k53xf4zd7evdb6fgi4o6wvd2jyadvgsgw5k");
}

TEST(Requests, CarryOnlyTheArgumentsOfTheirAction) {
  EXPECT_TRUE(check_request({.action = Action::evict, .target = "d", .to = NodeId()}));
  EXPECT_FALSE(check_request({.action = Action::evict, .target = "d\x1b[2K"}));
  EXPECT_FALSE(check_request({.action = Action::restart, .target = "d", .to = NodeId()}));
  EXPECT_TRUE(check_request({.action = Action::accept, .target = "d"}));
  EXPECT_FALSE(check_request({.action = Action::accept}));
  EXPECT_FALSE(check_request({.action = Action::accept, .target = "d", .to = NodeId()}));
  EXPECT_FALSE(check_request({.action = Action::freeze, .target = "d"}));
  EXPECT_FALSE(check_request({.action = Action::thaw, .policy = {1, {NodeId()}}}));
  EXPECT_FALSE(check_request({.action = Action::operators, .policy = {2, {NodeId()}}}));
  EXPECT_FALSE(check_request({.action = Action::operators, .policy = {0, {NodeId()}}}));
}

}  // namespace
}  // namespace aspen::admin
