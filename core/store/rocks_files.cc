#include "core/store/rocks_files.h"

#include <fcntl.h>
#include <rocksdb/cache.h>
#include <rocksdb/compaction_filter.h>
#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/table.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdarg>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <mutex>
#include <thread>

#include "core/base/log.h"
#include "core/base/memory_budget.h"
#include "core/base/mutant.h"
#include "core/store/manifest_copy.h"
#include "core/store/reserve.h"
#include "core/store/rocks_compat.h"
#include "core/store/rocks_env.h"
#include "core/store/rocks_iterator.h"
#include "core/store/rocks_process.h"
#include "core/store/salvage.h"
#include "core/store/value_reader.h"

namespace aspen::store {
namespace {

constexpr size_t kOpenFilesMax = 512;
constexpr size_t kFileBytesMax = 32u << 20;  // of what is merged
constexpr size_t kManifestBytesMax = 16u << 20;
// Beside RocksDB's own: the one that is being written. RocksDB takes it over by a second link, and removes
// this one when it is in use.
constexpr const char* kUnfinishedFile = "/unfinished";
constexpr const char* kUnfinishedCompanion = "/unfinished-companion";
constexpr int kFilesOfLayer = 2;
constexpr size_t kWriteBytesPerSync = 1u << 20;  // spreads the sync of a large table file over its writing
// A file that nothing else has rewritten for so long is, when others are: for the sake of obsolete rows in
// it.
constexpr uint64_t kRewriteSeconds = 24 * 3600;
constexpr size_t kCompactionReadBytes = 256u << 10;  // instead of a system call per block
constexpr double kBloomBitsPerKey = 10;
// Files that are not merged yet make reads slow. RocksDB lets any number be added.
constexpr uint64_t kUnmergedFilesMax = 24 * kFilesOfLayer;
constexpr auto kMergePatience = std::chrono::seconds(10);  // without any progress

std::string companion_path(const std::string& directory, int number) {
  return directory + kUnfinishedCompanion + (number > 0 ? std::to_string(number) : "");
}

// RocksDB reports a held lock as an input/output error that only its text tells from others.
bool lock_is_held(const rocksdb::Status& status) {
  std::string text = status.ToString();
  return status.IsIOError() && (text.find("While lock file") != std::string::npos ||
                                text.find("lock hold by current process") != std::string::npos);
}

class ForwardingLogger final : public rocksdb::Logger {
 public:
  ForwardingLogger() : Logger(rocksdb::InfoLogLevel::WARN_LEVEL) {}
  using Logger::Logv;
  void Logv(const char* format, va_list arguments) override {
    Logv(rocksdb::InfoLogLevel::WARN_LEVEL, format, arguments);
  }
  void Logv(rocksdb::InfoLogLevel level, const char* format, va_list arguments) override {
    LogLevel ours = level >= rocksdb::InfoLogLevel::ERROR_LEVEL ? LogLevel::error : LogLevel::warn;
    if (level < GetInfoLogLevel() || !log_enabled(ours)) return;
    // Some versions warn of this whenever they open a small file.
    if (std::string_view(format).contains("Tail prefetch size")) return;
    char line[1024];
    std::vsnprintf(line, sizeof line, format, arguments);
    log(ours, "rocksdb: {}", line);
  }
};

// Leaves out obsolete rows when RocksDB writes files.
class ObsoleteFilter final : public rocksdb::CompactionFilter {
 public:
  explicit ObsoleteFilter(Store::Obsolete obsolete) : obsolete_(std::move(obsolete)) {}
  const char* Name() const override { return "aspen.obsolete"; }
  bool Filter(int, const rocksdb::Slice& key, const rocksdb::Slice& value, std::string*,
              bool*) const override {
    return obsolete_(view(key), view(value));
  }

