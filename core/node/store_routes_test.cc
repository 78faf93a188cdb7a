// Every route into a named store, with tickets that may use it and tickets that may not.
#include "core/crypto/store_name.h"
#include "core/module/system_store.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/blob/pin_step.h"
#include "core/modules/channel/channels.h"
#include "core/modules/daemon/test_node.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/rpc/rpc.h"
#include "core/modules/stores/protocol.h"
#include "core/modules/stores/stores.h"
#include "core/node/test_hostile.h"

namespace aspen::node {
namespace {

using daemon::outcome;
using Entries = std::vector<std::string>;

class StoreRoutesTest : public ClusterTest {
 protected:
  struct Route {
    const char* name;
    Entries needs;
    std::function<std::string(TestNode&, const std::string& store)> run;
  };

  StoreRoutesTest() {
    for (const std::string store : {"", "team", "team2"}) {
      if (!store.empty())
        EXPECT_TRUE(
            admin_.with<stores::Stores>([&](auto& all, rt::Cx& cx) { return all.create(cx, store, 0); }));
      digests_[store] = put_blob(admin_, store).value().digest;
      answer(serve(admin_, crypto::name_in_store(store, "app/s")).value());
      EXPECT_EQ(create_log(admin_, crypto::name_in_store(store, "app/log")), "ok");
    }
  }

  std::string ticket_with(const Entries& entries) {
    return admin_.ticket({.allow = crypto::parse_allow(entries).value()}).value();
  }
  TestNode holder(const Entries& entries) { return open(options(Mode::client, "", ticket_with(entries))); }
  static TestNode in(TestNode& node, const std::string& store) { return {{}, {}, node.node->store(store)}; }
  static bool denied(const std::string& said) { return said.contains("PERMISSION_DENIED"); }
  static Result<blob::Info> put_blob(TestNode& node, const std::string& store) {
    return node.with<blob::Blobs, blob::Info>([&](blob::Blobs& blobs, rt::Cx& cx) {
      return blobs.put(cx, "of " + store, {.pin = crypto::name_in_store(store, "app/blob")});
    });
  }
  static Result<uint64_t> serve(TestNode& node, const std::string& name) {
    return node.with<rpc::Rpc, uint64_t>(
        [&](auto& calls, rt::Cx& cx) { return calls.serve(cx, name, {"m"}, {}); });
  }
  void answer(uint64_t service) {
    const auto begin = [service](module::ModuleSet& all) -> module::Ordered<> {
      return [&calls = all.get<rpc::Rpc>(), service](rt::Cx& cx) -> rt::Task<Result<>> {
        for (;;) {
          ASPEN_CO_TRY(const auto requests, co_await calls.next_requests(cx, service));
          if (requests.empty()) co_return Result<>();
          for (const rpc::Request& one : requests) calls.reply(service, one.call, "", rpc::Encoding::raw);
        }
      };
    };
    admin_.node->call<void>("answer", 0, true, begin, [](const Result<>&) {});
  }
  static std::string create_log(TestNode& node, const std::string& name) {
    return outcome(node.with<eventlog::EventLogs, eventlog::Info>(
        [&](auto& logs, rt::Cx& cx) { return logs.configure(cx, name, {}); }));
  }

  std::vector<Route> routes() {
    using channel::Channels;
    using crypto::name_in_store;
    using Store = const std::string&;
    return {
        {"get", {"kv-read:app/"}, [](TestNode& n, Store s) { return outcome(in(n, s).get("app/k")); }},
        {"range",
         {"kv-read:app/"},
         [](TestNode& n, Store s) { return outcome(in(n, s).range({"app/", "app0"})); }},
        {"watch",
         {"kv-read:app/"},
         [](TestNode& n, Store s) {
           TestNode store = in(n, s);
           return outcome(wait_for<OpenWatches::Opened>([&](auto done) {
             store.node->open_watch({"app/", "app0"}, 1024, kCallTimeout, std::move(done));
           }));
         }},
        {"put", {"kv-write:app/"}, [](TestNode& n, Store s) { return outcome(in(n, s).put("app/k", "v")); }},
        {"lease",
         {"kv-write:app/"},
         [](TestNode& n, Store s) {
           return outcome(
               in(n, s).run({.kind = kv::Command::Kind::lease_grant, .ttl = kSecond, .prefix = "app/"}));
         }},
        {"put a blob", {"blob-write:app/"}, [](TestNode& n, Store s) { return outcome(put_blob(n, s)); }},
        {"read a blob",
         {"blob-read:app/"},
         [this](TestNode& n, Store s) {
           return outcome(n.with<blob::Blobs, Bytes>(
               [&](auto& all, rt::Cx& cx) { return all.get(cx, digests_[s], 0, 0); }));
         }},
        {"unpin",
         {"blob-write:app/"},
         [this](TestNode& n, Store s) {
           return outcome(n.with<blob::Blobs, blob::Info>([&](auto& all, rt::Cx& cx) {
             return all.unpin(cx, digests_[s], name_in_store(s, "app/other"));
           }));
         }},
        {"pin in a transaction",
         {"blob-write:app/"},
         [this](TestNode& n, Store s) {
           const kv::Op pin = blob::pin_op(digests_[s], {.pin = "app/blob"}).value();
           return outcome(in(n, s).write({.transaction = {.then = {pin}}}));
         }},
        {"publish",
         {"publish:app/"},
         [](TestNode& n, Store s) {
           return outcome(wait_for<void>([&](auto done) {
             const auto begin = [&](module::ModuleSet& all) {
               return all.get<Channels>().publish(name_in_store(s, "app/c"), {"m"});
             };
             n.node->call<void>("test", kCallTimeout, false, begin, std::move(done));
           }));
         }},
        {"subscribe",
         {"subscribe:app/"},
         [](TestNode& n, Store s) {
           return outcome(n.with<Channels, uint64_t>(
               [&](Channels& all, rt::Cx& cx) { return all.subscribe(cx, name_in_store(s, "app/c")); }));
         }},
        {"serve",
         {"serve:app/"},
         [](TestNode& n, Store s) { return outcome(serve(n, name_in_store(s, "app/own"))); }},
        {"call",
         {"call:app/"},
         [](TestNode& n, Store s) {
           return outcome(n.with<rpc::Rpc, uint64_t>([&](rpc::Rpc& calls, rt::Cx& cx) {
             return calls.call_stream(cx, name_in_store(s, "app/s") + ".m", "", rpc::Encoding::raw,
                                      {.duration_max = kCallTimeout});
           }));
         }},
        {"create a log",
         {"log-write:app/"},
         [this](TestNode& n, Store s) {
           return create_log(n, name_in_store(s, fmt::format("app/{}", ++logs_)));
         }},
        {"describe a log",
         {"log-read:app/"},
         [](TestNode& n, Store s) {
           return outcome(n.with<eventlog::EventLogs, eventlog::Info>(
               [&](auto& logs, rt::Cx& cx) { return logs.info(cx, name_in_store(s, "app/log")); }));
         }},
    };
  }

