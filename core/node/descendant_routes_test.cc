// The permission table for what a job with rights makes. Each way of making a job is taken from inside a job
// that each other way has made: beyond the rights, after the attempt, and after a revocation.
#include "core/modules/daemon/test_node.h"
#include "core/modules/fleet/tree.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/revocation/revocations.h"
#include "core/modules/scope/scopes.h"

namespace aspen::node {
namespace {

using daemon::outcome;
using jobs::Jobs;
using module::Rights;
using testing::HasSubstr;

enum class Way : uint8_t { job, delayed_job, scoped_job, schedule, supervised_job, child, hook };
constexpr std::array kWayNames{"job",   "delayed_job", "scoped_job", "schedule", "supervised_job",
                               "child", "hook"};
constexpr std::array kWays{Way::job,   Way::delayed_job, Way::scoped_job, Way::schedule, Way::supervised_job,
                           Way::child, Way::hook};

Rights with_reading(const std::string& keys, const std::string& path) {
  return {.allow = {"job", "daemon", "admin", "kv-read:" + keys}, .paths = {path}};
}

class Descendants : public ClusterTest {
 protected:
  using Client = daemon::DaemonNode;
  struct Attempt {
    uint64_t worker;
    jobs::Request request;
  };

  // A job of the submitter runs, and `first_` has its ticket.
  Descendants() {
    EXPECT_EQ(make(Way::job, submitter_, "root", with_reading("ci/a", "/srv/a:rw")), "ok");
    first_.emplace(inside(take("root")));
  }

  template <typename M, typename T, typename... Parameters>
  static Result<T> call(Client& by, rt::Task<Result<T>> (M::*method)(rt::Cx&, Parameters...),
                        std::type_identity_t<Parameters>... arguments) {
    return by.with<M, T>([&](M& module, rt::Cx& cx) { return (module.*method)(cx, arguments...); });
  }
  Client connect(const std::string& ticket) { return Client(open(options(Mode::client, "", ticket))); }
  Attempt take(const std::string& kind, const jobs::WorkerOptions& settings = {
                                            .confines = true, .allow = with_reading("", "").allow}) {
    const uint64_t worker = call(host_, &Jobs::work, kind, settings).value();
    return {worker, call(host_, &Jobs::next_requests, worker).value().at(0)};
  }
  Client inside(const Attempt& attempt) {
    return connect(call(host_, &Jobs::ticket, attempt.worker, attempt.request.token).value().text);
  }
  static std::string submit(Client& by, const std::string& kind, const jobs::SubmitOptions& settings) {
    const auto send = [&](module::ModuleSet& all) {
      return all.get<Jobs>().submit(kind, {""}, false, settings);
    };
    return outcome(by.begin<std::vector<jobs::Submitted>>(send).get());
  }
  // The worker has every right, so only the workflow's own rights limit its child.
  std::string start_child(const std::string& workflow, const std::string& kind, const Rights& rights) {
    const Attempt parent = take(workflow, {.workflow = true, .turns = true});
    const auto issue = [&](module::ModuleSet& modules) {
      Jobs& all = modules.get<Jobs>();
      const uint64_t token = parent.request.token;
      all.confine(parent.worker, token, 1, rights.allow, rights.secrets, rights.paths);
      all.issue(parent.worker, token, 1, jobs::CommandKind::start, kind, "", "", "", false, 0, false, false,
                jobs::Timing::turn, 0, "");
      return all.turn(parent.worker, token);
    };
    const jobs::Action last = host_.begin<std::vector<jobs::Action>>(issue).get().value().back();
    if (last.kind == jobs::ActionKind::value) return "ok";
    return Error(static_cast<Code>(last.status), last.text).to_string();
  }

