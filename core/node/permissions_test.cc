// Every operation with only its permissions, with all but one of them, and after revocation.
// indirect_routes_test.cc and daemon_routes_test.cc have the work that is done on a ticket's behalf.
#include "core/backup/backups.h"
#include "core/kv/limits.h"
#include "core/kv_service/directories.h"
#include "core/kv_service/range_eraser.h"
#include "core/module/system_store.h"
#include "core/modules/daemon/protocol.h"
#include "core/modules/daemon/test_node.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/revocation/revocations.h"
#include "core/modules/rpc/rpc.h"
#include "core/node/test_hostile.h"

namespace aspen::node {
namespace {

using Holder = daemon::DaemonNode;
using Entries = std::vector<std::string>;
using CommandKind = kv::Command::Kind;
using OpKind = kv::Op::Kind;
using daemon::outcome;

// Calls a method of Node that takes a timeout and a completion after `args`.
template <typename T, typename Method, typename... Args>
std::string attempt(Holder& holder, Method method, Args... args) {
  return outcome(
      wait_for<T>([&](auto done) { (*holder.node.*method)(args..., kCallTimeout, std::move(done)); }));
}

rt::Task<Result<>> answer_calls(rt::Cx& cx, rpc::Rpc& calls, uint64_t service) {
  for (;;) {
    ASPEN_CO_TRY(const auto requests, co_await calls.next_requests(cx, service));
    if (requests.empty()) co_return Result<>();
    for (const rpc::Request& request : requests) calls.reply(service, request.call, "", rpc::Encoding::raw);
  }
}

class PermissionsTest : public ClusterTest {
 protected:
  using Attempt = std::function<std::string(Holder&)>;
  struct Row {
    const char* name;
    Entries needs;
    Attempt run;
    bool admin_may = false;  // too, because it only lists or removes
  };

  std::string ticket_with(const Entries& entries) {
    return admin_.ticket({.allow = crypto::parse_allow(entries).value()}).value();
  }
  Holder& holder(const Entries& entries) {
    if (!holders_.contains(entries))
      holders_.emplace(entries, open(options(Mode::client, "", ticket_with(entries))));
    return holders_.at(entries);
  }
  // Every permission on all names, except that of `entry`.
  static Entries all_but(const std::string& entry) {
    Entries entries;
    for (const auto& allow : crypto::Membership{.roles = crypto::kRoleClient}.permissions()) {
      if (!entry.starts_with(format_allow(allow))) entries.push_back(format_allow(allow));
    }
    return entries;
  }
  static bool denied(const std::string& said) { return said.contains("PERMISSION_DENIED"); }
  static Attempt transaction(const kv::Transaction& body) {
    return [body](Holder& h) { return outcome(h.write({.transaction = body})); };
  }
  static Attempt operation(const kv::Op& op) { return transaction({.then = {op}}); }
  static Attempt command(const kv::Command& body) {
    return [body](Holder& h) { return outcome(h.run(body)); };
  }
  static Result<uint64_t> serve(Holder& h, const std::string& name) {
    return h.with<rpc::Rpc, uint64_t>(
        [&](rpc::Rpc& calls, rt::Cx& cx) { return calls.serve(cx, name, {"m"}, {}); });
  }
  static std::string revoke_ticket(Holder& h, const std::string& ticket) {
    return outcome(h.with<revocation::Revocations, revocation::Entry>(
        [&](auto& all, rt::Cx& cx) { return all.revoke(cx, ticket); }));
  }