 private:
  const Store::Obsolete obsolete_;
};

}  // namespace

class ObsoleteFilters final : public rocksdb::CompactionFilterFactory {
 public:
  void set(Store::Obsolete obsolete) {
    std::lock_guard lock(mutex_);
    obsolete_ = std::move(obsolete);
  }
  Store::Obsolete get() {
    std::lock_guard lock(mutex_);
    return obsolete_;
  }
  const char* Name() const override { return "aspen.obsolete"; }
  std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
      const rocksdb::CompactionFilter::Context&) override {
    std::lock_guard lock(mutex_);
    return obsolete_ ? std::make_unique<ObsoleteFilter>(obsolete_) : nullptr;
  }

 private:
  std::mutex mutex_;
  Store::Obsolete obsolete_;
};

// Without this, a merge that meets damage would make RocksDB refuse all further files.
class MergeErrors final : public rocksdb::EventListener {
 public:
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override {
    if (reason != rocksdb::BackgroundErrorReason::kCompaction) return;
    if (!error->IsCorruption() && !error->IsPathNotFound()) return;
    *error = rocksdb::Status::OK();
    met_damage = true;
  }

  std::atomic<bool> met_damage = false;
};

namespace {

class RocksSnapshot final : public Reader {
 public:
  explicit RocksSnapshot(const RocksRows& rows) : rows_(rows) { options_.snapshot = rows.db.GetSnapshot(); }
  ~RocksSnapshot() override { rows_.db.ReleaseSnapshot(options_.snapshot); }

  Result<RowPtr> find(BytesView key) const override {
    return read_rocks(rows_.db, options_, key, rows_.path);
  }
  std::unique_ptr<Iterator> iterate() const override {
    rocksdb::ReadOptions options = options_;
    options.fill_cache = false;  // a copy of everything would push out what is in use
    return iterate_rocks(rows_, options);
  }

 private:
  const RocksRows rows_;
  rocksdb::ReadOptions options_;
};

rocksdb::Options tuned_options(const RocksOptions& options) {
  rocksdb::BlockBasedTableOptions table;
  // In one piece: a block has a whole value, and one that is larger than a shard would be read again each
  // time.
  table.block_cache = rocksdb::NewLRUCache(options.cache_bytes / 4, 0);
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(kBloomBitsPerKey));
  table.cache_index_and_filter_blocks = true;  // the cache then bounds them too
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  // In blocks, so that a get does not read a table's whole index and filter when the cache is small.
  table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  table.partition_filters = true;
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;  // for table_blocks.h

  rocksdb::Options tuned;
  tuned.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  tuned.env = rocks_env();
  tuned.create_if_missing = true;
  tuned.compression = rocksdb::kNoCompression;  // which codecs a build has differs; files must open anywhere
  tuned.level_compaction_dynamic_level_bytes = true;
  tuned.level0_file_num_compaction_trigger *= kFilesOfLayer;
  tuned.level0_slowdown_writes_trigger *= kFilesOfLayer;
  tuned.level0_stop_writes_trigger *= kFilesOfLayer;
  tuned.max_background_jobs = 2;
  tuned.max_file_opening_threads = 1;  // RocksDB aborts if it can start only some of them
  tuned.max_open_files = kOpenFilesMax;
  tuned.max_manifest_file_size = kManifestBytesMax;
  tuned.compaction_readahead_size = kCompactionReadBytes;
  tuned.allow_fallocate = false;  // cutting off the unused part costs more than it saves
  tuned.bytes_per_sync = kWriteBytesPerSync;
  tuned.avoid_unnecessary_blocking_io = true;  // deleting files must not stall who drops a snapshot
  tuned.info_log = std::make_shared<ForwardingLogger>();
  tuned.verify_sst_unique_id_in_manifest = false;  // files that are taken over have none
  tuned.stats_dump_period_sec = 0;
  tuned.stats_persist_period_sec = 0;
  return tuned;
}

