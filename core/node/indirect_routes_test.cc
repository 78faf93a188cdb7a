// Work that is done on a ticket's behalf: each route with too few permissions, with enough, and after
// revocation.
#include "core/modules/blob/blobs.h"
#include "core/modules/coord/locks.h"
#include "core/modules/daemon/services.h"
#include "core/modules/daemon/test_node.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/revocation/revocations.h"

namespace aspen::node {
namespace {

namespace board = coord::board;

class IndirectRoutes : public ClusterTest {
 protected:
  using Client = daemon::DaemonNode;
  using Allowed = std::vector<std::string>;

  // Each row is taken by two teams, whose names have the prefix `team`. The first team is then revoked.
  struct Route {
    const char* name;
    Allowed needs;       // "{}" stands for the team's prefix, here and below
    Allowed too_little;  // the route is denied with these
    // Returns "ok" or the error.
    std::function<std::string(Client&, const std::string& team)> take;
    // For work that stays behind: provokes it if need be, and counts its effects so far. They must keep
    // coming while the ticket is valid, and stop when it is revoked.
    std::function<uint64_t(const std::string& team)> effects = {};
  };

  std::vector<Route> routes() {
    const auto ready = [this](const char* kind) {
      return [this, kind](const std::string& team) { return ready_jobs(team + kind); };
    };
    return {
        {"a schedule",
         {"job:{}"},
         {"job:other/"},
         [](Client& by, const std::string& team) {
           return with_jobs(by, [&](jobs::Jobs& all, rt::Cx& cx) {
             return all.set_schedule(cx, team + "tick", "s", {}, false, {.every = board::kIntervalMin});
           });
         },
         ready("tick")},
        {"a schedule whose sender names the author",
         {"job:{}"},
         {"job:other/"},
         [](Client& by, const std::string& team) {
           board::Batch batch{{board::SetSchedule{.name = "s", .every = board::kIntervalMin}}};
           batch.author.emplace();
           return daemon::outcome(
               by.write({.transaction = {.then = {coord::to_op(board::make_step(team + "forged", batch))}}}));
         },
         ready("forged")},
        {"a hook",
         {"admin"},
         {"job", "kv-read", "admin:{}"},
         [](Client& by, const std::string& team) {
           return with_jobs(by, [&](jobs::Jobs& all, rt::Cx& cx) {
             return all.set_hook(cx, team + "changed", "h", team + "watched", false, {});
           });
         },
         [this](const std::string& team) {
           EXPECT_TRUE(admin_.put(team + "watched", "v"));
           return ready_jobs(team + "changed");
         }},
        {"delayed jobs",
         {"job:{}"},
         {"job:other/"},
         [](Client& by, const std::string& team) {
           board::Batch batch;
           for (int i = 1; i <= 500; ++i)
             batch.operations.emplace_back(board::Submit{.payloads = {""}, .delay = i * 200 * kMillisecond});
           return daemon::outcome(send(by, board::make_step(team + "later", batch)));
         },
         ready("later")},
        {"a dependency on another kind",
         {"job:own/", "job:{}"},
         {"job:own/"},
         [](Client& by, const std::string& team) {
           const board::Submit submit{.payloads = {""}, .after = {{team + "tick", 1}}};
           return daemon::outcome(send(by, board::make_step("own/k", board::Batch{{submit}})));
         }},
        {"a link to bytes that the other team has linked too",
         {"blob-read:{}", "blob-write:{}", "call:{}"},
         {"blob-read:{}", "blob-write:{}", "call:other/"},
         [this](Client& by, const std::string& team) {
           std::ofstream(root_.path("file")) << "the same bytes";
           (void)admin_.with<blob::Blobs, uint64_t>([&](blob::Blobs& all, rt::Cx& cx) {
             return all.serve_files(cx, team + "disk", root_.path(""));
           });
           return daemon::outcome(
               by.with<blob::Blobs, Bytes>([&](blob::Blobs& all, rt::Cx& cx) -> rt::Task<Result<Bytes>> {
                 ASPEN_CO_TRY(const blob::Info info, co_await all.link(cx, team + "disk:file", {}));
                 EXPECT_EQ(info.location, team + "disk:file");
                 co_return co_await all.get(cx, info.digest, 0, 0);
               }));
         }},
        // daemon_routes_test.cc has channel policies, outputs and groups.
        {"a daemon's subscription",
         {"daemon:{}", "subscribe:{}"},
         {"daemon:{}"},
         [this](Client& by, const std::string& team) {
           host_daemons();
           by.spawn(team + "reader");
           return by.subscribe(team + "news", team + "reader");
         },
         [this](const std::string& team) {
           const auto publish = [&](module::ModuleSet& all) {
             return all.get<channel::Channels>().publish(team + "news", {"m"});
           };
           EXPECT_TRUE(admin_.begin<void>(publish).get());
           return events_of(team + "reader");
         }},
        {"a daemon's timer",
         {"daemon:{}"},
         {"daemon:other/"},
         [this](Client& by, const std::string& team) {
           host_daemons();
           by.spawn(team + "clock");
           return daemon::outcome(by.begin_call("do", team + "clock").get());
         },
         [this](const std::string& team) { return events_of(team + "clock"); }},
    };
  }