  // These rows, and those of name_rows, are also denied with the permission on another prefix.
  std::vector<Row> key_rows() {
    const Entries read{"kv-read:app/"};
    const Entries write{"kv-write:app/"};
    const Entries both{read[0], write[0]};
    const kv::RangeRequest range{"app/", "app0"};
    return {
        {"get", read, [](Holder& h) { return outcome(h.get("app/k")); }},
        {"range", read, [range](Holder& h) { return outcome(h.range(range)); }},
        {"list keys", read,
         [](Holder& h) { return outcome(h.range({.start = "app/", .end = "app0", .keys_only = true})); },
         true},
        {"watch", read,
         [](Holder& h) {
           return attempt<OpenWatches::Opened>(h, &Node::open_watch, kv::WatchRequest{"app/", "app0"},
                                               limits::kWatchWindowBytes);
         }},
        {"put", write, operation({.key = "app/k"})},
        {"erase", write, operation({.kind = OpKind::erase, .key = "app/k"}), true},
        {"attach", write, operation({.kind = OpKind::attach, .key = "app/k"})},
        {"erase range", write, operation({.kind = OpKind::erase_range, .range = range}), true},
        {"erase range in steps", write,
         [this](Holder& h) {
           EXPECT_TRUE(admin_.put("app/k", "v"));
           return outcome(wait_for<RangeErased>(
               [&](auto done) { h.node->erase_range({"app/", "app0"}, kCallTimeout, std::move(done)); }));
         },
         true},
        {"put, previous", both, operation({.key = "app/k", .previous = true})},
        {"erase, previous", both, operation({.kind = OpKind::erase, .key = "app/k", .previous = true})},
        {"erase range, previous", both,
         operation({.kind = OpKind::erase_range, .previous = true, .range = range})},
        {"compare", both,
         transaction({.compares = {kv::key_absent("app/k")}, .otherwise = {{.key = "app/k"}}})},
        {"compare a range", read, transaction({.compares = {{.key = "app/", .end = "app0"}}})},
        {"range in a transaction", read, operation({.kind = OpKind::range, .range = range})},
        {"changes", read,
         operation({.kind = OpKind::changes, .range = {.start = "app/", .end = "app0", .revision = 1}})},
        {"nested get", read,
         operation(
             {.kind = OpKind::transaction, .nested = {{.then = {{.kind = OpKind::get, .key = "app/k"}}}}})},
        {"grant", write, command({.kind = CommandKind::lease_grant, .ttl = kSecond, .prefix = "app/"})},
        {"directory",
         {"kv-read", "kv-write"},
         [](Holder& h) { return attempt<Directory>(h, &Node::open_directory, DirectoryRequest{{"d"}}); }},
        {"scan an index", read, [](Holder& h) { return outcome(h.scan({"ready"})); }},
        {"create an index",
         {"admin"},
         command({.kind = CommandKind::index_create, .name = "i", .extractor = "json:/a"})},
        {"drop an index", {"admin"}, command({.kind = CommandKind::index_drop, .name = "i"})},
        {"set a quota",
         {"admin:app/"},
         command({.kind = CommandKind::quota_set, .prefix = "app/", .keys_max = 99})},
        {"compact", {"admin"}, command({.kind = CommandKind::compact, .revision = 1})},
        {"backup",
         {"admin"},
         [this](Holder& h) {
           return attempt<BackupManifest>(h, &Node::backup, BackupOptions{root_.path(h.facts.id)});
         }},
        {"invite",
         {"invite:app/", read[0]},
         [read](Holder& h) { return outcome(h.ticket({.allow = *crypto::parse_allow(read)})); }},
    };
  }