Result<> sync_directory(const std::string& path) {
  int fd = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return fail(Code::IO, "{}: {}", path, std::strerror(errno));
  int failed = ::fsync(fd) != 0 ? errno : 0;
  ::close(fd);
  if (failed != 0) return fail(Code::IO, "{}: {}", path, std::strerror(failed));
  return {};
}

// Creates the directory durably, if it is not there.
Result<> create_directory(const std::string& path) {
  namespace fs = std::filesystem;
  if (::mkdir(path.c_str(), 0700) != 0) {
    if (errno == EEXIST) return {};
    return fail(Code::IO, "cannot create {}: {}", path, std::strerror(errno));
  }
  fs::path parent = fs::path(path).parent_path();
  if (fs::path(path).filename().empty()) parent = parent.parent_path();  // "a/b/"
  return sync_directory(parent.empty() ? "." : parent.string());
}

// RocksDB begins a log at every start, and removes those before when it writes a memtable of its own into a
// file. It never has one: they would stay.
void remove_empty_logs(rocksdb::DB& db, const std::string& path) {
  namespace fs = std::filesystem;
  std::unique_ptr<rocksdb::LogFile> current;
  if (!db.GetCurrentWalFile(&current).ok()) return;
  std::error_code ignored;
  for (const fs::directory_entry& entry : fs::directory_iterator(path, ignored)) {
    const bool empty_log = entry.path().extension() == ".log" && entry.file_size(ignored) == 0;
    if (empty_log && "/" + entry.path().filename().string() != current->PathName()) {
      fs::remove(entry.path(), ignored);
    }
  }
}

Result<std::unique_ptr<rocksdb::DB>> open_for_reading(const std::string& path, bool needs_all_tables) {
  rocksdb::Options options = tuned_options({.path = path});
  options.create_if_missing = false;
  options.paranoid_checks = needs_all_tables;
  options.avoid_unnecessary_blocking_io = false;  // RocksDB 7.8 asserts that only a store for writing does
  std::unique_ptr<rocksdb::DB> db;
  ASPEN_CHECK(start_rocksdb_threads());
  const rocksdb::Status status = open_db(options, path, true, db);
  if (!status.ok()) return fail(Code::CORRUPT, "{}: {}", path, status.ToString());
  return db;
}

class RocksReader final : public Reader {
 public:
  RocksReader(std::unique_ptr<rocksdb::DB> db, const std::string& path) : db_(std::move(db)), path_(path) {}
  Result<RowPtr> find(BytesView key) const override { return read_rocks(*db_, {}, key, path_); }
  std::unique_ptr<Iterator> iterate() const override {
    return iterate_rocks({*db_, path_, has_range_deletions_}, {});
  }

 private:
  std::unique_ptr<rocksdb::DB> db_;
  const std::string path_;
  const bool has_range_deletions_ = has_range_deletions(*db_);
};

}  // namespace

Result<std::unique_ptr<Reader>> check_rocksdb(const std::string& path) {
  ASPEN_CHECK(claim_rocksdb());
  std::error_code error;
  if (!std::filesystem::exists(path + "/CURRENT", error)) {
    for (const auto& entry : std::filesystem::directory_iterator(path, error)) {
      const std::string name = entry.path().filename();
      if (name.starts_with("MANIFEST-") || name.ends_with(".sst")) {
        return fail(Code::CORRUPT, "{}/CURRENT is missing, and {} is there", path, name);
      }
    }
    return fail(Code::NOT_FOUND, "{} holds no store", path);
  }
  ASPEN_CHECK(check_manifest(path));
  ASPEN_TRY(auto db, open_for_reading(path, true));
  const rocksdb::Status status = db->VerifyChecksum();
  if (!status.ok()) return fail(Code::CORRUPT, "{}: {}", path, status.ToString());
  ASPEN_TRY(const std::shared_ptr<const ValueFiles> values, ValueFiles::open(path));
  return snapshot_with_values(values, [&] { return std::make_unique<RocksReader>(std::move(db), path); });
}

