#include "core/store/disk_space.h"

#include <rocksdb/db.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <limits>

#include "core/base/log.h"
#include "core/store/reserve.h"
#include "core/store/store.h"
#include "core/store/value_files.h"

namespace aspen::store {
namespace {

constexpr uint64_t kFilesOfPiece = 4;  // a piece has few files, of which much goes
constexpr uint64_t kLogGrowth = 4;     // of kLayersUnderWay
// There is little room when there is less than this part of the disk, or than there is data.
constexpr uint64_t kLittlePart = 8;
// It is worth merging all when this part of the data is new, or of the rows were erased. Nobody knows how
// much is obsolete: for that it is tried now and then.
constexpr uint64_t kNewPart = 16;
constexpr uint64_t kErasedPart = 100;
constexpr uint64_t kGainedPart = 64;
constexpr auto kLookPeriod = std::chrono::seconds(1);
constexpr auto kLookPeriodOfLittle = std::chrono::milliseconds(100);
constexpr auto kPassPauseMin = std::chrono::seconds(1);  // else as long as the last one took
constexpr auto kPassPauseMax = std::chrono::minutes(10);

std::optional<struct statvfs> volume(const std::string& path) {
  struct statvfs found = {};
  if (::statvfs(path.c_str(), &found) != 0) return std::nullopt;
  return found;
}

std::optional<uint64_t> free_bytes(const std::string& path) {
  auto found = volume(path);
  if (!found) return std::nullopt;
  return uint64_t{found->f_bavail} * found->f_frsize;
}

}  // namespace

uint64_t volume_bytes(const std::string& path) {
  auto found = volume(path);
  return found ? uint64_t{found->f_blocks} * found->f_frsize : 0;
}

DiskSpace::DiskSpace(rocksdb::DB& db, std::string path, size_t layer_bytes, size_t file_bytes,
                     const ValueFiles& values, const std::atomic<bool>& is_damaged)
    : db_(db),
      path_(std::move(path)),
      layer_bytes_(layer_bytes),
      file_bytes_(file_bytes),
      values_(values),
      is_damaged_(is_damaged) {
  look();
  thread_ = std::thread([this] { run(); });
}

DiskSpace::~DiskSpace() {
  {
    std::lock_guard lock(mutex_);
    closing_ = true;
  }
  changed_.notify_all();
  thread_.join();
}

bool DiskSpace::fits(uint64_t bytes) const {
  const std::optional<uint64_t> free = free_bytes(path_);
  Use then = use();
  then.all += bytes;
  then.fresh += bytes;
  return !free || *free >= bytes + merge_bytes(then) + kLogGrowth * layer_bytes_;
}

void DiskSpace::added(const NewFile& file) {
  std::lock_guard lock(mutex_);
  added_.bytes += file.bytes;
  added_.erased += file.erased;
  (void)measure();  // the thread may be in a merge for long
}

DiskSpace::Use DiskSpace::use() const {
  std::vector<rocksdb::LiveFileMetaData> files;
  db_.GetLiveFilesMetaData(&files);
  uint64_t first = 0;
  (void)db_.GetIntProperty(rocksdb::DB::Properties::kBaseLevel, &first);
  Use use;
  for (const rocksdb::LiveFileMetaData& file : files) {
    use.all += file.size;
    if (file.level == 0 || file.level == static_cast<int>(first)) use.fresh += file.size;
  }
  return use;
}

uint64_t DiskSpace::merge_bytes(const Use& use) const {
  return std::max(use.fresh, std::min(use.all, kFilesTogether * file_bytes_));
}

void DiskSpace::run() {
  std::unique_lock lock(mutex_);
  while (!closing_) {
    lock.unlock();
    look();
    if (!pass_ && (pass_is_wanted_.exchange(false) || (is_little() && pass_is_due()))) begin_pass();
    const bool goes_on = pass_ && !is_damaged_ && merge_piece();
    lock.lock();
    if (goes_on || closing_) continue;
    changed_.wait_for(lock, is_little() ? std::chrono::milliseconds(kLookPeriodOfLittle) : kLookPeriod);
  }
}

bool DiskSpace::measure() {
  auto found = volume(path_);
  if (!found) {
    spare_ = std::numeric_limits<int64_t>::max();
    return true;
  }
  const uint64_t free = uint64_t{found->f_bavail} * found->f_frsize;
  const Use use = this->use();
  uint64_t needed = merge_bytes(use) + kLayersUnderWay * layer_bytes_;
  if (short_) needed += kLayersToResume * layer_bytes_;  // not for a moment only
  const int64_t spare = static_cast<int64_t>(free) - static_cast<int64_t>(needed);
  spare_ = spare;
  const uint64_t part = uint64_t{found->f_blocks} * found->f_frsize / kLittlePart;
  plenty_ = static_cast<int64_t>(std::min(use.all + values_.bytes(), part)) + 1;
  if (short_ != (spare <= 0)) {
    short_ = !short_;
    short_ ? log(LogLevel::warn, "{}: the disk is nearly full; the store takes no more data", path_)
           : log(LogLevel::info, "{}: the disk has room again", path_);
  }
  return free > merge_bytes(use);
}

void DiskSpace::look() {
  std::unique_lock lock(mutex_);
  const bool has_room = measure();
  lock.unlock();
  // A merge that finds no room is worse than none: RocksDB then wants twice as much for the next.
  merges_itself(has_room && !is_damaged_);
}

void DiskSpace::merges_itself(bool does) {
  if (std::exchange(merges_, does) == does) return;
  (void)db_.SetOptions({{"disable_auto_compactions", does ? "false" : "true"}});
  if (does) (void)db_.Resume();  // after a merge that found no room it begins no other
}

bool DiskSpace::pass_is_due() {
  const auto now = Clock::now();
  if (now < next_pass_) return false;
  uint64_t rows = 0;
  (void)db_.GetIntProperty(rocksdb::DB::Properties::kEstimateNumKeys, &rows);
  const uint64_t all = use().all;
  std::lock_guard lock(mutex_);
  if (added_.bytes > all / kNewPart || added_.erased > rows / kErasedPart) return true;
  return (added_.bytes > 0 || !passed_) && now >= next_pass_anyway_;
}

void DiskSpace::begin_pass() {
  {
    std::lock_guard lock(mutex_);
    added_.bytes = added_.erased = 0;
  }
  pass_ = Pass{.began = Clock::now(), .all_bytes = use().all, .ends = {""}};
  std::vector<rocksdb::LiveFileMetaData> files;
  db_.GetLiveFilesMetaData(&files);
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (file.level == db_.NumberLevels() - 1) pass_->ends.push_back(file.largestkey);
  }
  std::sort(std::next(pass_->ends.begin()), pass_->ends.end(), std::greater());
}

