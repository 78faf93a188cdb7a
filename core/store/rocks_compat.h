// The differences between RocksDB 7.8 and 11 that matter to the store. No other file tests RocksDB's version.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace aspen::store {

// Before 8.7, an iterator that heeds range deletions can lose a read error, and then omits rows. From 8.0 on,
// merges use such iterators too, and nothing outside RocksDB can guard those.
inline constexpr bool kIteratorsLoseErrors = ROCKSDB_MAJOR < 8;
static_assert(ROCKSDB_MAJOR != 8 || ROCKSDB_MINOR >= 7,
              "RocksDB 8.0 to 8.6 can lose data when a merge meets a read error; use 7.8, or 8.7 or later");

#if ROCKSDB_MAJOR >= 10
using OpenedDb = std::unique_ptr<rocksdb::DB>;
#else
using OpenedDb = rocksdb::DB*;
#endif

inline rocksdb::Status open_db(const rocksdb::Options& options, const std::string& path, bool read_only,
                               std::unique_ptr<rocksdb::DB>& db) {
  OpenedDb opened = nullptr;
  rocksdb::Status status = read_only ? rocksdb::DB::OpenForReadOnly(options, path, &opened)
                                     : rocksdb::DB::Open(options, path, &opened);
  db = std::unique_ptr<rocksdb::DB>(std::exchange(opened, nullptr));
  return status;
}

// Undoes one DisableFileDeletions().
template <typename Db>
void enable_file_deletions(Db& db) {
  if constexpr (requires { db.EnableFileDeletions(false); }) {
    (void)db.EnableFileDeletions(false);
  } else {
    (void)db.EnableFileDeletions();
  }
}

// Makes this thread's iterators count skipped tombstones, which newer versions do not by default.
inline void enable_perf_counts() {
  if (rocksdb::GetPerfLevel() < rocksdb::kEnableCount) rocksdb::SetPerfLevel(rocksdb::kEnableCount);
}

// How many companions (rocks_files.h) put a file with keys from `first` to `last` into level 0.
//
// Versions 7 and 8 put all files of an overlapping set there. Later ones only put each file above the
// previous one, so it takes a companion per level in use, unless the top level already has a key in the
// range.
inline int companions_needed(rocksdb::DB& db, std::string_view first, std::string_view last) {
  if (ROCKSDB_MAJOR < 9) return 1;
  uint64_t base = 1;
  (void)db.GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &base);
  const int top = static_cast<int>(base);
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  const auto within = [&](std::string_view key) { return first <= key && key <= last; };
  const bool blocked = std::ranges::any_of(files, [&](const rocksdb::LiveFileMetaData& file) {
    return file.level <= top && (within(file.smallestkey) || within(file.largestkey));
  });
  return blocked ? 1 : std::max(1, db.NumberLevels() - top);
}

// PeriodicTaskScheduler::Default(), which no public header declares. Null in a build that does not export it.
[[gnu::weak, gnu::visibility("default")]] void* rocksdb_timer() asm(
    "_ZN7rocksdb21PeriodicTaskScheduler7DefaultEv");

// Constructs the static objects that own RocksDB's threads. Starts no thread.
inline void create_rocksdb_singletons() {
  rocksdb::Env::Default();
  if (&rocksdb_timer != nullptr) rocksdb_timer();
}

}  // namespace aspen::store