Result<std::unique_ptr<Reader>> salvage_rocksdb(const std::string& path, Holes& holes) {
  mend_manifest(path);
  ASPEN_TRY(auto db, open_for_reading(path, false));
  ASPEN_TRY(const std::shared_ptr<const ValueFiles> values, ValueFiles::open(path));
  ASPEN_TRY(auto rows, salvage(std::move(db), holes));
  return snapshot_with_values(values, [&] { return std::move(rows); });
}

Result<std::unique_ptr<RocksFiles>> RocksFiles::open(const RocksOptions& options) {
  if (options.path.empty()) return fail(Code::INVALID_ARGUMENT, "a store's path is empty");
  ASPEN_CHECK(claim_rocksdb());
  ASPEN_CHECK(create_directory(options.path));
  mend_manifest(options.path);
  auto filters = std::make_shared<ObsoleteFilters>();
  size_t layer_bytes_max = options.memtable_bytes;
  rocksdb::Options tuned = tuned_options(options);
  if (const uint64_t volume = volume_bytes(options.path); volume > 0) {
    const size_t share = layer_share(volume);
    layer_bytes_max = std::min(layer_bytes_max, share);
    // New files are merged with all of the first level: what that takes is to be kept free.
    tuned.max_bytes_for_level_base = kLayersOfFirstLevel * layer_bytes_max;
    tuned.target_file_size_base = std::min(kFileBytesMax, share / 2);
  }
  tuned.max_compaction_bytes = DiskSpace::kFilesTogether * tuned.target_file_size_base;
  tuned.disable_auto_compactions = true;  // DiskSpace decides
  tuned.compaction_filter_factory = filters;
  tuned.periodic_compaction_seconds = kRewriteSeconds;
  tuned.listeners = {std::make_shared<MergeErrors>()};
  std::unique_ptr<rocksdb::DB> owned;
  ASPEN_CHECK(start_rocksdb_threads());
  rocksdb::Status status = open_db(tuned, options.path, false, owned);
  if (status.ToString().contains(std::strerror(EACCES))) {
    return fail(Code::IO, "{}: a file cannot be opened: {}; check the files' owner and permissions",
                options.path, std::strerror(EACCES));
  }
  if (lock_is_held(status)) {
    return fail(Code::IN_USE, "{} is in use by another process; stop it, or use another directory",
                options.path);
  }
  if (status.IsIOError() && !status.IsPathNotFound()) return failure(status, options.path);
  // None of our settings is invalid and the directory exists: what it misses or rejects are its files.
  if (!status.ok()) return fail(Code::CORRUPT, "{}: {}", options.path, status.ToString());
  remove_empty_logs(*owned, options.path);
  ASPEN_TRY(auto values, ValueFiles::open(options.path));
  if (values->lacks_mark_file()) (void)values->prepare();
  return std::unique_ptr<RocksFiles>(
      new RocksFiles(std::move(owned), std::move(filters), options.path, layer_bytes_max, std::move(values)));
}

RocksFiles::RocksFiles(std::unique_ptr<rocksdb::DB> db, std::shared_ptr<ObsoleteFilters> filters,
                       std::string path, size_t layer_bytes_max, std::shared_ptr<ValueFiles> values)
    : db_(std::move(db)),
      filters_(std::move(filters)),
      path_(std::move(path)),
      layer_bytes_max_(layer_bytes_max),
      values_(std::move(values)),
      merge_errors_(std::static_pointer_cast<MergeErrors>(db_->GetDBOptions().listeners.front())),
      has_range_deletions_(has_range_deletions(*db_)),
      space_(*db_, path_, layer_bytes_max_, db_->GetOptions().target_file_size_base, *values_,
             merge_errors_->met_damage) {
  sweeper_.added(0);
}

RocksFiles::~RocksFiles() = default;

