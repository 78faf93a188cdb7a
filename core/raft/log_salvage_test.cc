#include "core/raft/log_salvage.h"

#include <gtest/gtest.h>

#include <random>

#include "core/journal/memory_directory.h"

namespace aspen::raft {
namespace {

// Two groups write in turn, over several segments.
class LogSalvage : public testing::Test {
 protected:
  static constexpr Index kEntries = 40;

  static Bytes data(GroupId group, Index index) {
    return fmt::format("entry {} of {}.", index, group) + Bytes(400, 'd');
  }
  static std::unique_ptr<LogJournal> open(journal::Directory& disk) {
    auto opened = LogJournal::open(disk, {.random = std::mt19937_64(1), .segment_bytes = 16U << 10U});
    return opened ? *std::move(opened) : nullptr;
  }

  void SetUp() override {
    journal::MemoryDirectory disk;
    std::unique_ptr<LogJournal> logs = open(disk);
    for (const GroupId group : {1, 2}) ASSERT_TRUE(logs->create(group, 7));
    for (Index index = 1; index <= kEntries; ++index) {
      for (const GroupId group : {1, 2}) {
        LogWrite write{
            .entries = {std::make_shared<Entry>(index, 3, EntryKind::command, 0, data(group, index))}};
        if (index == 1) write.hard_state = {.term = 3};
        LogJournal::Batch batch{.group = group, .writes = {write}};
        ASSERT_TRUE(logs->write(std::span(&batch, 1)));
      }
    }
    logs.reset();
    files_ = disk.files();
  }

  // The segment with that entry.
  auto segment(GroupId group, Index index) {
    return std::ranges::find_if(files_, [&](const auto& file) {
      return file.first.ends_with(".journal") && file.second.contains(data(group, index));
    });
  }
  SalvagedLogs salvage() const {
    journal::MemoryDirectory disk(files_);
    return salvage_logs(disk).value();
  }

  std::map<std::string, Bytes> files_;
};

TEST_F(LogSalvage, ADamagedFrameCostsOnlyItsEntry) {
  Bytes& bytes = segment(2, 20)->second;
  bytes[bytes.find(data(2, 20))] = '?';
  SalvagedLogs logs = salvage();
  EXPECT_FALSE(logs.may_lack_ends);
  EXPECT_TRUE(logs.groups[1].is_whole());
  SalvagedLog& log = logs.groups[2];
  EXPECT_EQ(log.gaps_after(5), (std::vector<std::pair<Index, Index>>{{20, 20}}));
  EXPECT_TRUE(log.gaps_after(20).empty());

  log.continue_from(5, {});
  journal::MemoryDirectory disk;
  ASSERT_TRUE(log.write(*open(disk), 2));
  const Durable written = open(disk)->load(2).value();
  ASSERT_EQ(written.entries.size(), kEntries - 5);
  for (const EntryPtr& entry : written.entries)
    EXPECT_EQ(entry->data, entry->index == 20 ? "" : data(2, entry->index));
}

TEST_F(LogSalvage, ADamagedHeaderOfASegmentCostsNothing) {
  segment(1, 20)->second.replace(0, journal::kSegmentHeaderBytes, journal::kSegmentHeaderBytes, '\0');
  SalvagedLogs logs = salvage();
  EXPECT_FALSE(logs.may_lack_ends);
  for (const GroupId group : {1, 2}) EXPECT_EQ(logs.groups[group].entries.size(), kEntries);
}

TEST_F(LogSalvage, ALostEndIsReported) {
  const std::map<std::string, Bytes> whole = files_;
  for (const BytesView way : {"missing", "cut", "last entry"}) {
    files_ = whole;
    const auto last = segment(1, kEntries);
    const size_t at = last->second.find(data(1, kEntries));
    if (way == "last entry") last->second[at] = '?';
    if (way == "cut") last->second.resize(at);
    if (way == "missing") files_.erase(last);
    EXPECT_TRUE(salvage().may_lack_ends) << way;
  }
}

}  // namespace
}  // namespace aspen::raft
