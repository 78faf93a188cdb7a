// The permission table for the rights of a job: beyond the submitter's, beyond the worker's, after the
// attempt, after a revocation and in another store. tools/tests/job_rights_cli_test.py has the sandbox.
#include "core/modules/daemon/test_node.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/revocation/revocations.h"

namespace aspen::node {
namespace {

class JobRoutes : public ClusterTest {
 protected:
  using Client = daemon::DaemonNode;
  using Texts = std::vector<std::string>;
  using Rights = jobs::board::Rights;

  Client connect(const Texts& allowed) {
    const crypto::AllowList allow = crypto::parse_allow(allowed).value();
    return Client(open(options(Mode::client, "", admin_.ticket({.allow = allow}).value())));
  }
  // As a modified client would, without the checks of its own modules.
  static Result<kv::WriteReply> send(Client& by, const std::string& kind, const Rights& rights) {
    jobs::board::Submit submit{.payloads = {""}, .policy = {.tags = {std::string(jobs::board::kRightsTag)}}};
    submit.headers.emplace();
    submit.address.emplace();
    submit.rights.emplace(rights);
    const coord::Step step = jobs::board::make_step(kind, jobs::board::Batch{{submit}, true});
    return by.write({.transaction = {.then = {coord::to_op(step)}}, .keyspace = kv::Keyspace::system});
  }
  static uint64_t work(Client& by, const std::string& kind, const jobs::WorkerOptions& settings) {
    return by
        .with<jobs::Jobs, uint64_t>([&](jobs::Jobs& all, rt::Cx& cx) { return all.work(cx, kind, settings); })
        .value();
  }
  static jobs::Request next(Client& by, uint64_t worker) {
    const auto take = [&](jobs::Jobs& all, rt::Cx& cx) { return all.next_requests(cx, worker); };
    return by.with<jobs::Jobs, std::vector<jobs::Request>>(take).value().at(0);
  }
  std::string result_of(const std::string& id) {
    return daemon::outcome(admin_.with<jobs::Jobs, jobs::Value>(
        [&](jobs::Jobs& all, rt::Cx& cx) { return all.result(cx, id); }));
  }
  void revoke(const Client& holder) {
    ASSERT_TRUE((admin_.with<revocation::Revocations, revocation::Entry>(
        [&](auto& all, rt::Cx& cx) { return all.revoke(cx, holder.options.ticket); })));
  }

  Client admin_{open(options(Mode::found, "db"))};
};

TEST_F(JobRoutes, TheLeaderRefusesMoreThanTheSubmitterHas) {
  struct Row {
    Texts ticket;
    Rights rights;
    const char* refused;  // a part of the error; null: it is accepted
  };
  const Rights secret{.secrets = {"PW=prod/db"}};
  const std::vector<Row> rows{
      {{"job", "kv-read:ci/"}, {{"kv-read:ci/a"}}, nullptr},
      {{"job", "kv-read:ci/"}, {{"kv-read:ci"}}, "kv-read:ci"},
      {{"job", "daemon", "kv-read:ci/"}, {{"kv-write:ci/"}}, "kv-write:ci/"},
      {{"job", "call:pay "}, {{"call:pay"}}, "call:pay"},
      {{"job", "admin:a/"}, {{"admin"}}, "admin"},
      {{"job:k", "kv-read:ci/"}, {{"kv-read:ci/@store=payroll"}}, "kv-read:ci/@store=payroll"},
      {{"job:k", "kv-read:ci/@store=payroll"}, {{"kv-read:ci/"}}, "kv-read:ci/"},
      {{"job:k", "kv-read:ci/@store=payroll"}, {{"kv-read:ci/@store=payroll"}}, nullptr},
      {{"job", "kv-read:secrets/prod/secret/db", "call:secrets/prod/keeper"}, secret, nullptr},
      {{"job", "kv-read:secrets/prod/secret/web", "call"}, secret, "the secret prod/db"},
      {{"job", "kv-read"}, secret, "call:secrets/prod/keeper"},
  };
  for (const Row& row : rows) {
    Client submitter = connect(row.ticket);
    const std::string said = daemon::outcome(send(submitter, "k", row.rights));
    EXPECT_THAT(said, testing::HasSubstr(row.refused != nullptr ? row.refused : "ok"));
    EXPECT_EQ(said.contains("PERMISSION_DENIED"), row.refused != nullptr) << said;
  }
}

TEST_F(JobRoutes, ARetryLendsNobodyTheSubmittersRights) {
  Client submitter = connect({"job", "kv-read:ci/"}), other = connect({"job"});
  ASSERT_TRUE(send(submitter, "k", {{"kv-read:ci/"}}));
  ASSERT_TRUE(send(submitter, "k", {.paths = {"/srv"}}));
  const auto retry = [](Client& by, const char* id) {
    return daemon::outcome(by.with<jobs::Jobs>([id](jobs::Jobs& all, rt::Cx& cx) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await all.cancel(cx, id));
      co_return co_await all.retry(cx, id);
    }));
  };
  EXPECT_THAT(retry(other, "k/1"), testing::StartsWith("PERMISSION_DENIED"));
  EXPECT_EQ(retry(other, "k/2"), "ok");
  EXPECT_EQ(retry(submitter, "k/1"), "ok");
  EXPECT_EQ(retry(admin_, "k/1"), "ok");
}