  TestNode admin_ = open(options(Mode::found, "db"));
  std::map<std::string, std::string> digests_;
  int logs_ = 0;
};

TEST_F(StoreRoutesTest, EachNeedsTheRightToTheStore) {
  for (const Route& route : routes()) {
    SCOPED_TRACE(route.name);
    TestNode outsider = holder(route.needs);
    EXPECT_EQ(route.run(outsider, ""), "ok");
    EXPECT_PRED1(denied, route.run(outsider, "team"));
    TestNode insider = holder({route.needs[0], "job:team"});
    EXPECT_EQ(route.run(insider, "team"), "ok");
    TestNode other_names = holder({route.needs[0] + "zzz", "job:team"});
    EXPECT_PRED1(denied, route.run(other_names, "team"));
  }
}

TEST_F(StoreRoutesTest, APermissionForOneStoreReachesNoOther) {
  for (const Route& route : routes()) {
    SCOPED_TRACE(route.name);
    TestNode confined = holder({route.needs[0] + "@store=team"});
    EXPECT_EQ(route.run(confined, "team"), "ok");
    EXPECT_PRED1(denied, route.run(confined, ""));
    EXPECT_PRED1(denied, route.run(confined, "team2"));
  }
}

// Locks, queues, jobs, daemons and actors are all behind these streams.
TEST_F(StoreRoutesTest, AMemberRefusesEveryStreamOfAnOutsider) {
  RawPeer peer(
      ticket_with({"kv-read:app/", "kv-write:app/", "job:app/", "daemon:app/", "coordinate:app/", "call"}),
      crypto::kRoleClient, {module::kInStore});
  for (const uint64_t subprotocol :
       {uint64_t{kStore}, uint64_t{kWatch}, uint64_t{kSystemWatch}, uint64_t{module::kAdmin}}) {
    const auto talk = peer.when(peer.begin(module::kInStore, {codec::encode(stores::Header{1, subprotocol})}),
                                [](const auto& so_far) { return so_far.closed.has_value(); });
    EXPECT_EQ(talk.closed->code, Code::PERMISSION_DENIED) << subprotocol;
  }
}

// A store's leader records its callers as authors, whose rights their daemons have.
TEST(StoreNames, AllKeysOfOneStoreAreNoRightToAnother) {
  const crypto::Membership ticket{.roles = crypto::kRoleClient,
                                  .allow = crypto::parse_allow({"kv-read:@store=a", "publish"}).value()};
  const crypto::Membership inside = crypto::inside_store(ticket, "a");
  EXPECT_TRUE(inside.allows(crypto::Permission::kv_read, "b"));
  EXPECT_FALSE(inside.allows(crypto::Permission::publish, "c@store=b"));
  EXPECT_EQ(inside.allow, ticket.allow);
}

TEST_F(StoreRoutesTest, DelegationGivesNoFurtherStore) {
  const auto delegate = [this](const Entries& own, const std::string& wanted) {
    return outcome(holder(own).ticket({.allow = crypto::parse_allow({wanted}).value()}));
  };
  EXPECT_PRED1(denied, delegate({"invite", "kv-read:app/"}, "kv-read:app/@store=team"));
  EXPECT_PRED1(denied, delegate({"invite", "call"}, "call:sql@store=team"));
  EXPECT_PRED1(denied, delegate({"invite", "kv-read:app/@store=team"}, "kv-read:app/@store=team2"));
  EXPECT_PRED1(denied, delegate({"invite", "kv-read:app/@store=team"}, "kv-read:app/"));
  EXPECT_EQ(delegate({"invite", "kv-read:app/", "job:team"}, "kv-read:app/x@store=team"), "ok");
  EXPECT_EQ(delegate({"invite", "kv-read:app/@store=team"}, "kv-read:app/x@store=team"), "ok");
  EXPECT_FALSE(crypto::parse_allow({"job:app/@store=team"}));
  EXPECT_TRUE(crypto::parse_allow({"kv-read:app/@store=*"}));
  EXPECT_FALSE(admin_.ticket({.scope = "app/@store=team"}));
}

}  // namespace
}  // namespace aspen::node
