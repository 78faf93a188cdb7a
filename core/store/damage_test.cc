// Damaged tables and failed syncs.
#include <gtest/gtest.h>
#include <rocksdb/sst_file_writer.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include "core/store/rocks_compat.h"
#include "core/store/salvage.h"
#include "core/store/store_test_dir.h"

namespace aspen::store {
namespace {

std::atomic<int> syncs_until_failure = 0;  // 0: none fails
std::atomic<bool> has_synced_a_rewrite = false;

// The failing one is carried out too, as the worst disk would.
int sync_or_fail(long call, int fd) {
  std::error_code ignored;
  if (std::filesystem::read_symlink(fmt::format("/proc/self/fd/{}", fd), ignored).filename() == "rewritten")
    has_synced_a_rewrite = true;
  const auto result = static_cast<int>(::syscall(call, fd));
  if (syncs_until_failure <= 0 || --syncs_until_failure != 0) return result;
  errno = EIO;
  return -1;
}

class StoreDamage : public testing::Test {
 protected:
  static constexpr int kRowsOfTable = 500;

  static Bytes key(int number) { return fmt::format("row/{:04}", number); }
  static Bytes value(int number, size_t size = 200) {
    return fmt::format("value {:04}", number) + Bytes(size, 'v');
  }

  void reopen() {
    store_.reset();
    auto opened = open_rocksdb({.path = path_, .cache_bytes = 1U << 20U});
    ASSERT_TRUE(opened) << opened.error().message;
    store_ = *std::move(opened);
    store_->separate_values([](BytesView) { return std::optional<Bytes>(); });
  }
  // Three tables in one level, so that an iterator passes from one to the next.
  void make_tables() {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.compression = rocksdb::kNoCompression;
    std::unique_ptr<rocksdb::DB> db;
    ASSERT_TRUE(open_db(options, path_, false, db).ok());
    for (int first = 0; first < 3 * kRowsOfTable; first += kRowsOfTable) {
      rocksdb::SstFileWriter table({}, options);
      ASSERT_TRUE(table.Open(dir_.path("table")).ok());
      for (int row = first; row < first + kRowsOfTable; ++row)
        ASSERT_TRUE(table.Put(key(row), value(row)).ok());
      ASSERT_TRUE(table.Finish().ok());
      ASSERT_TRUE(db->IngestExternalFile({dir_.path("table")}, {}).ok());
    }
  }
  void spoil(const Bytes& text) const {
    for (const auto& entry : std::filesystem::directory_iterator(path_)) {
      if (entry.path().extension() != ".sst") continue;
      std::fstream file(entry.path());
      const size_t at = Bytes(std::istreambuf_iterator<char>(file), {}).find(text);
      if (at != Bytes::npos) file.seekp(static_cast<std::streamoff>(at)).put('?');
    }
  }
  std::filesystem::path file_with(std::string_view prefix, const Bytes& text = {}) const {
    for (const auto& entry : std::filesystem::directory_iterator(path_)) {
      std::ifstream file(entry.path());
      if (entry.path().filename().string().starts_with(prefix) &&
          Bytes(std::istreambuf_iterator<char>(file), {}).contains(text))
        return entry.path();
    }
    return {};
  }
  Result<> put_rows(int from, int to, int step, int version, size_t size = 200) {
    Batch batch;
    for (int row = from; row < to; row += step) batch.put(key(row), value(row + version, size));
    return store_->write(std::move(batch), Sync::yes);
  }
  static Code end_of_scan(const Reader& rows, bool forward) {
    const std::unique_ptr<Iterator> row = rows.iterate();
    for (forward ? row->seek({}) : row->seek_to_last(); row->valid();) forward ? row->next() : row->prev();
    return row->status() ? Code::OK : row->status().error().code;
  }

