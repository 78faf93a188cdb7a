#include "core/store/rocks_compat.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <rocksdb/sst_file_writer.h>

#include "core/store/store_test_dir.h"

namespace aspen::store {
namespace {

// Ingests a file of two keys after its companions, and returns its level.
int ingested_level(rocksdb::DB& db, const std::string& path, const std::string& first,
                   const std::string& last) {
  std::vector<std::string> paths;
  for (int left = companions_needed(db, first, last); left >= 0; --left) {
    rocksdb::SstFileWriter file({}, db.GetOptions());
    EXPECT_TRUE(file.Open(paths.emplace_back(path + std::to_string(left))).ok());
    EXPECT_TRUE(left > 0 ? file.Delete(first).ok() : file.Put(first, "v").ok() && file.Put(last, "v").ok());
    EXPECT_TRUE(file.Finish().ok());
  }
  EXPECT_TRUE(db.IngestExternalFile(paths, {}).ok());
  std::string value;
  EXPECT_TRUE(db.Get({}, first, &value).ok());
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  const auto found = std::ranges::find(files, last, &rocksdb::LiveFileMetaData::largestkey);
  return found != files.end() ? found->level : -1;
}

TEST(RocksCompat, CompanionsPutAFileIntoLevelZero) {
  TestDir dir;
  rocksdb::Options options;
  options.create_if_missing = options.disable_auto_compactions = true;
  options.level_compaction_dynamic_level_bytes = true;
  options.max_bytes_for_level_base = 4096;
  options.compression = rocksdb::kNoCompression;
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(open_db(options, dir.path("db"), false, db).ok());
  EXPECT_EQ(ingested_level(*db, dir.path("in"), "a", "b"), 0);

  for (int i = 0; i < 1000; ++i) ASSERT_TRUE(db->Put({}, fmt::format("k{}", i), std::string(1000, 'v')).ok());
  ASSERT_TRUE(db->CompactRange({}, nullptr, nullptr).ok());
  uint64_t top = 0;
  ASSERT_TRUE(db->GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &top));
  ASSERT_LE(top, 4U) << "the test needs empty levels above the data";
  EXPECT_EQ(ingested_level(*db, dir.path("in"), "j", "l"), 0);  // over the last level only
  EXPECT_EQ(ingested_level(*db, dir.path("in"), "i", "m"), 0);  // over level 0
  EXPECT_EQ(ingested_level(*db, dir.path("in"), "x", "y"), 0);  // over nothing
}

}  // namespace
}  // namespace aspen::store