Result<RowPtr> RocksFiles::find(BytesView key, Tier tier) const {
  // Most rows need no pin. The others are read again with one.
  Result<RowPtr> row = find_stored(key, tier);
  if (!row || !*row || !values_->parse((*row)->value())) return row;
  const ValueFiles::Pin pin(*values_);
  return with_value(*values_, tier == Tier::disk, find_stored(key, tier));
}

Result<RowPtr> RocksFiles::find_stored(BytesView key, Tier tier) const {
  rocksdb::ReadOptions options;
  if (tier == Tier::cached) options.read_tier = rocksdb::kBlockCacheTier;
  if (tier != Tier::resident) return read_rocks(*db_, options, key, path_);
  const NoDiskWait scope;
  Result<RowPtr> row = read_rocks(*db_, options, key, path_);
  if (scope.refused()) return not_cached();
  return row;
}

std::vector<RowPtr> RocksFiles::find_all(std::span<const Bytes> keys) const {
  const std::vector<rocksdb::Slice> slices(keys.begin(), keys.end());
  std::vector<rocksdb::PinnableSlice> values(keys.size());
  std::vector<rocksdb::Status> statuses(keys.size());
  rocksdb::ReadOptions options;
  const size_t bytes_max = fit_memory(MemoryPart::buffer, kPrefetchBytesMax);
  options.value_size_soft_limit = bytes_max;
  const ValueFiles::Pin pin(*values_);
  db_->MultiGet(options, db_->DefaultColumnFamily(), keys.size(), slices.data(), values.data(),
                statuses.data(), true);
  std::vector<RowPtr> rows;
  for (size_t i = 0, bytes = 0; i < keys.size() && bytes < bytes_max; ++i) {
    if (statuses[i].IsNotFound()) rows.push_back(Row::make_erased(keys[i]));
    if (!statuses[i].ok()) continue;
    if (Result<RowPtr> row = with_value(*values_, true, Row::make(keys[i], view(values[i]))))
      bytes += rows.emplace_back(*std::move(row))->value().size();
  }
  return rows;
}

std::unique_ptr<Iterator> RocksFiles::scan(const KeyRange& range, size_t marks_max, Tier tier) const {
  rocksdb::ReadOptions options;
  options.max_skippable_internal_keys = marks_max;
  return tier == Tier::disk ? iterate_rocks(rows(), options, range)
                            : iterate_cached_rocks(rows(), options, range);
}

std::unique_ptr<Iterator> RocksFiles::iterate_stored() const {
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  return iterate_rocks(rows(), options);
}

RocksRows RocksFiles::rows() const {
  return {*db_, path_, has_range_deletions_};
}

std::unique_ptr<Reader> RocksFiles::snapshot() const {
  return std::make_unique<RocksSnapshot>(rows());
}

std::function<size_t()> RocksFiles::count_passed(std::shared_ptr<const size_t> more) {
  enable_perf_counts();
  return [counts = rocksdb::get_perf_context(), more = std::move(more)] {
    return *more + counts->internal_delete_skipped_count + counts->internal_key_skipped_count;
  };
}

void RocksFiles::drop(Store::Obsolete obsolete) {
  filters_->set(std::move(obsolete));
}

Store::Obsolete RocksFiles::obsolete() const {
  return filters_->get();
}

Result<> RocksFiles::add(const Layer& layer) {
  ASPEN_CHECK(wait_for_merges());
  if (!space_.fits(layer.rows.size_bytes())) {
    return fail(Code::OVERLOADED, "{}: the disk is too full to merge more files; free disk space", path_);
  }
  const std::lock_guard lock(adding_);
  Result<> written = add_file(layer);
  if (written) {
    sweeper_.added(layer.erased.empty() ? layer.rows.size_bytes() : stored_bytes());
    return {};
  }
  // What there is of it takes the room from others.
  (void)::unlink((path_ + kUnfinishedFile).c_str());
  for (int i = 0; i < db_->NumberLevels(); ++i) (void)::unlink(companion_path(path_, i).c_str());
  return written;
}

