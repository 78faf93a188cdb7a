#include "core/kv/snapshot_scan.h"
#include "core/kv/test_log.h"

namespace aspen::kv {
namespace {

class SystemKeyspace : public testing::Test {
 protected:
  static Command system(Command command) {
    command.keyspace = Keyspace::system;
    return command;
  }
  Result<DoneReply> done(const Command& command) {
    return decode_done_reply(log_.run_raw(*machine_, command));
  }
  void raise() {
    EXPECT_EQ(must(done({.kind = Command::Kind::raise_version, .cluster_version = 2})).result, 2U);
  }
  LeaseId grant(Bytes prefix = {}) {
    return must(done(system(
                    {.kind = Command::Kind::lease_grant, .ttl = kSecond, .prefix = std::move(prefix)})))
        .result;
  }
  Bytes value(const GetRequest& request, Keyspace keyspace) {
    return must(machine_->get(request, keyspace)).record.value_or(Record{"(absent)"}).value;
  }
  SnapshotContents contents() {
    SnapshotScan scan;
    for (const Bytes& chunk : chunks_of(*machine_)) EXPECT_TRUE(scan.add(chunk));
    return must(scan.finish());
  }

  TestLog log_;
  std::unique_ptr<StateMachine> machine_ = open_machine();
};

TEST_F(SystemKeyspace, TheSameKeyHasARecordAndAHistoryInEachKeyspace) {
  raise();
  PerKeyspace<std::vector<ChangeSet>> live;
  for (const Keyspace keyspace : kKeyspaces) {
    auto listener = [&live, keyspace](const Changes& changes) {
      std::ranges::copy(changes.sets, std::back_inserter(live[keyspace]));
    };
    machine_->on_changes(listener, keyspace);
  }
  log_.run(*machine_, write({put("k", "user")}));
  const uint64_t first = log_.run(*machine_, system(write({put("k", "1")}, {key_absent("k")}))).revision;
  log_.run(*machine_, system(write({put("k", "2")})));
  EXPECT_EQ(log_.run(*machine_, write({{.kind = Op::Kind::erase_range}})).results.at(0).count, 1U);

  EXPECT_EQ(value({"k"}, Keyspace::system), "2");
  EXPECT_EQ(value({"k", first}, Keyspace::system), "1");
  EXPECT_EQ(value({"k", first}, Keyspace::user), "user");
  EXPECT_TRUE(must(machine_->range({.reverse = true})).entries.empty());
  for (const Keyspace keyspace : kKeyspaces) {
    EXPECT_EQ(live[keyspace].size(), 2U);
    EXPECT_EQ(must(machine_->changes(1, SIZE_MAX, true, keyspace)).sets, live[keyspace]);
  }
}

TEST_F(SystemKeyspace, QuotasIndexesAndCountsIgnoreIt) {
  raise();
  log_.run(*machine_, system(write({put("before", "v")})));
  must(done({.kind = Command::Kind::quota_set, .keys_max = 1}));
  must(done({.kind = Command::Kind::index_create, .name = "i", .extractor = "value"}));
  must(done({.kind = Command::Kind::index_step}));
  log_.run(*machine_, system(write({put("a", "v"), put("b", "v", grant())})));
  EXPECT_EQ(machine_->quotas().at(0).keys, 0U);
  EXPECT_TRUE(must(machine_->scan({.index = "i"})).entries.empty());
  const SnapshotContents found = contents();
  EXPECT_EQ(found.keys + found.key_bytes + found.leases, 0U);
  EXPECT_EQ(found.system_keys, 3U);
}

TEST_F(SystemKeyspace, ALeaseBelongsToOneKeyspaceAndItsPrefixSkipsTheArea) {
  raise();
  const LeaseId lease = grant("app/");
  const Command revoke{.kind = Command::Kind::lease_revoke, .leases = {lease}};
  EXPECT_EQ(log_.refusal(*machine_, system(write({put("1app/k", "v", lease)}))), Code::OK);
  EXPECT_EQ(log_.refusal(*machine_, system(write({put("app/k", "v", lease)}))), Code::INVALID_ARGUMENT);
  EXPECT_EQ(log_.refusal(*machine_, write({put("app/k", "v", lease)})), Code::NOT_FOUND);
  EXPECT_TRUE(must(machine_->leases(0, 10)).empty());
  EXPECT_EQ(code_of(done(revoke)), Code::NOT_FOUND);
  EXPECT_EQ(must(done(system(revoke))).result, 1U);
  EXPECT_EQ(value({"1app/k"}, Keyspace::system), "(absent)");
}

TEST_F(SystemKeyspace, CompactionDropsItsHistory) {
  raise();
  for (const char* text : {"1", "2"}) log_.run(*machine_, system(write({put("k", text)})));
  must(done({.kind = Command::Kind::compact, .revision = 4}));
  EXPECT_EQ(contents().rows, 2U);  // progress and the record
  EXPECT_TRUE(is_obsolete(layout::changes_key({1, Keyspace::system}, 3), "", 4));
}

TEST_F(SystemKeyspace, ASnapshotCarriesItAndTheVersion) {
  raise();
  const LeaseId lease = grant();
  log_.run(*machine_, system(write({put("k", "v", lease)})));
  const auto source = std::exchange(machine_, open_machine());
  ASSERT_TRUE(restore_from(*machine_, log_.meta(), chunks_of(*source)));
  EXPECT_EQ(machine_->cluster_version(), 2U);
  EXPECT_EQ(value({"k"}, Keyspace::system), "v");
  EXPECT_EQ(must(machine_->lease(lease, Keyspace::system)).keys, 1U);
  EXPECT_EQ(must(machine_->fingerprint()), must(source->fingerprint()));
}

TEST_F(SystemKeyspace, TheVersionNeverFalls) {
  raise();
  EXPECT_EQ(must(done({.kind = Command::Kind::raise_version, .cluster_version = 1})).result, 2U);
}

TEST_F(SystemKeyspace, ACommandThatCannotBeAppliedStopsTheMachine) {
  const std::pair<Bytes, Code> cases[] = {
      {"nonsense", Code::UNSUPPORTED},
      {encode(Command{.kind = Command::Kind::raise_version, .cluster_version = kClusterVersionMax + 1}),
       Code::UNSUPPORTED},
      {encode(system(write({put("k", "v")}))), Code::CORRUPT}};
  for (const auto& [command, code] : cases) {
    TestLog log;
    log.append_bytes(command);
    const auto machine = open_machine();
    EXPECT_EQ(code_of(machine->apply(log.entries())), code);
    EXPECT_EQ(machine->applied(), 0U);
  }
}

}  // namespace
}  // namespace aspen::kv
