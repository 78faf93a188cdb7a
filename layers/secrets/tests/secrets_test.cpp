#include <gtest/gtest.h>

#include <filesystem>
#include <future>

#include "layers/secrets/bech32.hpp"
#include "layers/secrets/role.hpp"
#include "layers/secrets/session.hpp"

namespace secrets {
namespace {

using layers::to_base64;

// Nothing if `action` succeeds.
std::optional<Code> code_of(const std::function<void()>& action) {
  try {
    action();
  } catch (const aspen::Error& error) {
    return error.code;
  }
  return std::nullopt;
}

TEST(Bech32, ReadsTheVectorsOfBip173) {
  EXPECT_EQ(from_bech32("a", "A12UEL5L"), "");
  const string text = "abcdef1qpzry9x8gf2tvdw0s3jn54khce6mua7lmqqqxw";
  EXPECT_EQ(to_bech32("abcdef", from_bech32("abcdef", text).value()), text);
  EXPECT_FALSE(from_bech32("abcdef", text.substr(0, text.size() - 1) + 'q'));
  EXPECT_FALSE(from_bech32("a", "a1"));
}

TEST(Role, AllowsOnlyItsNames) {
  const Json role = make_role(
      {{"ca", "c"}, {"domains", {"A.test"}}, {"subdomains", true}, {"networks", {"10.0.0.0/9", "fd00::/8"}}});
  const auto ask = [&](const string& name) { return code_of([&] { allowed_names(role, {name}); }); };
  for (const char* name : {"a.test", "X.y.a.TEST", "10.127.255.255", "fd12::1"})
    EXPECT_FALSE(ask(name)) << name;
  for (const char* name : {"xa.test", "a.test.b", "test", "*.a.test", "10.128.0.0", "::ffff:10.0.0.1"})
    EXPECT_EQ(ask(name), Code::kPermissionDenied) << name;
  using namespace std::string_literals;
  for (const string& name : {""s, ".a.test"s, "b..a.test"s, "b.test\0.a.test"s, "b@a.test"s, "b*.a.test"s})
    EXPECT_EQ(ask(name), Code::kInvalidArgument) << name;
}

struct Keys : testing::Test {
  Keys() { start_crypto(); }
  VaultRow row_of(const string& text) const { return {place, aspen::Entry{"", text}}; }

  const Place place{"", "secrets/", "v"};
  Keyring keyring{place};
};

TEST_F(Keys, ARemovedHolderOpensNothingWrittenAfterwards) {
  const HolderKey leaving = keyring.add_holder("leaving"), staying = keyring.add_holder("staying");
  const Keyring stolen(place, row_of(keyring.row()), leaving);
  const string before = keyring.seal_row("a", "old");
  keyring.remove_holder("leaving");
  keyring.rotate();
  const VaultRow row = row_of(keyring.row());
  const string after = keyring.seal_row("a", "new");
  EXPECT_EQ(code_of([&] { Keyring(place, row, leaving); }), Code::kPermissionDenied);
  EXPECT_FALSE(stolen.open_row("a", after));
  EXPECT_FALSE(stolen.open_row("a", before.substr(0, 4) + after.substr(4)));

  const Keyring reopened(place, row, HolderKey::parse("# comment\r\n " + lower_case(staying.text())));
  EXPECT_EQ(reopened.open_row("a", before), "old");
  EXPECT_EQ(reopened.open_row("a", after), "new");
  EXPECT_FALSE(reopened.open_row("b", after));

  Keyring fork = stolen;
  fork.rotate();
  EXPECT_FALSE(row_of(fork.row()).follows(row.fingerprint()));
}

TEST_F(Keys, ACopyElsewhereNumbersVersionsByTheClock) {
  const HolderKey key = keyring.add_holder("keeper");
  EXPECT_EQ(Keyring(place, row_of(keyring.row()), key).version_floor_at(1), 0U);
  EXPECT_GT(Keyring(place, row_of(keyring.row()), key, "elsewhere").version_floor_at(1), 0U);
}

TEST_F(Keys, AWriterOfTheStoreCannotChangeTheKeyring) {
  keyring.add_holder("keeper");
  Keyring other(place);
  other.add_holder("intruder");
  other.rotate();
  const Json real = Json::parse(keyring.row()), foreign = Json::parse(other.row());
  Json added = real, grafted = foreign;
  added["vault"]["holders"]["intruder"] = foreign["vault"]["holders"]["intruder"];
  grafted["vault"]["epochs"][0] = real["vault"]["epochs"][0];
  for (const string& text : {added.dump(), grafted.dump(), string("[]"), string()})
    EXPECT_EQ(code_of([&] { row_of(text); }), Code::kCorrupt);
}

TEST_F(Keys, ASessionBelongsToOneNodeAndAReplyToOneRequest) {
  keyring.add_holder("keeper");
  const Session client(row_of(keyring.row()), "ada");
  const string request = client.seal_request("get", "{}"), header = request.substr(0, Session::kHeaderBytes);
  EXPECT_FALSE(Session::accept(keyring, header, "eve").value().open_request(request));
  EXPECT_FALSE(Session::accept(Keyring(place), header, "ada").value().open_request(request));
  const Session keeper = Session::accept(keyring, header, "ada").value();
  EXPECT_EQ(keeper.open_request(request).value().first, "get");
  const string reply = keeper.seal_reply(request, string("yes"));
  EXPECT_EQ(client.open_reply(request, reply).value().value(), "yes");
  EXPECT_FALSE(client.open_reply(client.seal_request("get", "{}"), reply));
}

// One member, which is also the client. Each test has its own vault, whose keepers are other nodes.
struct Served : testing::Test {
  static void SetUpTestSuite() {
    folder = (std::filesystem::temp_directory_path() / "aspen-secrets-XXXXXX").string();
    ASSERT_NE(mkdtemp(folder.data()), nullptr);
    member = aspen::open_node({.mode = aspen::Mode::kFound, .dir = folder, .listen = "127.0.0.1:0"}).get();
  }
  static void TearDownTestSuite() {
    member.reset();
    std::filesystem::remove_all(folder);
  }