Result<> RocksFiles::add_file(const Layer& layer) {
  // Resuming writes a new manifest, which ends the doubt about an ingestion that found no room.
  if (unlisted_values_.bytes > 0 && !db_->Resume().ok())
    return fail(Code::OVERLOADED, "{}: the disk is full; make room", path_);
  values_->list(std::exchange(unlisted_values_, {}));
  ASPEN_TRY(const std::vector<KeyRange> erased, with_ends(layer.erased));
  if (layer.rows.empty() && erased.empty()) return {};  // RocksDB takes no empty files
  // The system keeps the file in memory: it is merged soon.
  rocksdb::SstFileWriter file(rocksdb::EnvOptions(db_->GetDBOptions()), db_->GetOptions(), nullptr, false);
  TreeCursor at(layer.rows);
  at.seek_to_last();
  const BytesView last = at.valid() ? at.row().key() : BytesView(erased.front().start);
  at.seek({});
  const BytesView first = at.valid() ? at.row().key() : last;
  std::vector<std::string> paths;
  for (int i = companions_needed(*db_, first, last); i-- > 0;) {
    ASPEN_CHECK(begin_file(file, paths.emplace_back(companion_path(path_, i))));
    ASPEN_CHECK(check(file.Delete(slice(first))));
    ASPEN_CHECK(check(file.Finish()));
  }

  paths.push_back(path_ + kUnfinishedFile);  // the later counts
  ASPEN_CHECK(begin_file(file, paths.back()));
  for (const KeyRange& range : erased) {
    ASPEN_CHECK(check(file.DeleteRange(slice(range.start), slice(range.end))));
  }
  const Store::Obsolete obsolete = filters_->get();
  // Nobody knows how many rows a range has had.
  uint64_t erased_rows = erased.empty() ? 0 : uint64_t{1} << 32;
  ValueFiles::Writer values(*values_);
  for (; at.valid(); at.next()) {
    const Row& row = at.row();
    // One that goes may have an older one in the files.
    const bool goes = row.erased() || (obsolete && obsolete(row.key(), row.value()));
    // Most rows of jobs and queues come and go within one layer. The file must overlap its companion.
    std::string unused;
    if (goes && row.key() != first && row.key() != last && !db_->KeyMayExist({}, slice(row.key()), &unused))
      continue;
    erased_rows += goes ? 1 : 0;
    std::optional<Bytes> reference;
    if (!goes && row.value().size() >= kSeparateValueBytesMin) {
      ASPEN_TRY(reference, store_value(row, values));
    }
    const BytesView value = reference ? *reference : row.value();
    ASPEN_CHECK(check(goes ? file.Delete(slice(row.key())) : file.Put(slice(row.key()), slice(value))));
  }
  ASPEN_CHECK(values.sync());
  // Asked for the file's description, RocksDB 9.10 asserts that no key is empty.
  ASPEN_CHECK(check(file.Finish()));
  rocksdb::IngestExternalFileOptions options;
  options.move_files = true;
  options.write_global_seqno = false;
  if (ASPEN_MUTANT("store-merges-all-at-once")) paths = {paths.back()};
  if (!erased.empty()) has_range_deletions_ = true;
  // A failure leaves open whether the next start has the rows. Their values stay, unknown to the sweeper.
  unlisted_values_ = values.keep();
  const KeptTables kept;
  ASPEN_CHECK(check(db_->IngestExternalFile(paths, options)));
  values_->list(std::exchange(unlisted_values_, {}));
  space_.added({.bytes = file.FileSize(), .erased = erased_rows});
  return {};
}

Result<> RocksFiles::begin_file(rocksdb::SstFileWriter& file, const std::string& path) const {
  // It may be another name of a file in use, which must not be written over.
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) {
    return fail(Code::IO, "cannot remove {}: {}", path, std::strerror(errno));
  }
  return check(file.Open(path));
}