  Client connect(Allowed allowed, const std::string& team = "") {
    for (std::string& entry : allowed) entry = fmt::format(fmt::runtime(entry), team);
    return Client(open(
        options(Mode::client, "", admin_.ticket({.allow = crypto::parse_allow(allowed).value()}).value())));
  }
  template <typename F>
  static std::string with_jobs(Client& by, F use) {
    return daemon::outcome(by.with<jobs::Jobs>(use));
  }
  // As a modified client would, without the checks of its own modules.
  static Result<kv::WriteReply> send(Client& by, const coord::Step& step) {
    return by.write({.transaction = {.then = {coord::to_op(step)}}, .keyspace = kv::Keyspace::system});
  }
  static kv::LeaseId step_lease(Client& by) {
    return by
        .run({.kind = kv::Command::Kind::lease_grant,
              .ttl = 600 * kSecond,
              .prefix = Bytes(kv::kStepLeaseMark),
              .keyspace = kv::Keyspace::system})
        .value()
        .result;
  }
  uint64_t ready_jobs(const std::string& kind) {
    const auto header = admin_.with<coord::Client, coord::Header>([&](coord::Client& client, rt::Cx& cx) {
      return client.read(cx, coord::Kind::job_board, board::object_name(kind));
    });
    return board::State::decode(header.value().state).value().count(board::Status::ready);
  }
  void host_daemons() {
    admin_.effects = {{daemon::EffectKind::set_timer, "t", "tick", 0, 50 * kMillisecond}};
    if (!admin_.program) admin_.host();
  }
  uint64_t events_of(const std::string& name) {
    return admin_.invoke(&daemon::Daemons::statistics, kCallTimeout, name, daemon::kAnyLife)
        .value()
        .processed;
  }
  static bool is_denial(const std::string& said) { return said.contains("PERMISSION_DENIED"); }

