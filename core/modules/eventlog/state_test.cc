// The state machine and its files, without a node.
#include <gtest/gtest.h>

#include "core/journal/memory_directory.h"
#include "core/modules/eventlog/machine.h"

namespace aspen::eventlog {
namespace {

constexpr Geometry kTiny{.id = 7, .page_bytes = 64, .segment_pages = 4};

Bytes data_of(uint64_t offset) {
  return Bytes(offset * 7 % 150, static_cast<char>('a' + offset % 26));
}

Append records_from(uint64_t offset, uint32_t count, const std::string& producer = "",
                    uint64_t sequence = 0) {
  wire::Writer packed;
  for (uint32_t i = 0; i < count; ++i) packed.bytes(data_of(offset + i));
  return {count, packed.take(), {}, producer, sequence};
}

struct TestLog {
  std::shared_ptr<journal::MemoryDirectory> disk = std::make_shared<journal::MemoryDirectory>();
  std::shared_ptr<Storage> storage = open();
  uint64_t sequence = 0;

  std::shared_ptr<Storage> open() const {
    auto files = Files::open(disk, kTiny.id).value();
    State state = files->read_checkpoint().value().state.value_or(State{kTiny, Settings::of_new_log({})});
    return std::make_shared<Storage>(std::move(files), std::move(state), nullptr);
  }
  State state() const {
    return storage->inspect([](const State& own) { return own; });
  }
  Bytes apply(const Command& command) const {
    const uint64_t index = state().applied + 1;
    const raft::EntryPtr entry =
        std::make_shared<raft::Entry>(index, 1, raft::EntryKind::command, index * 10, codec::encode(command));
    return storage->apply({&entry, 1}).at(0);
  }
  Written send(const Write& write) const { return codec::decode<Written>(apply(write), "reply").value(); }
  Outcome write(const Item& item) { return send({1, ++sequence, 0, 0, {item}}).outcomes.at(0); }
  // Record n gets the time 10 * (n + 1), if nothing else was applied.
  void fill(uint64_t end) {
    for (uint64_t offset = state().tail.end.offset; offset < end; ++offset) write(records_from(offset, 1));
  }
  Result<Found> find(const Mark& from, uint32_t count = 1) const {
    return find_records(storage->view(Storage::Source::disk), {from, 0, count});
  }
  void expect_whole(uint64_t first, uint64_t end) const {
    const std::vector<Record> records = find({.offset = first}, kBatchRecordsMax).value().records;
    ASSERT_EQ(records.size(), end - first);
    for (const Record& record : records) ASSERT_EQ(record.data, data_of(record.offset));
  }
  size_t problems() const {
    size_t count = 0;
    EXPECT_TRUE(verify_files(disk, [&](const Error&) { ++count; }, [] { return false; }));
    return count;
  }
};

TEST(LogPages, EveryOffsetAndTimeIsFound) {
  TestLog log;
  log.fill(200);
  ASSERT_TRUE(log.storage->checkpoint());
  log.storage = log.open();
  for (uint64_t offset = 0; offset < 200; ++offset) {
    const std::vector<Record> expected{{offset, static_cast<WallNs>(offset + 1) * 10, data_of(offset)}};
    EXPECT_EQ(log.find({.offset = offset}).value().records, expected);
    EXPECT_EQ(log.find({.time = expected[0].time}).value().records, expected);
    EXPECT_EQ(log.find({.time = expected[0].time - 9}).value().records, expected);
  }
  EXPECT_EQ(log.find({.time = 2001}).value().start.offset, 200u);
  EXPECT_TRUE(log.find({.offset = 900}).value().records.empty());
}

TEST(LogPages, AFlipAnywhereIsNoticedHidesLittleAndIsRepaired) {
  TestLog good;
  TestLog log;
  for (TestLog* one : {&good, &log}) {
    one->fill(12);
    ASSERT_TRUE(one->storage->checkpoint());
  }
  for (const auto& [name, bytes] : log.disk->files()) {
    for (size_t at = 0; at < bytes.size(); at += 5) {
      log.disk->flip(name, at, 0x10);
      log.storage = log.open();
      ASSERT_EQ(log.problems(), 1u) << name << " " << at;
      for (uint64_t offset = 0; offset < 12; ++offset) {
        const Result<Found> found = log.find({.offset = offset});
        if (found) EXPECT_EQ(found->records.at(0).data, data_of(offset));
        if (found) continue;
        EXPECT_EQ(found.error().code, Code::CORRUPT);
        const uint64_t resume =
            offset_after_damage(log.storage->view(Storage::Source::disk), found.error().revision);
        EXPECT_GT(resume, offset);
        EXPECT_TRUE(log.find({.offset = resume}));
      }
      EXPECT_EQ(log.storage->scrub(0, 1000), 0u);
      EXPECT_EQ(log.storage->take_reports().size(), 1u);
      for (const uint64_t page : log.storage->damaged()) {
        EXPECT_FALSE(log.storage->repair(page, *good.storage->read_page(page == 0 ? 1 : 0).value()));
        EXPECT_TRUE(log.storage->repair(page, *good.storage->read_page(page).value()));
      }
      ASSERT_EQ(log.disk->files(), good.disk->files());
    }
  }
}

TEST(LogFiles, APowerCutAtAnyStepLeavesAWholeCheckpoint) {
  for (uint64_t step = 1, operations = 1; step <= operations; ++step) {
    TestLog log;
    log.fill(10);
    ASSERT_TRUE(log.storage->checkpoint());
    log.fill(20);
    log.apply(Release{log.find({.offset = 8}).value().start});
    operations = 0;
    log.disk->before = [&](auto, auto&) {
      return ++operations == step ? journal::Fault::die : journal::Fault::none;
    };
    const bool saved = log.storage->checkpoint().has_value();
    log.disk->before = nullptr;
    operations += saved ? 0 : 1;
    log.disk->crash([step](uint64_t below) { return step % below; });
    log.storage = log.open();
    const State state = log.state();
    EXPECT_TRUE(state.tail.end.offset == 20 || (!saved && state.tail.end.offset == 10)) << step;
    log.expect_whole(state.first, state.tail.end.offset);
  }
}

TEST(LogFiles, TrimmingFreesAFullDisk) {
  TestLog log;
  log.fill(100);
  ASSERT_TRUE(log.storage->checkpoint());
  log.disk->bytes_max = log.disk->bytes_used();
  log.fill(110);
  EXPECT_FALSE(log.storage->checkpoint());
  EXPECT_EQ(log.storage->check_room().error().code, Code::OVERLOADED);
  log.expect_whole(0, 110);
  log.apply(Release{log.find({.offset = 50}).value().start});
  EXPECT_TRUE(log.storage->checkpoint());
  EXPECT_TRUE(log.storage->check_room());
  log.storage = log.open();
  log.expect_whole(50, 110);
}

TEST(LogSnapshot, AFollowerGetsOnlyThePagesThatItLacks) {
  TestLog leader;
  TestLog follower;
  leader.fill(300);
  follower.fill(280);
  const auto source = make_machine(leader.storage, {})->snapshot().value();
  const auto sink = make_sink(follower.storage, raft::SnapshotMeta{.index = 300, .term = 1});
  EXPECT_EQ(sink->finish().error().code, Code::CORRUPT);
  ASSERT_TRUE(source->seek(sink->chunks()));
  size_t bytes = 0;
  for (Bytes chunk; !(chunk = source->next().value()).empty(); bytes += chunk.size())
    ASSERT_TRUE(sink->write(chunk));
  ASSERT_TRUE(sink->finish());
  EXPECT_LT(bytes, leader.state().tail.end.position / 4);
  follower.storage = follower.open();
  follower.expect_whole(0, 300);
}

TEST(LogState, ARetryIsAppliedOnceOrRefused) {
  TestLog log;
  const Write write{5000, 1, 0, 0, {records_from(0, 3)}};
  EXPECT_EQ(log.send(write).outcomes.at(0).end, 3u);
  EXPECT_EQ(log.send(write).outcomes.at(0).end, 3u);
  EXPECT_EQ(log.send({5000, 2, 0, 0, {records_from(3, 1)}}).outcomes.at(0).end, 4u);
  EXPECT_TRUE(log.send(write).outcomes.empty());
  for (uint64_t session = 1; session <= kSessionsMax; ++session) log.send({session, 1, 0, 0, {Trim{0}}});
  const Written refused = log.send(write);
  EXPECT_TRUE(refused.outcomes.empty());
  EXPECT_EQ(log.send({6000, 1, refused.id, refused.index, {records_from(4, 1)}}).outcomes.at(0).end, 5u);
}

TEST(LogState, AProducersOverlappingBatchesAreStoredOnce) {
  TestLog log;
  const auto summary = [&](const Append& append) {
    const Outcome outcome = log.write(append);
    return std::vector{outcome.offset, outcome.records, outcome.duplicates, outcome.end};
  };
  using Numbers = std::vector<uint64_t>;
  EXPECT_EQ(summary(records_from(0, 3, "p", 1)), (Numbers{0, 3, 0, 3}));
  EXPECT_EQ(summary(records_from(1, 4, "p", 2)), (Numbers{1, 2, 2, 5}));
  log.fill(6);
  EXPECT_EQ(summary(records_from(0, 2, "p", 1)), (Numbers{0, 0, 2, 2}));
  EXPECT_EQ(summary(records_from(6, 1, "p", 10)), (Numbers{6, 1, 0, 7}));
  EXPECT_EQ(summary(records_from(0, 1, "p", 1)), (Numbers{kUnknownOffset, 0, 1, 7}));
  EXPECT_EQ(summary(records_from(6, 1, "p", 10)), (Numbers{6, 0, 1, 7}));
  EXPECT_EQ(summary(records_from(5, 3, "p", 9)), (Numbers{kUnknownOffset, 1, 2, 8}));
  log.expect_whole(0, 8);
}

TEST(LogState, RetentionUnderOlderSettingsRemovesNothing) {
  TestLog log;
  log.fill(10);
  const Release release{log.find({.offset = 5}).value().start, log.state().settings_index};
  log.write(Configure{{{.bytes_max = 1u << 20}}});
  log.apply(release);
  EXPECT_EQ(log.state().first, 0u);
}

}  // namespace
}  // namespace aspen::eventlog