  // Makes a job of that kind with those rights. Returns "ok" or the error.
  std::string make(Way way, Client& by, const std::string& kind, const Rights& rights) {
    const auto& [allow, secrets, paths] = rights;
    jobs::SubmitOptions stated{.allow = allow, .secrets = secrets, .paths = paths};
    const std::string workflow = fmt::format("flow{}", ++workflows_);
    std::string said;
    switch (way) {
      case Way::delayed_job:
        stated.delay = 20 * kMillisecond;
        [[fallthrough]];
      case Way::job:
        return submit(by, kind, stated);
      case Way::scoped_job: {
        const Result<uint64_t> opened = call(by, &scope::Scopes::open, {.lease = 600 * kSecond});
        return opened ? outcome(call(by, &scope::Scopes::submit, *opened, kind, "", false, stated))
                      : outcome(opened);
      }
      case Way::schedule:
        return outcome(
            call(by, &Jobs::set_schedule, kind, "s", "", false,
                 {.every = jobs::board::kIntervalMin, .allow = allow, .secrets = secrets, .paths = paths}));
      case Way::supervised_job: {
        const nlohmann::json json{{"allow", allow}, {"secrets", secrets}, {"paths", paths}};
        return outcome(call(by, &daemon::Fleet::supervise, kind, {"a"}, {kind},
                            {.restarts = {"temporary"}, .settings = {"job=bytes"}, .rights = {json.dump()}}));
      }
      case Way::child:
        said = submit(by, workflow, {});
        break;
      case Way::hook:
        said = outcome(call(by, &Jobs::set_hook, workflow, "h", workflow + "/", false, {}));
        EXPECT_TRUE(admin_.put(workflow + "/key", "v"));
    }
    return said == "ok" ? start_child(workflow, kind, rights) : said;
  }
  static std::string send(Client& by, jobs::board::Operation operation) {
    const coord::Step step = jobs::board::make_step("k", jobs::board::Batch{{std::move(operation)}, true});
    return outcome(
        by.write({.transaction = {.then = {coord::to_op(step)}}, .keyspace = kv::Keyspace::system}));
  }
  void revoke_submitter() {
    ASSERT_TRUE((admin_.with<revocation::Revocations, revocation::Entry>(
        [&](auto& all, rt::Cx& cx) { return all.revoke(cx, submitter_.options.ticket); })));
  }
  jobs::Info info(const std::string& id) { return call(admin_, &Jobs::info, id).value(); }
  uint64_t ticks() { return admin_.statistics().processed; }