  TestDir dir_;
  std::string path_ = dir_.path("s");
  std::unique_ptr<Store> store_;
};

TEST_F(StoreDamage, AScanFailsAtEitherEndOfATable) {
  for (const bool with_range_deletion : {false, true}) {
    for (const int row : {kRowsOfTable, kRowsOfTable + 250, (2 * kRowsOfTable) - 1}) {
      SCOPED_TRACE(fmt::format("row {}, range deletion {}", row, with_range_deletion));
      store_.reset();
      std::filesystem::remove_all(path_);
      make_tables();
      spoil(value(row));
      reopen();
      Batch batch;
      if (with_range_deletion) batch.erase_range(key(10), key(20));
      ASSERT_TRUE(store_->write(std::move(batch), Sync::yes));
      for (const bool forward : {true, false}) {
        EXPECT_EQ(end_of_scan(*store_, forward), Code::CORRUPT);
        EXPECT_EQ(end_of_scan(*store_->snapshot(), forward), Code::CORRUPT);
      }
    }
  }
}

TEST_F(StoreDamage, ASalvageHasExactlyTheRowsThatAGetFinds) {
  constexpr int kNewer = 5000;
  make_tables();
  reopen();
  ASSERT_TRUE(put_rows(0, 3 * kRowsOfTable, 30, kNewer));  // one of its blocks spans many older rows
  store_.reset();
  for (const int row : {0, 700, 750, 1499, 60 + kNewer}) spoil(value(row));
  reopen();

  Holes holes;
  const std::unique_ptr<Reader> rows = salvage(*store_, holes);
  std::map<Bytes, Bytes> found;
  const std::unique_ptr<Iterator> at = rows->iterate();
  for (at->seek({}); at->valid(); at->next()) found.emplace(at->key(), at->value());
  ASSERT_TRUE(at->status());
  for (int row = 0; row < 3 * kRowsOfTable; ++row) {
    const Bytes name = key(row);
    const auto is_in = [&](const auto& hole) { return hole.first <= name && name < hole.second; };
    if (store_->get(name)) {
      EXPECT_EQ(found[name], value(row % 30 == 0 ? row + kNewer : row)) << name;
    } else {
      EXPECT_FALSE(found.contains(name)) << name;
      EXPECT_TRUE(holes.keys.contains(name) || std::ranges::any_of(holes.ranges, is_in)) << name;
    }
  }
  EXPECT_TRUE(holes.keys.contains(key(60))) << "an older table names it";
  EXPECT_EQ(holes.ranges.size(), 4U);  // two begin at the first row
  EXPECT_GT(found.size(), 1350U);
}

TEST_F(StoreDamage, AManifestIsWrittenAgainFromItsCopy) {
  namespace fs = std::filesystem;
  const std::function<void(const fs::path&)> ways[] = {
      [](const fs::path& file) { fs::remove(file); },
      [](const fs::path& file) { fs::resize_file(file, fs::file_size(file) - 10); },
      [](const fs::path& file) { std::fstream(file).seekp(40).write(Bytes(60, '\0').data(), 60); }};
  int version = 0;
  for (const char* name : {"MANIFEST-", "MANIFEST.copy"}) {
    for (const auto& damage : ways) {
      reopen();
      ASSERT_TRUE(put_rows(0, 1, 1, ++version));
      store_.reset();
      damage(file_with(name));
      EXPECT_EQ(check_rocksdb(path_).has_value(), name == BytesView("MANIFEST.copy"));
      ASSERT_NO_FATAL_FAILURE(reopen());
      EXPECT_EQ(store_->get(key(0)).value(), value(version));
    }
  }
}

TEST_F(StoreDamage, AStoppedStoreWithoutATableKeepsTheRowsOfTheOthers) {
  for (const bool is_cut : {false, true}) {
    path_ = dir_.path(is_cut ? "cut" : "missing");
    reopen();
    ASSERT_TRUE(put_rows(0, 100, 1, 0));
    Batch batch;
    batch.erase(key(50));
    ASSERT_TRUE(store_->write(std::move(batch), Sync::yes));
    ASSERT_TRUE(put_rows(20, 81, 20, 1000));
    store_.reset();
    const std::filesystem::path newest = file_with("0", value(1020));
    is_cut ? std::filesystem::resize_file(newest, 100) : (void)std::filesystem::remove(newest);

    Holes holes;
    const std::unique_ptr<Reader> rows = salvage_rocksdb(path_, holes).value();
    std::map<Bytes, Bytes> found;
    const std::unique_ptr<Iterator> at = rows->iterate();
    for (at->seek({}); at->valid(); at->next()) found.emplace(at->key(), at->value());
    ASSERT_TRUE(at->status());
    EXPECT_EQ(holes.ranges, (std::map<Bytes, Bytes>{{key(20), key(80) + '\0'}}));
    EXPECT_FALSE(found.contains(key(50)));
    for (int row = 0; row < 100; ++row) {
      if (row != 20 && row != 50) EXPECT_EQ(found[key(row)], value(row)) << row;
    }
  }
}

TEST_F(StoreDamage, ATableWithoutItsIndexKeepsItsIntactBlocks) {
  reopen();
  ASSERT_TRUE(put_rows(0, kRowsOfTable, 1, 0));
  Batch batch;
  batch.erase(key(1));
  for (int row = 2; row < kRowsOfTable; ++row) batch.put(key(row), value(row + 1000));
  ASSERT_TRUE(store_->write(std::move(batch), Sync::yes));
  store_.reset();
  const std::filesystem::path table = file_with("0", value(1002));
  const auto count_new_rows = [this] {
    Holes holes;
    const std::unique_ptr<Reader> rows = salvage_rocksdb(path_, holes).value();
    const std::unique_ptr<Iterator> at = rows->iterate();
    int row = 2;
    for (at->seek(key(1)); at->valid() && at->value() == value(row + 1000); at->next()) ++row;
    const std::map<Bytes, Bytes> rest{{key(row - 1) + '\0', key(kRowsOfTable - 1) + '\0'}};
    EXPECT_EQ(holes.ranges, row == kRowsOfTable ? decltype(rest)() : rest);
    for (int older = row; older < kRowsOfTable; ++older)
      EXPECT_EQ(rows->get(key(older)).value(), value(older));
    return row;
  };
  std::filesystem::resize_file(table, std::filesystem::file_size(table) - 1);
  EXPECT_EQ(count_new_rows(), kRowsOfTable);
  std::filesystem::resize_file(table, std::filesystem::file_size(table) / 2);
  EXPECT_NEAR(count_new_rows(), kRowsOfTable / 2.0, 20);
  spoil(value(1100));
  EXPECT_NEAR(count_new_rows(), 90, 10);
}

TEST_F(StoreDamage, AStartAfterAFailedSyncFindsWhatWasDurable) {
  constexpr size_t kLarge = 20'000;
  int failures = 0;
  for (int round = 1; round == failures + 1; ++round) {
    SCOPED_TRACE(fmt::format("sync {}", round));
    path_ = dir_.path(std::to_string(round));
    reopen();
    ASSERT_TRUE(put_rows(0, 3, 1, 0, kLarge));
    syncs_until_failure = round;
    (void)put_rows(1, 2, 1, 7, kLarge);
    failures += syncs_until_failure.exchange(0) == 0 ? 1 : 0;
    ASSERT_NO_FATAL_FAILURE(reopen());
    EXPECT_EQ(end_of_scan(*store_, true), Code::OK);
    for (const int row : {0, 2}) EXPECT_TRUE(store_->get(key(row)).value() == value(row, kLarge));
  }
  EXPECT_GE(failures, 6);
}

TEST_F(StoreDamage, AMostlyDeadValueFileIsRewrittenAndSynced) {
  constexpr size_t kLarge = 40'000;
  reopen();
  has_synced_a_rewrite = false;
  ASSERT_TRUE(put_rows(0, 10, 1, 0, kLarge));
  ASSERT_TRUE(put_rows(1, 10, 1, 100, kLarge));
  const std::string file = path_ + "/000001.values";
  for (int tries = 0; tries < 6000 && std::filesystem::file_size(file) > 2 * kLarge; ++tries)
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  EXPECT_LT(std::filesystem::file_size(file), 2 * kLarge);
  EXPECT_TRUE(has_synced_a_rewrite);
  EXPECT_TRUE(store_->get(key(0)).value() == value(0, kLarge));
}

}  // namespace
}  // namespace aspen::store

extern "C" [[gnu::visibility("default")]] int fsync(int fd) {
  return aspen::store::sync_or_fail(SYS_fsync, fd);
}

extern "C" [[gnu::visibility("default")]] int fdatasync(int fildes) {
  return aspen::store::sync_or_fail(SYS_fdatasync, fildes);
}