bool DiskSpace::merge_piece() {
  const std::optional<uint64_t> free = free_bytes(path_);
  if (free && *free < use().fresh + kFilesOfPiece * file_bytes_) return false;
  const std::string end = std::move(pass_->ends.back());
  pass_->ends.pop_back();
  const rocksdb::Slice from(pass_->from), to(end);
  rocksdb::CompactRangeOptions options;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.allow_write_stall = true;  // there are no writes but files
  options.canceled = &closing_;
  const rocksdb::Status merged = db_.CompactRange(options, &from, end.empty() ? nullptr : &to);
  if (!merged.ok()) (void)db_.Resume();
  pass_->from = end + '\0';
  if (pass_->ends.empty() || !merged.ok()) {
    const auto now = Clock::now();
    next_pass_ = now + std::max<Clock::duration>(kPassPauseMin, now - pass_->began);
    const bool gained = use().all + pass_->all_bytes / kGainedPart < pass_->all_bytes;
    pause_ = gained ? kPassPauseMin : std::clamp<Clock::duration>(2 * pause_, kPassPauseMin, kPassPauseMax);
    next_pass_anyway_ = std::max(next_pass_, now + pause_);
    passed_ = merged.ok();
    pass_.reset();
  }
  return true;
}

}  // namespace aspen::store