// RocksDB's ranges have an end: for "everything from here" it is just after the last key of the files.
Result<std::vector<KeyRange>> RocksFiles::with_ends(std::vector<KeyRange> ranges) const {
  for (KeyRange& range : ranges) {
    if (!range.end.empty()) continue;
    const std::unique_ptr<Iterator> last = iterate_stored();
    last->seek_to_last();
    ASPEN_CHECK(last->status());
    if (last->valid()) range.end = Bytes(last->key()) + '\0';
  }
  std::erase_if(ranges, [](const KeyRange& range) { return range.start >= range.end; });
  return ranges;
}

// As long as there are any. After one that found the disk full RocksDB makes no more until it is told to,
// and then may try for ever what there is no room for.
Result<> RocksFiles::wait_for_merges() {
  (void)db_->Resume();
  std::string unmerged;
  uint64_t merging = 0;
  uint64_t least = UINT64_MAX;
  auto since = std::chrono::steady_clock::now();
  while (db_->GetProperty("rocksdb.num-files-at-level0", &unmerged) &&
         std::stoull(unmerged) > kUnmergedFilesMax &&
         db_->GetIntProperty("rocksdb.num-running-compactions", &merging) && merging > 0) {
    const auto now = std::chrono::steady_clock::now();
    if (std::stoull(unmerged) < least) {
      least = std::stoull(unmerged);
      since = now;
    }
    if (now - since > kMergePatience && space_.spare() <= 0) {
      return fail(Code::OVERLOADED, "{}: the disk is too full to merge files; free disk space", path_);
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return {};
}

uint64_t RocksFiles::stored_bytes() const {
  return table_bytes() + values_->bytes();
}

uint64_t RocksFiles::table_bytes() const {
  uint64_t bytes = 0;
  return db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes) ? bytes : 0;
}

Result<uint64_t> RocksFiles::verify(uint64_t from) const {
  constexpr uint64_t kInValues = UINT64_MAX;  // they come after the tables
  if (from != kInValues) {
    ASPEN_TRY(const uint64_t next, verify_table(from));
    if (next != 0) return next;
    merge_errors_->met_damage = false;
    const std::unique_lock idle(adding_, std::try_to_lock);
    if (idle && has_range_deletions_) has_range_deletions_ = has_range_deletions(*db_);
  }
  ASPEN_TRY(const bool more, verify_some_values(from != kInValues));
  return more ? kInValues : 0;
}

// From the newest file to the oldest, so that it ends under load. A merge checks the files that it replaces.
Result<uint64_t> RocksFiles::verify_table(uint64_t from) const {
  std::vector<rocksdb::LiveFileMetaData> files;
  db_->GetLiveFilesMetaData(&files);
  std::erase_if(files, [from](const auto& file) { return from != 0 && file.file_number >= from; });
  if (files.empty()) return 0;
  const auto next = std::ranges::max(files, {}, &rocksdb::LiveFileMetaData::file_number);
  rocksdb::Options options;
  options.env = rocks_env();
  rocksdb::Status status = rocksdb::VerifySstFileChecksum(options, {}, next.db_path + next.name);
  // RocksDB has several codes for a footer that it cannot decode.
  if (!status.ok() && !status.IsIOError()) status = rocksdb::Status::Corruption(next.name, status.ToString());
  files.clear();
  db_->GetLiveFilesMetaData(&files);
  if (status.ok() || std::ranges::count(files, next.name, &rocksdb::LiveFileMetaData::name) == 0)
    return next.file_number;
  if (status.IsPathNotFound()) return fail(Code::CORRUPT, "{}{} is missing", path_, next.name);
  return failure(status, path_);
}

Result<> RocksFiles::check(const rocksdb::Status& status) const {
  if (!status.ok()) return failure(status, path_);
  return {};
}

}  // namespace aspen::store
