#include "core/modules/restore/restores.h"

#include <gmock/gmock.h>

#include "core/backup/backups.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/monitor/monitor.h"
#include "core/modules/revocation/revocations.h"
#include "core/node/test_cluster.h"

namespace aspen::restore {
namespace {

using node::Mode;
using node::TestNode;
using testing::HasSubstr;

class RestoresTest : public node::ClusterTest {
 protected:
  template <typename M, typename T, typename... Parameters>
  static Result<T> call(TestNode& node, rt::Task<Result<T>> (M::*method)(rt::Cx&, Parameters...),
                        std::type_identity_t<Parameters>... arguments) {
    return node.with<M, T>([&](M& module, rt::Cx& cx) { return (module.*method)(cx, arguments...); });
  }
  void back_up(TestNode& node) const {
    ASSERT_TRUE(node::wait_for<node::BackupManifest>(
        [&](auto done) { node.node->backup({.dir = backup_}, 0, done); }));
  }

  const std::string backup_ = root_.path("backup");
};

TEST_F(RestoresTest, ALogBringsTheBlobsThatItNamesAlsoAcrossPages) {
  TestNode from = open(options(Mode::embedded, "from"));
  constexpr size_t kBlobs = 20;
  Bytes record(eventlog::kPageBytes - 650, '-');
  for (size_t i = 0; i < kBlobs; ++i) record += call(from, &blob::Blobs::put, std::to_string(i), {})->digest;
  ASSERT_TRUE(call(from, &blob::Blobs::put, "not named", {}));
  const auto append = [&](eventlog::EventLogs& logs, rt::Cx& cx) -> rt::Task<Result<>> {
    auto appended = logs.append("orders", {record}, {});
    ASPEN_CO_CHECK(co_await appended(cx));
    co_return Result<>();
  };
  ASSERT_TRUE(from.with<eventlog::EventLogs>(append));
  back_up(from);

  TestNode to = open(options(Mode::embedded, "to"));
  const Result<Restored> restored = call(to, &Restores::restore_log, "orders", backup_, "");
  ASSERT_TRUE(restored) << restored.error().to_string();
  EXPECT_EQ(call(to, &blob::Blobs::list, "")->size(), kBlobs);
  EXPECT_EQ(call(to, &Restores::restore_log, "orders", backup_, "").error().code, Code::ALREADY_EXISTS);
  EXPECT_THAT(call(to, &Restores::restore_log, "orders", "s3://bucket/path", "new").error().message,
              HasSubstr("URL"));
}

TEST_F(RestoresTest, KeptTicketsAdmitClientsWhenItIsWholeButNoOldMember) {
  std::vector<TestNode> old = cluster(2);
  ASSERT_TRUE(old[0].put("key", "saved"));
  back_up(old[0]);
  for (TestNode& member : old) member.close();

  node::NodeOptions first = options(Mode::join, "new0", ticket_);
  first.listen = old[0].facts.address;
  first.restore_from = backup_;
  first.expect = 2;
  EXPECT_THAT(try_open(first).error().message, HasSubstr("keep_tickets"));
  first.keep_tickets = true;
  TestNode founder = open(first);
  node::NodeOptions early = options(Mode::client, "", *founder.ticket());
  early.open_timeout = 2 * kSecond;
  ASSERT_FALSE(try_open(early));
  early.during_restore = true;
  TestNode administrator = open(early);
  EXPECT_THAT(call(administrator, &monitor::Monitor::health)->problems,
              testing::Contains(HasSubstr("being restored: 1 of 2 members have joined")));
  EXPECT_FALSE(call(founder, &monitor::Monitor::ready));

  const TestNode second = open(options(Mode::join, "new1", ticket_));
  TestNode client = open(options(Mode::client, "", ticket_));
  EXPECT_EQ(client.value("key"), "saved");
  EXPECT_EQ(call(client, &revocation::Revocations::list)->size(), old.size());
}

TEST_F(RestoresTest, NoIdIsIssuedInTwoHistories) {
  std::set<std::string> issued;
  const auto issue = [&](TestNode& node) {
    const auto submit = [](jobs::Jobs& jobs, rt::Cx& cx) -> rt::Task<Result<std::string>> {
      ASPEN_CO_TRY(const auto made, co_await jobs.submit("order", {"x"}, false, {})(cx));
      co_return made.at(0).id;
    };
    EXPECT_TRUE(issued.insert(node.with<jobs::Jobs, std::string>(submit).value()).second);
  };
  TestNode first = open(options(Mode::embedded, "first"));
  issue(first);
  back_up(first);
  issue(first);
  for (const char* name : {"second", "third"}) {
    node::NodeOptions restoring = options(Mode::embedded, name);
    restoring.restore_from = backup_;
    TestNode restored = open(restoring);
    issue(restored);
  }
}

TEST_F(RestoresTest, ARestoredLogKeepsRecordsThatHaveAgedSinceTheBackup) {
  constexpr DurationNs kAge = 2 * kSecond;
  TestNode node = open(options(Mode::embedded, "node"));
  const auto append = [&](eventlog::EventLogs& logs, rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await logs.configure(cx, "orders", {.age_max = kAge}));
    auto appended = logs.append("orders", {"old"}, {});
    ASPEN_CO_CHECK(co_await appended(cx));
    co_return Result<>();
  };
  const auto first_of = [&](const char* name) { return call(node, &eventlog::EventLogs::info, name)->first; };
  ASSERT_TRUE(node.with<eventlog::EventLogs>(append));
  back_up(node);
  ASSERT_TRUE(eventually([&] { return first_of("orders") == 1; }));
  ASSERT_TRUE(call(node, &Restores::restore_log, "orders", backup_, "copy"));
  EXPECT_EQ(first_of("copy"), 0U);
  EXPECT_TRUE(eventually([&] { return first_of("copy") == 1; }));
}

}  // namespace
}  // namespace aspen::restore