  Json call(const aspen::Node& node, const string& method, Json request,
            aspen::Duration timeout = 60s) const {
    request["vault"] = vault;
    const string reply =
        node.plugin_call("secrets." + method, request.dump(), true, {.timeout = timeout, .load = true})
            .get()
            .data;
    return reply.empty() ? Json() : Json::parse(reply);
  }
  Json call(const string& method, const Json& request) const { return call(*member, method, request); }
  std::optional<Code> failure(const string& method, const Json& request) const {
    return code_of([&] { call(method, request); });
  }
  static aspen::Node connect() { return aspen::connect(member->ticket_new().get()).get(); }
  aspen::Node keeper() const {
    aspen::Node node = connect();
    call(node, "serve", {{"key", key}});
    return node;
  }
  // A keeper whose own calls go to itself: its client finds it before the other one starts.
  std::pair<aspen::Node, aspen::Node> two_keepers() const {
    const aspen::Node first = keeper();
    call(first, "list", {});
    for (;;) {
      const aspen::Node second = keeper();
      call(second, "list", {});
      string last;
      for (const aspen::LogRecord& each :
           member->event_log_read("secrets/" + vault + "/access", {.from = aspen::LogFrom::kFirst}).get())
        last = each.data;
      if (Json::parse(last)["keeper"] == second.id()) return {first, second};
    }
  }
  size_t rows(const string& area) const {
    size_t count = 0;
    for ([[maybe_unused]] const auto& entry :
         member->kv_scan({.prefix = "secrets/" + vault + "/rows/" + area}))
      ++count;
    return count;
  }