  Client admin_{open(options(Mode::found, "db"))};
  Client host_ = connect(admin_.ticket().value());  // of all workers
  Client submitter_ =
      connect(admin_.ticket({.allow = crypto::parse_allow(with_reading("ci/", "").allow).value()}).value());
  std::optional<Client> first_;
  int workflows_ = 0;
};

class DescendantRoutes : public Descendants, public testing::WithParamInterface<Way> {};

TEST_P(DescendantRoutes, GiveNoMoreAndEndWithTheSubmitter) {
  admin_.effects = {{daemon::EffectKind::set_timer, "t", "tick", 0, 20 * kMillisecond}};
  admin_.host();
  ASSERT_EQ(make(GetParam(), *first_, "outer", with_reading("ci/ab", "/srv/a/b")), "ok");
  const Attempt outer = take("outer");
  Client job = inside(outer);
  EXPECT_THAT(outcome(job.get("ci/a")), HasSubstr("PERMISSION_DENIED"));

  const Rights within = with_reading("ci/abc", "/srv/a/b/c");
  const std::vector<Rights> beyond{with_reading("ci/a", "/srv/a/b"),
                                   with_reading("ci/ab", "/srv/a/b/.."),
                                   with_reading("ci/ab", "/srv/a/b:rw"),
                                   {.secrets = {"PW=prod/db"}}};
  std::vector<Attempt> inner;
  for (const Way way : kWays) {
    const std::string kind = kWayNames.at(std::to_underlying(way));
    SCOPED_TRACE(kind);
    for (const Rights& rights : beyond)
      EXPECT_THAT(make(way, job, kind, rights), HasSubstr("PERMISSION_DENIED"));
    ASSERT_EQ(make(way, job, kind, within), "ok");
    const jobs::Request& got = inner.emplace_back(take(kind)).request;
    EXPECT_TRUE(got.confined);
    EXPECT_EQ(got.paths, within.paths);
    EXPECT_THAT(got.allow, testing::UnorderedElementsAreArray(within.allow));
  }
  ASSERT_EQ(job.spawn(), "ok");
  EXPECT_THAT(job.subscribe("news"), HasSubstr("PERMISSION_DENIED"));
  ASSERT_EQ(outcome(job.begin_call("do").get()), "ok");

  // What the job has made goes on, but its ticket makes nothing more.
  host_.node->post(
      [&](module::ModuleSet& all) { all.get<Jobs>().succeed(outer.worker, outer.request.token, "", false); });
  ASSERT_TRUE(eventually([&] { return outcome(job.get("ci/ab")).contains("PERMISSION_DENIED"); }));
  for (const Way way : kWays) EXPECT_THAT(make(way, job, "late", within), HasSubstr("PERMISSION_DENIED"));
  EXPECT_THAT(job.spawn("late"), HasSubstr("PERMISSION_DENIED"));
  const uint64_t before = ticks();
  EXPECT_TRUE(eventually([&] { return ticks() > before + 3; }));
  for (const Attempt& one : inner) {
    if (!one.request.id.starts_with("scoped_job")) EXPECT_EQ(info(one.request.id).state, "running");
  }

  revoke_submitter();
  for (const Attempt& one : inner)
    EXPECT_TRUE(eventually([&] { return info(one.request.id).finished_ms != 0; })) << one.request.id;
  // Another's schedule is the clock.
  const auto count = [this](const char* kind) { return call(admin_, &Jobs::list, kind, "", "")->size(); };
  const auto activity = [&] { return std::pair(count("schedule"), ticks()); };
  ASSERT_EQ(make(Way::schedule, admin_, "clock", {}), "ok");
  ASSERT_TRUE(eventually([&] { return count("clock") >= 1; }));
  const auto stopped_at = activity();
  ASSERT_TRUE(eventually([&] { return count("clock") >= 4; }));
  EXPECT_EQ(activity(), stopped_at);
}

INSTANTIATE_TEST_SUITE_P(From, DescendantRoutes, testing::ValuesIn(kWays),
                         [](const auto& row) { return kWayNames.at(std::to_underlying(row.param)); });

TEST_F(Descendants, AJobThatStatesNoRightsInheritsThemAsALimit) {
  ASSERT_EQ(submit(*first_, "k", {}), "ok");
  EXPECT_EQ(info("k/1").rights, "inherited");
  const Attempt heir = take("k");
  EXPECT_EQ(heir.request.paths, std::vector<std::string>{"/srv/a:rw"});
  EXPECT_FALSE(call(host_, &Jobs::ticket, heir.worker, heir.request.token));
  revoke_submitter();
  EXPECT_TRUE(eventually([&] { return info("k/1").state == "cancelled"; }));
  host_.node->post([&](module::ModuleSet& all) { all.get<Jobs>().release(heir.worker, heir.request.token); });
  EXPECT_THAT(outcome(call(admin_, &Jobs::retry, "k/1")), HasSubstr("was revoked; submit a new job"));
}

TEST_F(Descendants, ARevocationCancelsAnHeirThatNoWorkerHolds) {
  ASSERT_EQ(submit(admin_, "k", {}), "ok");
  ASSERT_EQ(submit(*first_, "k", {}), "ok");
  revoke_submitter();
  EXPECT_TRUE(eventually([&] { return info("k/2").state == "cancelled"; }));
  EXPECT_EQ(info("k/1").state, "ready");
}

TEST_F(Descendants, AWorkerCanRefuseAJobWithoutRights) {
  ASSERT_EQ(submit(admin_, "k", {}), "ok");
  ASSERT_EQ(submit(admin_, "k", {.confined = true}), "ok");
  EXPECT_EQ(take("k", {.confines = true, .requires_rights = true}).request.id, "k/2");
  EXPECT_THAT(outcome(call(admin_, &Jobs::result, "k/1")), HasSubstr("only jobs with rights"));
}

TEST_F(Descendants, TheLeaderRefusesWhatAModifiedClientSends) {
  namespace board = jobs::board;
  board::Submit forged{.payloads = {""}};
  EXPECT_THAT(send(*first_, forged), HasSubstr("makes no job without any"));
  EXPECT_THAT(send(*first_, board::SetSchedule{.name = "s", .every = kSecond}), HasSubstr("without any"));
  EXPECT_THAT(send(*first_, board::Spawn{.key = "a", .kind = "k"}), HasSubstr("runs no workflows"));
  forged.set_rights({});
  forged.submitter.emplace();
  EXPECT_THAT(send(*first_, forged), HasSubstr("only a member"));

  const daemon::Group group{"line",
                            daemon::supervisor_spec({"a"}, {"k"}, {.settings = {"job=bytes"}}).value()};
  const auto write = [&](daemon::Daemons& daemons, rt::Cx& cx) -> rt::Task<Result<uint64_t>> {
    daemon::Edit edit;
    edit.put(group.key(), codec::encode(group.spec));
    co_return co_await edit.commit(cx, *daemons.services().node.store);
  };
  EXPECT_THAT(outcome(first_->with<daemon::Daemons, uint64_t>(write)), HasSubstr("without any"));
}

}  // namespace
}  // namespace aspen::node
