// A state whose store has lost rows or values.
#include <fstream>

#include "core/kv/derived_rows.h"
#include "core/kv/lost_keys.h"
#include "core/kv/salvage.h"
#include "core/kv/snapshot_scan.h"
#include "core/kv/stopped_state.h"
#include "core/kv/test_log.h"
#include "core/store/store_test_dir.h"

namespace aspen::kv {
namespace {

// The keys have leases of both kinds, a quota and an index. The first ones have large values.
class StateDamage : public testing::Test {
 protected:
  static constexpr int kKeys = 300;
  static constexpr int kLargeKeys = 6;

  static Bytes key(int number) { return fmt::format("k/{:03}", number); }
  static Bytes value(int number) {
    return fmt::format(R"({{"n":{},"pad":"{}end of {}."}})", number,
                       Bytes(number < kLargeKeys ? 20'000 : 200, 'p'), number);
  }

  void SetUp() override {
    reopen();
    run({.kind = Command::Kind::raise_version, .cluster_version = kClusterVersionValueFiles});
    run({.kind = Command::Kind::quota_set, .prefix = "k/", .keys_max = 1000});
    run({.kind = Command::Kind::index_create, .prefix = "k/", .name = "n", .extractor = "json:/n"});
    while (machine_->indexes().working() != nullptr) run({.kind = Command::Kind::index_step});
    const LeaseId lease = run({.kind = Command::Kind::lease_grant, .ttl = 60 * kSecond});
    for (int number = 0; number < kKeys; ++number) {
      Command command = write({put(key(number), value(number), number % 3 == 1 ? lease : 0)});
      command.expires = number % 3 == 2;
      command.ttl = command.lease_ends = command.expires ? 60 * kSecond : 0;
      log_.run(*machine_, command);
    }
  }
  uint64_t run(const Command& command) {
    return must(decode_done_reply(log_.run_raw(*machine_, command))).result;
  }
  void reopen() {
    machine_.reset();
    std::unique_ptr<store::Store> rows = must(store::open_rocksdb({.path = dir_.path("s")}));
    rows_ = rows.get();
    machine_ = open_machine(std::move(rows));
    machine_->refuses_at_damage = [] { return true; };
  }
  void spoil(int number) {
    machine_.reset();
    for (const auto& entry : std::filesystem::directory_iterator(dir_.path("s"))) {
      std::fstream file(entry.path());
      const size_t at =
          Bytes(std::istreambuf_iterator<char>(file), {}).find(fmt::format("end of {}.", number));
      if (at != Bytes::npos) file.seekp(static_cast<std::streamoff>(at)).put('?');
    }
    reopen();
  }
  void drop_row(const Bytes& row_key) {
    store::Batch batch;
    batch.erase(row_key);
    ASSERT_TRUE(rows_->write(std::move(batch), store::Sync::no));
  }

  // Checks that the copy is a consistent state, and that each key is right or said to be lost.
  Salvage::Lost check_salvage() {
    Salvage copy(*machine_);
    const Salvage::Lost lost = must(copy.mend());
    const auto source = copy.snapshot();
    std::vector<Bytes> chunks;
    SnapshotScan scan;
    for (Bytes chunk = must(source->next()); !chunk.empty(); chunk = must(source->next()))
      EXPECT_TRUE(scan.add(chunks.emplace_back(chunk)));
    must(scan.finish());
    const auto restored = open_machine();
    EXPECT_TRUE(restore_from(*restored, {.index = copy.revision(), .term = 1}, chunks));
    const uint32_t generation = restored->generation(Keyspace::user).number;
    EXPECT_TRUE(must(check_derived_rows(restored->store(), generation, [] { return false; })).empty());
    for (int number = 0; number < kKeys; ++number) {
      const std::optional<Record> record = must(restored->get({key(number)})).record;
      const bool is_named = std::ranges::count(lost.keys, key(number)) > 0;
      const auto has_it = [&](const store::KeyRange& range) { return range.contains(key(number)); };
      EXPECT_TRUE(record ? record->value == value(number) && !is_named
                         : is_named || lost.has_others || std::ranges::any_of(lost.ranges, has_it))
          << key(number);
      if (const auto own = machine_->get({key(number)}); own && own->record && !is_named) EXPECT_TRUE(record);
    }
    return lost;
  }

  // Salvages the state as it is, and the log without the entries that are `lost`.
  StoppedState salvage_stopped(const std::set<raft::Index>& lost = {}) {
    machine_.reset();
    const std::string path = dir_.path("new");
    StoppedState state([path] { return store::open_rocksdb({.path = path}); }, nullptr);
    store::Holes holes;
    lost_ = must(state.copy(must(store::salvage_rocksdb(dir_.path("s"), holes)), holes));
    std::map<raft::Index, raft::EntryPtr> entries;
    for (const raft::EntryPtr& entry : log_.entries()) {
      if (!lost.contains(entry->index)) entries[entry->index] = entry;
    }
    EXPECT_TRUE(state.replay(entries));
    EXPECT_TRUE(state.begin_with({.index = 1'000'000, .term = 1}));
    const auto never = [] { return false; };
    EXPECT_EQ(must(scan_store(state.machine().store().snapshot(), never)).problems.size(), 0U);
    return state;
  }

  Salvage::Lost lost_;
  store::TestDir dir_;
  TestLog log_;
  store::Store* rows_ = nullptr;
  std::unique_ptr<StateMachine> machine_;
};

TEST_F(StateDamage, TheDigestFollowsFromTheRecordsAlone) {
  log_.run(*machine_, write({erase(key(7)), put(key(8), "{}")}));
  const auto copy = open_machine();
  ASSERT_TRUE(restore_from(*copy, log_.meta(), chunks_of(*machine_)));
  reopen();
  ASSERT_TRUE(machine_->audit().digest());
  EXPECT_EQ(copy->audit().digest(), machine_->audit().digest());
  EXPECT_EQ(copy->audit().marks().difference_to(machine_->audit().marks()), 0U);
}

TEST_F(StateDamage, ASnapshotThatLacksARecordFails) {
  drop_row(layout::record_key(1, key(99)));
  EXPECT_EQ(code_of(machine_->fingerprint()), Code::CORRUPT);
  EXPECT_TRUE(check_salvage().has_others);
}

TEST_F(StateDamage, ALostValueCostsOnlyItsKey) {
  for (const int number : {0, 1, 2}) spoil(number);
  const Result<GetReply> read = machine_->get({key(1)});
  ASSERT_EQ(code_of(read), Code::CORRUPT);
  EXPECT_TRUE(read.error().message.contains(key(1)));
  EXPECT_EQ(must(machine_->range({.keys_only = true})).entries.size(), kKeys);
  EXPECT_EQ(must(find_losses(machine_->rows(), 1, 0)).keys.user, (std::vector{key(0), key(1), key(2)}));
  EXPECT_EQ(check_salvage().keys, (std::vector{key(0), key(1), key(2)}));

  EXPECT_EQ(log_.refusal(*machine_, write({{.kind = Op::Kind::get, .key = key(0)}})), Code::CORRUPT);
  EXPECT_EQ(machine_->unrepeatable(), log_.last_index());
  log_.run(*machine_, write({put(key(0), value(0))}));
  log_.run(*machine_, write({erase(key(1))}));
  log_.run(*machine_, write({erase(key(2))}));
  run({.kind = Command::Kind::compact, .revision = log_.last_index()});
  EXPECT_EQ(must(scan_store(rows_->snapshot(), [] { return false; })).problems.size(), 0U);
}

TEST_F(StateDamage, AScanThatSkipsValuesNoticesThatAllTheirFilesAreGone) {
  const auto count_losses = [this] {
    RecordScan scan(machine_->rows(), 1, 0, RecordScan::Values::skip);
    while (must(scan.step())) {
    }
    return scan.losses().count();
  };
  reopen();
  EXPECT_EQ(count_losses(), 0U);
  machine_.reset();
  for (const auto& entry : std::filesystem::directory_iterator(dir_.path("s"))) {
    if (entry.path().extension() == ".values" || entry.path().stem() == "VALUES")
      std::filesystem::remove(entry);
  }
  reopen();
  EXPECT_EQ(count_losses(), kLargeKeys);
}

TEST_F(StateDamage, ASalvagePassesOverADamagedBlock) {
  spoil(150);
  EXPECT_EQ(code_of(machine_->fingerprint()), Code::CORRUPT);
  const Salvage::Lost lost = check_salvage();
  ASSERT_EQ(lost.ranges.size(), 1U);
  EXPECT_GT(lost.ranges[0].start, key(125));
  EXPECT_LT(lost.ranges[0].end, key(175));
  EXPECT_FALSE(lost.has_others || !lost.system_ranges.empty());
}

TEST_F(StateDamage, ASalvageMakesLostRowsAgainOrNamesTheirKeys) {
  const LeaseId of_put = must(machine_->get({key(8)})).record.value().lease;
  drop_row(layout::put_lease_key(1, of_put));
  drop_row(layout::quota_key(1, "k/"));
  using enum layout::RowKind;
  for (const layout::RowKind kind : {attachment, index, index_entry, lease_end}) {
    const auto row = rows_->iterate();
    row->seek(layout::rows_prefix(1, kind));
    drop_row(Bytes(row->key()));
  }
  EXPECT_EQ(check_salvage().keys, std::vector{key(8)});
}

TEST_F(StateDamage, AStoppedStateWithoutItsFirstBlockKeepsTheOtherKeys) {
  spoil(kLargeKeys - 1);  // a value file
  machine_.reset();
  for (const auto& entry : std::filesystem::directory_iterator(dir_.path("s"))) {
    if (entry.path().extension() == ".sst" && entry.file_size() > 50'000)
      std::fstream(entry.path()).seekp(20).put('?');
  }
  StoppedState state = salvage_stopped();
  ASSERT_EQ(lost_.ranges.size(), 1U);
  EXPECT_LT(lost_.ranges[0].end, key(40));
  for (int number = 40; number < kKeys; ++number)
    EXPECT_EQ(must(state.machine().get({key(number)})).record.value().value, value(number));
}

TEST_F(StateDamage, AStoppedStateDoesNotRepeatWhatItHasApplied) {
  const std::optional<Bytes> old = must(rows_->get(layout::progress_key(1)));
  log_.run(*machine_, write({put("counted", "once")}));
  store::Batch batch;
  batch.put(layout::progress_key(1), old.value());
  ASSERT_TRUE(rows_->write(std::move(batch), store::Sync::yes));
  EXPECT_EQ(must(salvage_stopped().machine().get({"counted"})).record.value().version, 1U);
}

TEST_F(StateDamage, AStoppedStateGoesOnAfterALostEntry) {
  log_.append(open_session());
  const SessionId session = log_.last_index();
  for (int sent = 0; sent < 2; ++sent) log_.append(in_session(session, 1, 1, write({put("after", "v")})));
  StoppedState state = salvage_stopped({session});
  EXPECT_EQ(must(state.machine().get({"after"})).record.value_or(Record()).version, 1U);
  EXPECT_TRUE(lost_.keys.empty() && lost_.ranges.empty());
}

TEST(Salvage, TakesASystemKeyAtTheFirstClusterVersion) {
  const auto machine = open_machine();
  TestLog().run(*machine, write({put("k", "v")}));
  Salvage copy(*machine);
  must(copy.mend());
  ASSERT_TRUE(copy.put_system_key("note", "v"));
  const auto source = copy.snapshot();
  SnapshotScan scan;
  for (Bytes chunk = must(source->next()); !chunk.empty(); chunk = must(source->next()))
    ASSERT_TRUE(scan.add(chunk));
  EXPECT_EQ(must(scan.finish()).system_keys, 1U);
}

}  // namespace
}  // namespace aspen::kv