  std::vector<Row> name_rows() {
    using channel::Channels;
    const Entries use{"daemon:d"};
    return {
        {"revoke", {"admin"}, [this](Holder& h) { return revoke_ticket(h, ticket_with({"call"})); }},
        {"publish",
         {"publish:app/"},
         [](Holder& h) {
           return outcome(h.begin<void>([](module::ModuleSet& all) {
                             return all.get<Channels>().publish("app/c", {"m"});
                           }).get());
         }},
        {"subscribe",
         {"subscribe:app/"},
         [](Holder& h) {
           return outcome(h.with<Channels, uint64_t>(
               [](Channels& all, rt::Cx& cx) { return all.subscribe(cx, "app/*"); }));
         }},
        {"serve", {"serve:app/"}, [](Holder& h) { return outcome(serve(h, "app/own")); }},
        {"call",
         {"call:app/"},
         [](Holder& h) {
           return outcome(h.with<rpc::Rpc, rpc::Body>([](rpc::Rpc& calls, rt::Cx& cx) {
             return calls.call(cx, "app/s.m", "", rpc::Encoding::raw, {});
           }));
         }},
        {"streaming call",
         {"call:app/"},
         [](Holder& h) {
           return outcome(h.with<rpc::Rpc, uint64_t>([](rpc::Rpc& calls, rt::Cx& cx) {
             return calls.call_stream(cx, "app/s.m", "", rpc::Encoding::raw, {.duration_max = kCallTimeout});
           }));
         }},
        {"spawn", use, [](Holder& h) { return h.spawn(); }},
        {"daemon info", use,
         [](Holder& h) {
           return outcome(h.invoke(&daemon::Daemons::info, kCallTimeout, "d", daemon::kAnyLife));
         },
         true},
        {"daemon call", use, [](Holder& h) { return outcome(h.begin_call("x").get()); }},
        {"daemon send", use, [](Holder& h) { return h.send("x"); }},
        {"daemon subscribe", {use[0], "subscribe:app/"}, [](Holder& h) { return h.subscribe("app/c"); }},
        {"migrate", use, [this](Holder& h) { return h.migrate(admin_); }},
        {"stop", use,
         [this](Holder& h) {
           admin_.spawn();
           return h.stop();
         },
         true},
    };
  }

  // With the permission on another prefix, these find nothing instead.
  std::vector<Row> unnamed_rows() {
    const kv::LeaseId lease = admin_.grant(600 * kSecond, "app/");
    return {
        {"lease info", {"kv-read:app/"}, [lease](Holder& h) { return outcome(h.lease({lease})); }, true},
        {"list leases", {"kv-read:app/"}, [](Holder& h) { return outcome(h.leases({})); }, true},
        {"renew", {"kv-write:app/"}, [lease](Holder& h) { return outcome(h.keep_alive(lease)); }},
        {"revoke a lease",
         {"kv-write:app/"},
         [this](Holder& h) { return outcome(h.revoke(admin_.grant(600 * kSecond, "app/"))); },
         true},
        {"list daemons",
         {"daemon:d"},
         [](Holder& h) { return outcome(h.invoke(&daemon::Daemons::list, kCallTimeout, "")); },
         true},
        {"host daemons",
         {"daemon:d"},
         [](Holder& h) { return outcome(h.invoke(&daemon::Daemons::register_kind, kCallTimeout, "k")); }},
    };
  }

  void check(const std::vector<Row>& rows, bool named) {
    for (const Row& row : rows) {
      SCOPED_TRACE(row.name);
      for (const std::string& need : row.needs) {
        Entries others = all_but(need);
        if (row.admin_may) std::erase(others, "admin");
        EXPECT_PRED1(denied, row.run(holder(others))) << "without " << need;
        if (!named) continue;
        others.push_back(need.substr(0, need.find(':')) + ":other/");
        EXPECT_PRED1(denied, row.run(holder(others))) << "with " << others.back();
      }
      EXPECT_EQ(row.run(holder(row.needs)), "ok");
      if (row.admin_may) EXPECT_EQ(row.run(holder({"admin"})), "ok");
    }
  }