TEST_F(JobRoutes, AJobFailsIfItAsksForMoreThanItsWorkerAllows) {
  Client host = connect({"job", "kv-read:ci/"});
  work(host, "k", {.confines = true, .allow = {"kv-read:ci/a", "kv-write:ci/"}});
  ASSERT_TRUE(send(admin_, "k", {{"kv-read:ci/b"}}));
  ASSERT_TRUE(send(admin_, "k", {{"kv-write:ci/"}}));
  ASSERT_TRUE(send(admin_, "k", {.secrets = {"PW=prod/db"}}));
  EXPECT_THAT(result_of("k/1"), testing::ContainsRegex("kv-read:ci/b.*worker's `allow`"));
  EXPECT_THAT(result_of("k/2"), testing::ContainsRegex("kv-write:ci/.*worker's ticket"));
  EXPECT_THAT(result_of("k/3"), testing::ContainsRegex("secret prod/db.*worker's `allow`"));
}

TEST_F(JobRoutes, AWorkerThatDoesNotConfinePassesOverAJobWithRights) {
  ASSERT_TRUE(send(admin_, "k", {}));
  ASSERT_TRUE(admin_
                  .begin<std::vector<jobs::Submitted>>([](module::ModuleSet& all) {
                    return all.get<jobs::Jobs>().submit("k", {""}, false, {});
                  })
                  .get());
  EXPECT_EQ(next(admin_, work(admin_, "k", {})).id, "k/2");
  EXPECT_TRUE(next(admin_, work(admin_, "k", {.confines = true})).confined);
}

TEST_F(JobRoutes, ATicketEndsWithItsAttempt) {
  Client host = connect({"job", "kv-read", "invite"});
  const uint64_t worker = work(host, "k", {.confines = true, .allow = {"kv-read"}});
  ASSERT_TRUE(send(admin_, "k", {{"kv-read:ci/"}}));
  for (const bool cancels : {false, true}) {  // the second attempt is the retry
    const uint64_t token = next(host, worker).token;
    const auto ticket = host.with<jobs::Jobs, jobs::AttemptTicket>(
        [&](jobs::Jobs& all, rt::Cx& cx) { return all.ticket(cx, worker, token); });
    Client job(open(options(Mode::client, "", ticket.value().text)));
    EXPECT_EQ(daemon::outcome(job.get("ci/a")), "ok");
    EXPECT_THAT(daemon::outcome(job.get("other")), testing::HasSubstr("PERMISSION_DENIED"));
    const auto end = [&](jobs::Jobs& all, rt::Cx& cx) -> rt::Task<Result<jobs::Cancelled>> {
      if (cancels) co_return co_await all.cancel(cx, "k/1");
      all.fail(worker, token, "once more");
      co_return jobs::Cancelled();
    };
    ASSERT_TRUE((host.with<jobs::Jobs, jobs::Cancelled>(end)));
    ASSERT_TRUE(eventually([&] { return daemon::outcome(job.get("ci/a")).contains("PERMISSION_DENIED"); }));
  }
  const auto list = [](revocation::Revocations& all, rt::Cx& cx) { return all.list(cx); };
  EXPECT_TRUE((admin_.with<revocation::Revocations, std::vector<revocation::Entry>>(list).value().empty()));
}

TEST_F(JobRoutes, ARevocationEndsRunningAndWaitingJobs) {
  Client submitter = connect({"job", "kv-read"});
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(send(submitter, "k", {{"kv-read:ci/"}}));
  const uint64_t worker = work(admin_, "k", {.confines = true, .allow = {"kv-read"}});
  EXPECT_EQ(next(admin_, worker).id, "k/1");
  revoke(submitter);
  for (const char* id : {"k/1", "k/2"})
    EXPECT_THAT(result_of(id), testing::HasSubstr("submitted it was revoked"));
  EXPECT_TRUE(next(admin_, worker).cancel);
}

TEST(JobRights, InANamedStoreTheyNameThatStore) {
  const crypto::Membership ticket{.roles = crypto::kRoleClient,
                                  .allow = crypto::parse_allow({"kv-read:ci/@store=a"}).value()};
  const jobs::board::Rights rights{{"kv-read:ci/"}};
  EXPECT_TRUE(require_rights(ticket, rights, "a", "submitter's"));
  for (const char* store : {"", "b"}) EXPECT_FALSE(require_rights(ticket, rights, store, "submitter's"));
  EXPECT_EQ(module::allow_in_store(rights.allow, "a").value(), ticket.allow);
}

}  // namespace
}  // namespace aspen::node