  static inline string folder;
  static inline std::optional<aspen::Node> member;
  const string vault = "v" + layers::to_hex(random_bytes(4));
  const string key = call("init", {})["key"];
};

TEST_F(Served, AForgedKeeperGetsNoRequest) {
  const aspen::Node forger = connect();
  std::atomic<size_t> largest = 0;
  const auto answer = [&](const string& request) {
    largest = std::max(largest.load(), request.size());
    return request;
  };
  const aspen::Server service = forger.serve("secrets/" + vault + "/keeper", {{"call", answer}});
  const Json put{{"name", "a"}, {"value", to_base64(string(1000, 'x'))}};
  EXPECT_EQ(failure("put", put), Code::kWrongPeer);
  const aspen::Node real = keeper();
  for (int version = 1; version <= 4; ++version) EXPECT_EQ(call(connect(), "put", put)["version"], version);
  EXPECT_GT(largest, 0U);
  EXPECT_LT(largest, 100U);
}

TEST_F(Served, MalformedRequestsAreRefused) {
  const aspen::Node node = keeper();
  call("put", {{"name", "a"}, {"value", ""}});
  for (size_t size = 0; size < 90; size += 6) {
    const string junk = ('\x01' + number_bytes(1, 4) + random_bytes(100)).substr(0, size);
    EXPECT_EQ(code_of([&] { member->rpc_call("secrets/" + vault + "/keeper.call", junk).get(); }),
              Code::kBadRequest);
  }
  EXPECT_EQ(failure("put", {{"name", "a"}, {"value", ""}, {"csa", 0}}), Code::kBadRequest);
  EXPECT_EQ(failure("put", {{"name", "a"}, {"value", "not base64"}}), Code::kBadRequest);
  EXPECT_EQ(failure("put", {{"name", "a"}, {"value", ""}, {"cas", -1}}), Code::kBadRequest);
  EXPECT_EQ(failure("destroy", {{"name", "a"}, {"versions", {1.5}}}), Code::kBadRequest);
  EXPECT_EQ(failure("get", {{"name", "a\"b"}}), Code::kInvalidArgument);
  const string deep =
      R"({"vault":")" + vault + R"(","name":)" + string(200000, '[') + string(200000, ']') + '}';
  EXPECT_EQ(code_of([&] { member->plugin_call("secrets.get", deep, true, {.timeout = 60s}).get(); }),
            Code::kLimitExceeded);
  EXPECT_EQ(code_of([&] { member->plugin_call("secrets.get", deep, false, {.timeout = 60s}).get(); }),
            Code::kBadRequest);
  EXPECT_EQ(member->plugin_call("secrets.read", vault + "/a", false, {.timeout = 60s}).get().data, "");
}

TEST_F(Served, EachKeeperSeesWhatTheOtherChanged) {
  const auto [first, second] = two_keepers();
  const Json name{{"name", "a"}};
  for (int version = 1; version <= 12; ++version) {
    const string value = to_base64(std::to_string(version));
    call(version % 2 == 0 ? first : second, "put", {{"name", "a"}, {"value", value}});
    for (const aspen::Node& node : {first, second}) EXPECT_EQ(call(node, "get", name)["value"], value);
  }
  EXPECT_EQ(rows("value/"), 10U);
  const Json id = call(first, "get", name)["id"];
  call(second, "destroy", {{"name", "a"}, {"versions", {12}}});
  EXPECT_EQ(code_of([&, &node = first] { call(node, "get", name); }), Code::kNotFound);
  call(second, "remove", name);
  EXPECT_EQ(rows(""), 0U);
  call(first, "put", {{"name", "a"}, {"value", ""}});
  EXPECT_EQ(failure("put", {{"name", "a"}, {"value", ""}, {"cas", 1}, {"id", id}}), Code::kNotFound);
}

TEST_F(Served, RacingFirstUsesAndRotationsLoseNoKey) {
  const auto [first, second] = two_keepers();
  std::vector<std::future<std::vector<Json>>> racers;
  for (int racer = 0; racer < 6; ++racer) {
    racers.push_back(std::async(std::launch::async, [this, node = racer % 2 == 0 ? first : second] {
      std::vector<Json> sealed;
      for (const char* name : {"a", "b", "c", "a", "b", "c"}) {
        sealed.push_back(call(node, "encrypt", {{"name", name}, {"plaintext", "dGVh"}}));
        sealed.back()["name"] = name;
        call(node, "key_rotate", {{"name", name}});
      }
      return sealed;
    }));
  }
  for (auto& racer : racers) {
    for (const Json& sealed : racer.get()) {
      for (const aspen::Node& node : {first, second})
        EXPECT_EQ(call(node, "decrypt", sealed)["plaintext"], "dGVh");
    }
  }
  EXPECT_EQ(call("key_info", {{"name", "a"}})["version"], 13);
}

TEST_F(Served, ConcurrentCallsGetTheirOwnRepliesAndRecords) {
  const aspen::Node node = keeper();
  const aspen::Strings values{"small", string(kValueBytesMax, 'x'), "other"};
  for (size_t i = 0; i < values.size(); ++i)
    call("put", {{"name", std::to_string(i)}, {"value", to_base64(values[i])}});
  std::vector<aspen::Op<aspen::PluginBody>> reads;
  for (size_t i = 0; i < 100; ++i) {
    reads.push_back(
        member->plugin_call("secrets.read", vault + '/' + std::to_string(i % 5), false, {.timeout = 60s}));
    if (i % 5 == 4) reads.back().cancel();
  }
  for (size_t i = 0; i < reads.size(); ++i) {
    const auto read = reads[i].result();
    EXPECT_TRUE(i % 5 < 3 ? read->data == values[i % 5]
                          : !read && (i % 5 == 4 || read.error().code == Code::kNotFound))
        << i;
  }
  size_t logged = 0;
  for (const auto& each :
       member->event_log_read("secrets/" + vault + "/access", {.from = aspen::LogFrom::kFirst}).get())
    logged += each.data.starts_with(R"({"operation":"get","name":"0","result":"OK")") ? 1 : 0;
  EXPECT_GE(logged, 20U);
}

TEST_F(Served, ACancelledChangeHappensWhollyOrNotAtAll) {
  const aspen::Node node = keeper();
  const aspen::Strings methods{"put", "delete", "destroy", "remove"};
  for (size_t round = 0; round < 40; ++round) {
    const string name = "s" + std::to_string(round), &method = methods[round % 4];
    call("put", {{"name", name}, {"value", "b2xk"}});
    Json request{{"vault", vault}, {"name", name}};
    if (method == "put") request["value"] = "bmV3";
    if (method == "destroy") request["versions"] = {1};
    const auto change = member->plugin_call("secrets." + method, request.dump(), true);
    change.wait_for(round * round * 4us);
    change.cancel();
    static_cast<void>(change.result());
    Json read;
    if (const auto code = code_of([&] { read = call("get", {{"name", name}}); })) {
      EXPECT_TRUE(code == Code::kNotFound && method != "put") << method;
    } else {
      EXPECT_EQ(read["value"], read["version"] == 1 ? "b2xk" : "bmV3");
    }
    EXPECT_FALSE(failure("put", {{"name", name}, {"value", ""}}));
  }
}

TEST_F(Served, AClientMovesToAnotherKeeperAndRefusesAnotherVault) {
  const aspen::Node first = keeper(), other = connect();
  call("put", {{"name", "a"}, {"value", ""}});
  const aspen::Node second = keeper();
  first.close().get();
  EXPECT_EQ(call("put", {{"name", "a"}, {"value", ""}})["version"], 2);
  call(other, "drop", {});
  call(other, "serve", {{"key", call(other, "init", {})["key"]}});
  EXPECT_EQ(code_of([&] { call(second, "wait", {}); }).has_value(), true);
  EXPECT_EQ(failure("put", {{"name", "a"}, {"value", ""}}), Code::kWrongPeer);
}

TEST_F(Served, ExpiredCertificatesLeaveTheCrlAndTheStore) {
  const aspen::Node node = keeper();
  call("ca_create", {{"name", "root"}, {"common_name", "Root"}});
  call("role_put", {{"name", "web"}, {"ca", "root"}, {"domains", {"a.test"}}});
  const auto issue_and_revoke = [&](int ttl) {
    const Json issued = call("issue", {{"name", "web"}, {"common_name", "a.test"}, {"ttl", ttl}});
    call("revoke", {{"name", "root"}, {"serials", {issued["serial"]}}});
  };
  issue_and_revoke(1);
  issue_and_revoke(3600);
  while (call("crl", {{"name", "root"}})["count"] == 2) std::this_thread::sleep_for(200ms);
  issue_and_revoke(3600);
  EXPECT_EQ(call("crl", {{"name", "root"}})["count"], 2);
  EXPECT_EQ(rows("revoked/") + rows("issued/"), 4U);
}

// judges_long_test.py runs it.
TEST_F(Served, DISABLED_AKeyHistoryOutgrowsTheLargestValue) {
  call("serve", {{"key", key}});
  const Json name{{"name", "k"}}, encrypt{{"name", "k"}, {"plaintext", "dGVh"}};
  Json oldest = call("encrypt", encrypt);
  for (int i = 0; i < 23000; ++i) call("key_rotate", name);
  size_t bytes = 0;
  for (const aspen::Entry& entry : member->kv_scan({.prefix = "secrets/" + vault + "/rows/"}))
    bytes += entry.value.size();
  EXPECT_GT(bytes, size_t{4} << 20U);
  oldest.update(name);
  EXPECT_EQ(call("decrypt", oldest)["plaintext"], "dGVh");
  EXPECT_TRUE(call("rewrap", oldest)["ciphertext"].get<string>().starts_with("aspen:v23001:"));
  call("key_remove", name);
  EXPECT_EQ(rows(""), rows("key-used/"));
}

}  // namespace
}  // namespace secrets
