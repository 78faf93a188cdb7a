// Event logs on whole nodes.
#include "core/modules/eventlog/event_logs.h"

#include <filesystem>

#include "core/backup/backups.h"
#include "core/base/codes.h"
#include "core/node/test_cluster.h"
#include "core/node/verify.h"

namespace aspen::eventlog {
namespace {

namespace fs = std::filesystem;
using node::Mode;
using node::TestNode;
using Texts = std::vector<Bytes>;

// Calls a method of the module, and waits.
template <typename T, typename... Parameters, typename... Arguments>
Result<T> call(TestNode& node, rt::Task<Result<T>> (EventLogs::*method)(rt::Cx&, Parameters...),
               Arguments... arguments) {
  return node.with<EventLogs, T>(
      [&](EventLogs& logs, rt::Cx& cx) { return (logs.*method)(cx, arguments...); });
}

Result<Appended> append(TestNode& node, const std::string& name, const Texts& records,
                        const AppendOptions& options = {}, DurationNs timeout = node::kCallTimeout) {
  const auto task = [&](EventLogs& logs, rt::Cx& cx) -> rt::Task<Result<Appended>> {
    auto appending = logs.append(name, records, options);
    co_return co_await appending(cx);
  };
  return node.with<EventLogs, Appended>(task, timeout);
}

Result<Texts> read_all(TestNode& node, const std::string& name,
                       const ReadOptions& options = {.from = From::first}) {
  ASPEN_TRY(const uint64_t reader, call(node, &EventLogs::open_reader, name, options));
  for (Texts all;;) {
    ASPEN_TRY(const std::vector<Record> batch, call(node, &EventLogs::next_records, reader));
    if (batch.empty()) return all;
    for (const Record& record : batch) all.push_back(record.data);
  }
}

Texts numbered(size_t count) {
  Texts records;
  for (size_t i = 0; i < count; ++i) records.push_back(fmt::format("{:0200}", i));
  return records;
}

template <typename T>
Code code_of(const Result<T>& result) {
  return result ? Code::OK : result.error().code;
}

class EventLogsTest : public node::ClusterTest {
 protected:
  std::vector<fs::path> files(const std::string& node, const std::string& extension) {
    std::vector<fs::path> found;
    for (const auto& file : fs::directory_iterator(root_.path(node + "/logs"))) {
      if (file.path().extension() == extension) found.push_back(file.path());
    }
    std::ranges::sort(found);
    return found;
  }
  static void flip(const fs::path& path, std::streamoff at) {
    std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
    const auto byte = static_cast<char>(file.seekg(at).get() ^ 4);
    file.seekp(at).put(byte);
  }
  static uint64_t count(TestNode& node, const char* counter) {
    return node.status()["modules"]["event_logs"][counter];
  }
  static bool has_replicas(TestNode& node, const std::string& name, size_t replicas) {
    return eventually(
        [&] { return call(node, &EventLogs::info, name).value_or(Info{}).nodes.size() == replicas; });
  }
  std::string damage_in(const std::string& name) {
    const auto report = node::verify_directory(root_.path(name), [] { return false; });
    return report.value().damage ? report->damage->message : "";
  }
};

TEST_F(EventLogsTest, AnEmbeddedLogKeepsRecordsCursorsAndProducers) {
  TestNode node = open(options(Mode::embedded, "a"));
  EXPECT_EQ(read_all(node, "orders").value(), Texts{});
  EXPECT_EQ(code_of(call(node, &EventLogs::info, "orders")), Code::NOT_FOUND);
  EXPECT_EQ(append(node, "orders", {"a", ""}, {.producer = "p", .sequence = 1}).value().offset, 0u);
  const Result<Appended> late = append(node, "orders", {"x"}, {.conditional = true, .expected_offset = 1});
  EXPECT_EQ(code_of(late), code::FENCED);
  EXPECT_EQ(late.error().revision, 2u);
  EXPECT_EQ(append(node, "orders", {"c"}, {.conditional = true, .expected_offset = 2}).value().end, 3u);
  ASSERT_TRUE(call(node, &EventLogs::save_cursor, "orders", "billing", 2, 0));
  EXPECT_EQ(code_of(call(node, &EventLogs::save_cursor, "orders", "billing", 4, 0)), Code::INVALID_ARGUMENT);
  EXPECT_EQ(code_of(append(node, "a b", {"x"})), Code::INVALID_ARGUMENT);
  EXPECT_EQ(code_of(append(node, "orders", {Bytes(kRecordBytesMax + 1, 'x')})), Code::LIMIT_EXCEEDED);
  EXPECT_EQ(
      code_of(call(node, &EventLogs::configure, "orders", LogOptions{.durability = Durability::memory})),
      Code::INVALID_ARGUMENT);
  node.close();
  reopen(node);
  EXPECT_EQ(append(node, "orders", {"a", ""}, {.producer = "p", .sequence = 1}).value().duplicates, 2u);
  EXPECT_EQ(call(node, &EventLogs::producer, "orders", "p").value().sequence, 2u);
  EXPECT_EQ(read_all(node, "orders").value(), (Texts{"a", "", "c"}));
  EXPECT_EQ(read_all(node, "orders", {.from = From::cursor, .cursor = "billing"}).value(), Texts{"c"});
  const WallNs last = call(node, &EventLogs::read, "orders", ReadOptions{.offset = 2}).value().at(0).time;
  EXPECT_EQ(read_all(node, "orders", {.from = From::time, .time = last}).value(), Texts{"c"});
  const uint64_t id = call(node, &EventLogs::list, "").value().at(0).id;
  ASSERT_TRUE(call(node, &EventLogs::erase, "orders"));
  EXPECT_TRUE(eventually([&] { return files("a", ".state").empty(); }));
  EXPECT_EQ(append(node, "orders", {"new"}).value().offset, 0u);
  EXPECT_NE(call(node, &EventLogs::info, "orders").value().id, id);
}

TEST_F(EventLogsTest, NewDataUnderOldNumbersIsToldFromAResend) {
  TestNode node = open(options(Mode::embedded, "a"));
  AppendOptions again{.producer = "p", .sequence = 1, .changed_resend = "refuse"};
  ASSERT_TRUE(append(node, "log", numbered(100), again));
  EXPECT_EQ(append(node, "log", numbered(101), again).value().records, 1u);
  Texts changed = numbered(102);
  changed[90] = "new";
  for (const Texts& records : {Texts{"new"}, changed}) {
    const Result<Appended> refused = append(node, "log", records, again);
    ASSERT_EQ(code_of(refused), Code::ALREADY_EXISTS);
    EXPECT_EQ(refused.error().applied, Applied::NO);
  }
  EXPECT_EQ(read_all(node, "log").value(), numbered(101));
  EXPECT_EQ(append(node, "log", {"new"}, {.producer = "p", .sequence = 1, .changed_resend = "skip"})
                .value()
                .duplicates,
            1u);
  ASSERT_TRUE(call(node, &EventLogs::trim, "log", 100, 0));
  EXPECT_EQ(code_of(append(node, "log", changed, again)), Code::ALREADY_EXISTS);
  again.changed_resend = "skip";
  EXPECT_EQ(append(node, "log", numbered(101), again).value().duplicates, 101u);
  again.changed_resend = "keep";
  EXPECT_EQ(code_of(append(node, "log", {"x"}, again)), Code::INVALID_ARGUMENT);
}

TEST_F(EventLogsTest, NewDataIsRefusedAmongOtherProducers) {
  TestNode node = open(options(Mode::embedded, "a"));
  const auto send = [&](const std::string& producer, uint64_t sequence, const Texts& records) {
    return code_of(append(node, "log", records,
                          {.producer = producer, .sequence = sequence, .changed_resend = "refuse"}));
  };
  for (const std::string_view run : {"old", "new", "old"}) {
    for (uint64_t sequence = 1; sequence <= 3; ++sequence) {
      for (const char* producer : {"a", "b"}) {
        EXPECT_EQ(send(producer, sequence, {fmt::format("{} {}{}", run, producer, sequence)}),
                  run == "old" ? Code::OK : Code::ALREADY_EXISTS);
      }
    }
  }
  EXPECT_EQ(send("a", 2, {"new", "old a3", "new"}), Code::ALREADY_EXISTS);
  EXPECT_EQ(send("a", 2, {"old a2", "new", "new"}), Code::ALREADY_EXISTS);
  EXPECT_EQ(send("a", 1, {"old a2", "old a1"}), Code::ALREADY_EXISTS);
  EXPECT_EQ(send("a", 1, {"old a1"}), Code::OK);
  EXPECT_EQ(send("a", 2, {"old a1"}), Code::ALREADY_EXISTS);
  EXPECT_EQ(read_all(node, "log").value().size(), 6u);

  // The originals are now beyond the first scan.
  ASSERT_TRUE(append(node, "log", numbered(6000)));
  EXPECT_EQ(send("a", 10, {"old a10"}), Code::OK);
  EXPECT_EQ(send("a", 1, {"old a1", "old a2", "old a3"}), Code::OK);
  EXPECT_EQ(send("a", 7, {"in a gap"}), Code::ALREADY_EXISTS);
}

TEST_F(EventLogsTest, RetentionRemovesRecordsAndFilesAndSaysSo) {
  TestNode node = open(options(Mode::embedded, "a"));
  ASSERT_TRUE(append(node, "log", numbered(400)));
  EXPECT_TRUE(eventually([&] { return files("a", ".pages").size() == 11; }));
  EXPECT_EQ(call(node, &EventLogs::configure, "log", LogOptions{.records_max = 300}).value().first, 100u);
  const Result<Texts> removed = read_all(node, "log", {.offset = 99});
  EXPECT_EQ(code_of(removed), Code::COMPACTED);
  EXPECT_EQ(removed.error().revision, 100u);
  EXPECT_EQ(call(node, &EventLogs::trim, "log", 150, 0).value().first, 150u);
  EXPECT_EQ(call(node, &EventLogs::configure, "log", LogOptions{.bytes_max = 2100}).value().first, 390u);
  EXPECT_TRUE(eventually([&] { return files("a", ".pages").size() == 2; }));
  EXPECT_EQ(read_all(node, "log").value().size(), 10u);
  EXPECT_EQ(call(node, &EventLogs::configure, "log", LogOptions{.age_max = 1}).value().first, 400u);
}

TEST_F(EventLogsTest, OnlyALogInMemoryEndsWithItsNode) {
  TestNode node = open(options(Mode::embedded, "a"));
  ASSERT_TRUE(call(node, &EventLogs::configure, "lazy",
                   LogOptions{.durability = Durability::interval, .sync_interval = 3600 * kSecond}));
  ASSERT_TRUE(call(node, &EventLogs::configure, "memory", LogOptions{.durability = Durability::memory}));
  ASSERT_TRUE(append(node, "lazy", {"kept"}));
  ASSERT_TRUE(append(node, "memory", numbered(100)));
  EXPECT_EQ(read_all(node, "memory").value(), numbered(100));
  EXPECT_TRUE(files("a", ".pages").empty());
  fs::copy(root_.path("a"), root_.path("killed"), fs::copy_options::recursive);
  TestNode again = open(options(Mode::embedded, "killed"));
  EXPECT_EQ(read_all(again, "lazy").value(), Texts{"kept"});
  EXPECT_EQ(append(again, "memory", {"first"}).value().offset, 0u);
}

TEST_F(EventLogsTest, WithoutAnotherReplicaDamageIsReportedAndPassedOver) {
  TestNode node = open(options(Mode::embedded, "a"));
  ASSERT_TRUE(append(node, "log", numbered(100)));
  node.close();
  EXPECT_EQ(damage_in("a"), "");
  flip(files("a", ".pages").at(0), 100);
  EXPECT_TRUE(damage_in("a").contains("does not match its checksum"));
  reopen(node);
  const Result<Texts> damaged = read_all(node, "log");
  EXPECT_EQ(code_of(damaged), Code::CORRUPT);
  EXPECT_TRUE(damaged.error().message.ends_with("read on from offset 5")) << damaged.error().message;
  EXPECT_EQ(read_all(node, "log", {.offset = 5}).value().size(), 95u);
}

TEST_F(EventLogsTest, AnOffsetOfADeletedLogIsNotTakenForOneOfItsSuccessor) {
  std::vector<TestNode> nodes = cluster(1);
  TestNode client = open(options(Mode::client, "", ticket_));
  const ReadOptions at_cursor{.from = From::cursor, .cursor = "c"};
  ASSERT_TRUE(append(nodes[0], "log", numbered(3)));
  const uint64_t old = call(client, &EventLogs::read, "log", at_cursor).value().at(0).log_id;
  ASSERT_TRUE(call(nodes[0], &EventLogs::erase, "log"));
  EXPECT_EQ(code_of(append(client, "log", {"x"}, {.log_id = old})), Code::NOT_FOUND);
  EXPECT_EQ(code_of(call(client, &EventLogs::info, "log")), Code::NOT_FOUND);  // it has not created one
  EXPECT_EQ(code_of(read_all(client, "log", {.log_id = old})), Code::NOT_FOUND);

  ASSERT_TRUE(append(nodes[0], "log", numbered(5)));
  const uint64_t id = call(nodes[0], &EventLogs::trim, "log", 1, 0).value().id;
  for (TestNode* node : {&nodes[0], &client}) {
    EXPECT_EQ(code_of(call(*node, &EventLogs::save_cursor, "log", "c", 2, old)), Code::NOT_FOUND);
    EXPECT_EQ(code_of(call(*node, &EventLogs::trim, "log", 2, old)), Code::NOT_FOUND);
    EXPECT_EQ(code_of(read_all(*node, "log", {.offset = 2, .log_id = old})), Code::NOT_FOUND);
    EXPECT_EQ(code_of(read_all(*node, "log", {.offset = 0, .log_id = old})), Code::NOT_FOUND);
    EXPECT_EQ(code_of(read_all(*node, "log", {.offset = 0, .log_id = id})), Code::COMPACTED);
  }
  const Result<> stale = call(client, &EventLogs::save_cursor, "log", "c", 2, 0);
  ASSERT_EQ(code_of(stale), Code::NOT_FOUND);
  EXPECT_EQ(stale.error().applied, Applied::NO);
  EXPECT_EQ(read_all(client, "log", at_cursor).value().size(), 4u);
  EXPECT_TRUE(call(client, &EventLogs::save_cursor, "log", "c", 2, 0));

  // Appends that share a batch with a refused one are stored all the same, in order.
  const auto together = [&](EventLogs& logs, rt::Cx& cx) -> rt::Task<Result<Texts>> {
    std::vector<module::Ordered<Appended>> sent;
    for (const uint64_t log_id : std::vector<uint64_t>{0, 0, old, 0, id, old, 0})
      sent.push_back(logs.append("log", {"x"}, {.log_id = log_id}));
    Texts outcomes;
    for (module::Ordered<Appended>& one : sent) {
      const Result<Appended> done = co_await one(cx);
      outcomes.push_back(done ? std::to_string(done->offset) : "refused");
    }
    co_return outcomes;
  };
  EXPECT_EQ((client.with<EventLogs, Texts>(together).value()),
            (Texts{"5", "6", "refused", "7", "8", "refused", "9"}));
}

TEST_F(EventLogsTest, AClientFollowsThroughTheLossOfTheLeader) {
  std::vector<TestNode> nodes = cluster(3);
  TestNode client = open(options(Mode::client, "", ticket_));
  const uint64_t reader =
      call(client, &EventLogs::open_reader, "log", ReadOptions{.from = From::end, .follow = true}).value();
  ASSERT_TRUE(append(nodes[1], "log", {"one"}));
  EXPECT_EQ(call(client, &EventLogs::next_records, reader).value().at(0).data, "one");
  const Info info = call(client, &EventLogs::info, "log").value();
  EXPECT_EQ(info.nodes.size(), 3u);
  const auto leads = [&](const TestNode& node) { return node.facts.id == info.leader->to_string(); };
  std::iter_swap(nodes.begin(), std::ranges::find_if(nodes, leads));
  auto waiting = std::async([&] { return call(client, &EventLogs::next_records, reader); });
  nodes[0].close();
  EXPECT_EQ(append(client, "log", {"two"}).value().offset, 1u);
  EXPECT_EQ(waiting.get().value().at(0).data, "two");
  nodes[1].close();
  EXPECT_TRUE(eventually([&] { return count(nodes[2], "leading") == 0; }));
  const Result<Appended> refused = append(nodes[2], "log", {"three"}, {}, 600 * kMillisecond);
  EXPECT_EQ(code_of(refused), Code::DEADLINE_EXCEEDED);
  EXPECT_TRUE(refused.error().message.contains("no quorum")) << refused.error().message;
}

TEST_F(EventLogsTest, IdleLogsGoQuietAlsoWithoutAMember) {
  std::vector<TestNode> nodes = cluster(3);
  const Texts names{"a", "b", "c"};
  const auto are_quiet = [&](size_t members) {
    return eventually([&] {
      uint64_t leading = 0, quiet = 0;
      for (TestNode& node : std::span(nodes).first(members)) {
        leading += count(node, "leading");
        quiet += count(node, "replicas_quiet");
      }
      return leading == names.size() && quiet == members * names.size();
    });
  };
  for (size_t i = 0; i < names.size(); ++i) ASSERT_TRUE(append(nodes[i], names[i], numbered(20)));
  EXPECT_TRUE(are_quiet(3));
  nodes[2].close();
  for (const Bytes& name : names) EXPECT_EQ(append(nodes[0], name, {"later"}).value().offset, 20u);
  EXPECT_TRUE(are_quiet(2));
  EXPECT_EQ(count(nodes[0], "under_replicated") + count(nodes[1], "under_replicated"), names.size());
  reopen(nodes[2]);
  EXPECT_TRUE(are_quiet(3));
  for (TestNode& node : nodes) EXPECT_TRUE(eventually([&] { return count(node, "degraded") == 0; }));
  for (const Bytes& name : names) EXPECT_EQ(read_all(nodes[2], name).value().size(), 21u);
}

TEST_F(EventLogsTest, DamagedReplicasRepairFromEachOther) {
  std::vector<TestNode> nodes = cluster(3);
  ASSERT_TRUE(append(nodes[0], "log", numbered(200)));
  EXPECT_TRUE(
      eventually([&] { return files("1", ".pages").size() == 5 && files("2", ".pages").size() == 5; }));
  nodes[2].close();
  for (const fs::path& copy : files("2", ".state")) flip(copy, 20);
  flip(files("0", ".pages").at(0), 100);
  reopen(nodes[2]);
  EXPECT_EQ(read_all(nodes[0], "log").value(), numbered(200));
  EXPECT_TRUE(eventually([&] { return count(nodes[2], "replicas_rebuilt_total") == 1; }));
  EXPECT_TRUE(has_replicas(nodes[0], "log", 3));
  EXPECT_TRUE(eventually([&] { return count(nodes[0], "damage_found_total") == 1; }));
  EXPECT_GE(count(nodes[0], "pages_repaired_total"), 1u);
  nodes[1].close();
  flip(files("1", ".pages").at(1), 100);
  reopen(nodes[1]);
  EXPECT_TRUE(eventually([&] { return count(nodes[1], "pages_repaired_total") == 1; }));
  for (TestNode& node : nodes) node.close();
  for (const char* name : {"0", "1", "2"}) EXPECT_EQ(damage_in(name), "");
}

TEST_F(EventLogsTest, ABackupIsRestoredAndItsLogsSpreadAndShrink) {
  TestNode source = open(options(Mode::found, "source"));
  TestNode client = open(options(Mode::client, "", source.ticket().value()));
  ASSERT_TRUE(append(client, "log", numbered(300), {.producer = "p", .sequence = 1}));
  ASSERT_TRUE(call(client, &EventLogs::trim, "log", 100, 0));
  ASSERT_TRUE(node::wait_for<node::BackupManifest>([&](auto done) {
    client.node->backup({.dir = root_.path("backup")}, node::kCallTimeout, std::move(done));
  }));
  EXPECT_EQ(damage_in("backup"), "");
  node::NodeOptions restoring = options(Mode::found, "0");
  restoring.restore_from = root_.path("backup");
  TestNode restored = open(restoring);
  EXPECT_EQ(append(restored, "log", numbered(301), {.producer = "p", .sequence = 1}).value().records, 1u);
  TestNode joined = open(options(Mode::join, "1", restored.ticket().value()));
  EXPECT_TRUE(has_replicas(joined, "log", 2));
  EXPECT_EQ(files("1", ".pages").size(), 6u);
  ASSERT_TRUE(call(joined, &EventLogs::configure, "log", LogOptions{.replicas = 1}));
  EXPECT_TRUE(eventually([&] { return count(joined, "replicas") == 0 && files("1", ".pages").empty(); }));
  const Texts all = numbered(301);
  EXPECT_EQ(read_all(joined, "log").value(), Texts(all.begin() + 100, all.end()));
}

TEST_F(EventLogsTest, AStaleBackupLeavesOutALogWhoseReplicasAreLost) {
  auto nodes = cluster(3);
  ASSERT_TRUE(call(nodes[0], &EventLogs::configure, "lost", LogOptions{.replicas = 1}));
  ASSERT_TRUE(append(nodes[0], "lost", {"x"}));
  TestNode& survivor = nodes[count(nodes[0], "replicas") == 0 ? 0 : 1];
  ASSERT_TRUE(survivor.put("key", "value"));
  for (TestNode& other : nodes) {
    if (&other != &survivor) other.close();
  }
  const auto manifest = node::wait_for<node::BackupManifest>([&](auto done) {
    survivor.node->backup({.dir = root_.path("backup"), .stale = true}, 0, std::move(done));
  });
  ASSERT_TRUE(manifest) << manifest.error().to_string();
  EXPECT_EQ(damage_in("backup"), "");
}

TEST_F(EventLogsTest, TicketsLimitWhatIsReadAndWritten) {
  TestNode member = open(options(Mode::found, "a"));
  for (const char* name : {"app/in", "other"}) ASSERT_TRUE(append(member, name, {"x"}));
  const auto holder = [&](const std::string& entry) {
    return open(options(Mode::client, "",
                        member.ticket({.allow = crypto::parse_allow(Texts{entry}).value()}).value()));
  };
  TestNode reader = holder("log-read:app/");
  EXPECT_EQ(read_all(reader, "app/in").value(), Texts{"x"});
  EXPECT_TRUE(call(reader, &EventLogs::save_cursor, "app/in", "mine", 1, 0));
  EXPECT_EQ(call(reader, &EventLogs::list, "").value().size(), 1u);
  EXPECT_EQ(code_of(read_all(reader, "other")), Code::PERMISSION_DENIED);
  EXPECT_EQ(code_of(append(reader, "app/in", {"y"})), Code::PERMISSION_DENIED);
  EXPECT_EQ(code_of(call(reader, &EventLogs::trim, "app/in", 1, 0)), Code::PERMISSION_DENIED);
  EXPECT_EQ(code_of(call(reader, &EventLogs::erase, "app/in")), Code::PERMISSION_DENIED);
  TestNode writer = holder("log-write:app/");
  EXPECT_TRUE(append(writer, "app/new", {"y"}));
  EXPECT_EQ(code_of(append(writer, "other", {"y"})), Code::PERMISSION_DENIED);
  EXPECT_EQ(code_of(read_all(writer, "app/in")), Code::PERMISSION_DENIED);
  TestNode admin = holder("admin");
  EXPECT_EQ(code_of(read_all(admin, "app/in")), Code::PERMISSION_DENIED);
  EXPECT_TRUE(call(admin, &EventLogs::erase, "app/in"));
}

TEST_F(EventLogsTest, AQuotaLimitsTheLogsOfItsPrefixTogether) {
  TestNode member = open(options(Mode::found, "a"));
  ASSERT_TRUE(member.run(
      {.kind = kv::Command::Kind::quota_set, .prefix = "a/", .bytes_max = 100'000, .covers_all = true}));
  const Texts record{Bytes(40'000, 'x')};
  ASSERT_TRUE(append(member, "a/one", record));
  EXPECT_EQ(code_of(append(member, "a/two", record)), Code::QUOTA_EXCEEDED);
  EXPECT_TRUE(append(member, "b/one", {Bytes(200'000, 'x')}));
  ASSERT_TRUE(call(member, &EventLogs::erase, "a/one"));
  EXPECT_TRUE(append(member, "a/two", record));

  const auto save = [&](size_t number) {
    return call(member, &EventLogs::save_cursor, "a/two", fmt::format("{:0255}", number), 0, 0);
  };
  size_t cursors = 0;
  while (cursors < 400 && save(cursors)) ++cursors;
  EXPECT_EQ(code_of(save(cursors)), Code::QUOTA_EXCEEDED);
  EXPECT_TRUE(save(0));
}

TEST_F(EventLogsTest, AQuotaCountsALogWhileItsSizeIsBeingStored) {
  TestNode member = open(options(Mode::found, "a"));
  ASSERT_TRUE(member.run(
      {.kind = kv::Command::Kind::quota_set, .prefix = "a/", .bytes_max = 100'000, .covers_all = true}));
  const auto stored_bytes = [&] {
    const auto list = node::wait_for<node::QuotaList>(
        [&](auto done) { member.node->quotas(node::kCallTimeout, std::move(done)); });
    return list.value().quotas.at(0).total_bytes();
  };
  ASSERT_TRUE(append(member, "a/two", {"x"}));
  ASSERT_TRUE(append(member, "a/one", {Bytes(60'000, 'x')}));
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (stored_bytes() < 60'000) {
    ASSERT_TRUE(std::chrono::steady_clock::now() < deadline) << "the size was never stored";
    for (int attempt = 0; attempt < 100; ++attempt)
      ASSERT_EQ(code_of(append(member, "a/two", {Bytes(10'000, 'x')})), Code::QUOTA_EXCEEDED);
  }
}

}  // namespace
}  // namespace aspen::eventlog