  Holder admin_{open(options(Mode::found, "db"))};
  std::map<Entries, Holder> holders_;
};

TEST_F(PermissionsTest, OfKeys) {
  ASSERT_EQ(
      command({.kind = CommandKind::index_create, .prefix = "app/", .name = "ready", .extractor = "json:/a"})(
          admin_),
      "ok");
  ASSERT_TRUE(eventually([&] { return admin_.scan({"ready"}).has_value(); }));
  check(key_rows(), true);
}

TEST_F(PermissionsTest, OfNames) {
  admin_.host();
  admin_.begin<void>([service = serve(admin_, "app/s").value()](module::ModuleSet& all) -> module::Ordered<> {
    return [&all, service](rt::Cx& cx) { return answer_calls(cx, all.get<rpc::Rpc>(), service); };
  });
  check(name_rows(), true);
}

TEST_F(PermissionsTest, OfExactNames) {
  admin_.host();
  admin_.begin<void>([service = serve(admin_, "app/s").value()](module::ModuleSet& all) -> module::Ordered<> {
    return [&all, service](rt::Cx& cx) { return answer_calls(cx, all.get<rpc::Rpc>(), service); };
  });
  // Without its last letter, each name is a prefix of the one that is used.
  const Entries exact{"publish:=app/c", "subscribe:=app/c", "serve:=app/own", "call:=app/s", "daemon:=d"};
  const Entries shorter{"publish:=app/", "subscribe:=app/", "serve:=app/ow", "call:=app/", "daemon:=e"};
  for (const Row& row : name_rows()) {
    SCOPED_TRACE(row.name);
    EXPECT_PRED1(denied, row.run(holder(shorter)));
    if (const std::string_view name = row.name; name == "revoke" || name == "subscribe") {
      EXPECT_PRED1(denied, row.run(holder(exact)));  // a pattern is more than one channel
    } else {
      EXPECT_EQ(row.run(holder(exact)), "ok");
    }
  }
}

TEST_F(PermissionsTest, OfLeasesListsAndMembers) {
  check(unnamed_rows(), false);
  for (const std::string entry : {"kv-read:app/", "admin", "kv-write"}) {
    EXPECT_EQ(holder({entry}).indexes().has_value(), entry != "kv-write");
    EXPECT_EQ(attempt<QuotaList>(holder({entry}), &Node::quotas) == "ok", entry != "kv-write");
  }
  Holder& client = holder(all_but(""));
  EXPECT_PRED1(denied, attempt<bool>(client, &Node::remove_member, kStoreGroup, admin_.id()));
  EXPECT_PRED1(denied, attempt<NodeId>(client, &Node::transfer_leadership, kStoreGroup, admin_.id()));
  EXPECT_PRED1(denied, outcome(try_open(options(Mode::join, "joiner", client.options.ticket))));
}

TEST_F(PermissionsTest, NothingIsAllowedAfterRevocation) {
  Holder& client = holder(all_but(""));
  ASSERT_TRUE(client.put("app/k", "v"));
  ASSERT_EQ(revoke_ticket(admin_, client.options.ticket), "ok");
  ASSERT_TRUE(eventually([&] { return denied(outcome(client.get("app/k"))); }));
  for (const std::vector<Row>& rows : {key_rows(), name_rows(), unnamed_rows()}) {
    for (const Row& row : rows) EXPECT_PRED1(denied, row.run(client)) << row.name;
  }
}

TEST_F(PermissionsTest, ALeaseBelongsToAllPrefixesOfItsTicket) {
  Holder& owner = holder({"kv-write:a/", "kv-write:b/"});
  const kv::LeaseId lease = owner.grant(600 * kSecond);
  EXPECT_TRUE(owner.attach("a/k", lease));
  EXPECT_TRUE(owner.attach("b/k", lease));
  EXPECT_FALSE(admin_.attach("c/k", lease));
  for (const Entries& other : {Entries{"kv-write:a/"}, Entries{"kv-write:a/", "kv-write:c/"}}) {
    EXPECT_FALSE(holder(other).revoke(lease));
    EXPECT_FALSE(holder(other).keep_alive(lease));
    EXPECT_FALSE(holder(other).attach("a/x", lease));
  }
  EXPECT_FALSE(owner.revoke(admin_.grant(600 * kSecond)));
  EXPECT_EQ(owner.revoke(lease).value().result, 2u);
}

TEST_F(PermissionsTest, AHostServesSeveralPrefixes) {
  Holder& host = holder({"daemon:a/", "daemon:b/"});
  host.host();
  EXPECT_EQ(host.spawn("a/1"), "ok");
  EXPECT_EQ(host.spawn("b/1"), "ok");
  EXPECT_EQ(host.invoke(&daemon::Daemons::list, kCallTimeout, "a/1").value().at(0).name, "b/1");
}

TEST_F(PermissionsTest, AnExactNameIsHostedAndListed) {
  Holder& host = holder({"daemon:=d", "job:=k"});
  host.host();
  ASSERT_EQ(host.spawn(), "ok");
  EXPECT_EQ(host.call("x"), "1");
  for (const char* kind : {"k", "k2"})
    ASSERT_TRUE((admin_.with<jobs::Jobs, jobs::Changed>(
        [kind](auto& all, rt::Cx& cx) { return all.pause(cx, kind); })));
  const auto list = [](jobs::Jobs& all, rt::Cx& cx) { return all.kinds(cx, ""); };
  EXPECT_EQ((host.with<jobs::Jobs, std::vector<jobs::KindInfo>>(list).value().size()), 1);
}

TEST_F(PermissionsTest, ADelegatedTicketInheritsWhatItsIssuerMayPassOn) {
  Holder& issuer = holder({"kv-read", "kv-write:b/", "invite:a/"});
  auto inherited = [&](const Bytes& scope) {
    return crypto::parse_ticket(issuer.ticket({.scope = scope}).value(), 0)->chain.back().allow;
  };
  EXPECT_EQ(inherited(""), *crypto::parse_allow({"kv-read:a/", "invite:a/"}));
  EXPECT_EQ(inherited("a/x"), *crypto::parse_allow({"kv-read:a/x", "invite:a/x"}));
  EXPECT_PRED1(denied, outcome(issuer.ticket({.scope = "b/"})));
  EXPECT_PRED1(denied, outcome(issuer.ticket({.roles = crypto::kRolesAll})));
}

TEST_F(PermissionsTest, AMemberChecksSystemRowsAndGroupCommands) {
  ASSERT_TRUE(holder({"kv-write"}).put("raises", "the cluster version"));
  RawPeer peer(ticket_with({"daemon", "subscribe:news/", "kv-write"}), crypto::kRoleClient);
  auto write = [&](const Bytes& key, const std::string& pattern) {
    const Bytes record = codec::encode(daemon::Record{.kind = "log", .subscriptions = {pattern}});
    const kv::Command put{.transaction = {.then = {{.key = key, .value = record}}},
                          .keyspace = kv::Keyspace::system};
    return outcome(peer.request({RequestKind::write, {}, kv::encode(put), kv::Keyspace::system}));
  };
  const Bytes key = module::system_key(module::Area::daemon_record, "d");
  EXPECT_EQ(write(key, "news/a"), "ok");
  EXPECT_PRED1(denied, write(key, "payroll"));
  EXPECT_PRED1(denied, write("no area", "news/a"));
  EXPECT_PRED1(denied, outcome(peer.request({.kind = RequestKind::group_command})));
}

TEST_F(PermissionsTest, AllNodesOfATicketHaveOneShareOfTheWatches) {
  auto open_watches = [](RawPeer& peer, size_t count) {
    std::vector<Bytes> frames;
    for (uint64_t id = 1; id <= count; ++id) {
      frames.push_back(encode(WatchCall(WatchOpen{.id = id, .request = {"a", "b"}, .credit = 1})));
    }
    const auto talk = peer.when(peer.begin(kWatch, frames),
                                [&](const auto& so_far) { return so_far.answers.size() >= count; });
    return std::ranges::count_if(talk.answers, [](const Bytes& frame) {
      return std::holds_alternative<WatchOpened>(decode_watch_news(frame).value());
    });
  };
  const std::string ticket = ticket_with({"kv-read"});
  std::deque<RawPeer> peers;
  ptrdiff_t opened = 0;
  for (int i = 0; i < 5; ++i) opened += open_watches(peers.emplace_back(ticket, crypto::kRoleClient), 9001);
  EXPECT_EQ(opened, 45'000);
  EXPECT_EQ(open_watches(peers.emplace_back(ticket_with({"kv-read"}), crypto::kRoleClient), 1), 1);
}

}  // namespace
}  // namespace aspen::node