  Client admin_{open(options(Mode::found, "db"))};
};

TEST_F(IndirectRoutes, GiveNoMoreThanTheTicketAndEndWithIt) {
  const std::vector<Route> all = routes();
  std::deque<Client> revoked, kept;
  for (const Route& route : all) {
    SCOPED_TRACE(route.name);
    EXPECT_EQ(route.take(revoked.emplace_back(connect(route.needs, "a/")), "a/"), "ok");
    EXPECT_EQ(route.take(kept.emplace_back(connect(route.needs, "b/")), "b/"), "ok");
    Client outsider = connect(route.too_little, "a/");
    EXPECT_PRED1(is_denial, route.take(outsider, "a/"));
  }
  for (const Route& route : all)
    EXPECT_TRUE(!route.effects || eventually([&] { return route.effects("a/") > 0; })) << route.name;
  for (Client& client : revoked) {
    ASSERT_TRUE((admin_.with<revocation::Revocations, revocation::Entry>(
        [&](auto& revocations, rt::Cx& cx) { return revocations.revoke(cx, client.options.ticket); })));
  }
  for (size_t i = 0; i < all.size(); ++i) {
    const Route& route = all[i];
    SCOPED_TRACE(route.name);
    EXPECT_PRED1(is_denial, route.take(revoked[i], "a/"));
    if (!route.effects) continue;
    // The other team's effects are the clock.
    const uint64_t stopped_at = route.effects("a/"), before = route.effects("b/");
    EXPECT_TRUE(
        eventually([&] { return route.effects("a/") != stopped_at || route.effects("b/") >= before + 3; }));
    EXPECT_EQ(route.effects("a/"), stopped_at);
  }
}

TEST_F(IndirectRoutes, AClaimCannotBorrowAnotherTeamsLease) {
  Client team = connect({"job:a/"}), other = connect({"job:b/"});
  coord::Step open = board::make_step("a/k", board::Open{});
  open.claim = {step_lease(other), 1};
  EXPECT_EQ(send(team, open).error().code, Code::NOT_FOUND);
  open.claim = {step_lease(team), 1};
  EXPECT_TRUE(send(team, open));
}

TEST_F(IndirectRoutes, AWorkerCannotPassOffAnotherTeamsBlobAsItsResult) {
  const auto secret = admin_.with<blob::Blobs, blob::Info>(
      [](blob::Blobs& blobs, rt::Cx& cx) { return blobs.put(cx, "secret", {.pin = "b/secret"}); });
  Client team = connect({"job:a/"});
  coord::Step open = board::make_step("a/k", board::Open{});
  open.claim = {step_lease(team), 1};
  ASSERT_TRUE(send(team, open));
  // The lane and the job's place in it have the numbers before its token.
  const board::Batch batch{
      {board::Submit{.payloads = {""}}, board::Take{open.claim, 1},
       board::Finish{.worker = open.claim, .receipt = {1, 3}, .text = secret.value().digest}},
      true};
  ASSERT_EQ(daemon::outcome(send(team, board::make_step("a/k", batch))), "ok");
  const auto result = admin_.with<jobs::Jobs, jobs::Value>(
      [](jobs::Jobs& all, rt::Cx& cx) { return all.result(cx, "a/k/1"); });
  EXPECT_TRUE(daemon::outcome(result).contains("has no pin a/k")) << daemon::outcome(result);
}

TEST_F(IndirectRoutes, AnAdministratorsListsHaveNoValues) {
  coord::Step open = board::make_step("a/k", board::Open{.tags = {"secret"}});
  open.claim = {step_lease(admin_), 1};
  ASSERT_TRUE(send(admin_, open));
  const board::Batch batch{
      {board::Submit{.payloads = {"secret"}, .dedup_id = "secret"}, board::Take{open.claim, 1},
       board::Report{{1, 3}, board::Progress{1, "secret"}, {"secret"}},
       board::Finish{.worker = open.claim, .receipt = {1, 3}, .result = {"secret"}},
       board::SetSchedule{.name = "s", .every = 600 * kSecond, .payload = {"secret"}}},
      true};
  ASSERT_EQ(daemon::outcome(send(admin_, board::make_step("a/k", batch))), "ok");
  ASSERT_TRUE((admin_.with<coord::Locks, uint64_t>(
      [](coord::Locks& locks, rt::Cx& cx) { return locks.campaign(cx, "a/e", "secret", 0, false); })));
  Client overseer = connect({"admin"});
  for (const auto area :
       {module::Area::coord, module::Area::coord_lease, module::Area::job, module::Area::job_schedule}) {
    const Bytes first = module::system_key(area, {});
    const auto page = overseer.with<daemon::Daemons, kv::RangeReply>([&](daemon::Daemons& any, rt::Cx& cx) {
      return any.services().node.store->range(cx, {first, prefix_end(first)});
    });
    EXPECT_FALSE(page.value().entries.empty());
    EXPECT_FALSE(kv::encode(*page).contains("secret")) << static_cast<int>(area);
  }
  Client team = connect({"job", "coordinate"});
  EXPECT_PRED1(
      is_denial,
      daemon::outcome(
          send(team, {.kind = coord::Kind::election, .name = "a/e", .action = coord::Step::Action::erase})));
}

}  // namespace
}  // namespace aspen::node
