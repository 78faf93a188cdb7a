#include "core/store/value_sweeper.h"

#include <algorithm>
#include <system_error>

#include "core/base/log.h"
#include "core/base/mutant.h"

namespace aspen::store {
namespace {

constexpr auto kSweepCheckPeriod = std::chrono::seconds(1);
constexpr auto kIdleSweepPause = std::chrono::seconds(10);
constexpr auto kSweepTimePerByte = std::chrono::nanoseconds(2);  // until it has been measured
constexpr size_t kErasedTogetherMax = 16'384;
constexpr uint64_t kDeadTableBytesMin = 2U << 20U;  // less is not worth a merge
constexpr uint64_t kRowOverheadBytes = 16;          // in a table

}  // namespace

ValueSweeper::~ValueSweeper() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  changed_.notify_all();
  if (thread_.joinable()) thread_.join();
}

void ValueSweeper::added(uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  added_bytes_ += bytes;
  tables_changed_ = true;
  changed_.notify_all();
  if (thread_.joinable() || (files_.bytes() == 0 && !has_large_tables())) return;
  try {
    thread_ = std::thread([this] { run(); });
  } catch (const std::system_error& error) {
    log(LogLevel::warn, "the space of old values is not freed yet: no thread can be started: {}",
        error.what());
  }
}

bool ValueSweeper::has_large_tables() const {
  return rows_.table_bytes() > kDeadTableBytesMin;
}

bool ValueSweeper::is_overdue() const {
  return Clock::now() - ended_ >= std::max<Clock::duration>(kIdleSweepPause, 1000 * took_);
}

bool ValueSweeper::is_due() const {
  if (files_.bytes() == 0) return tables_changed_ && is_overdue() && has_large_tables();
  if (Clock::now() - ended_ < took_) return false;
  return rows_.has_little_room() || added_bytes_ >= std::max(rows_.table_bytes() / 4, files_.bytes() / 8) ||
         is_overdue();
}

void ValueSweeper::run() {
  // Only value files can be left over from a crash. Without any, a start does not read all tables.
  if (files_.bytes() == 0) {
    ended_ = Clock::now();
    took_ = kSweepTimePerByte * static_cast<int64_t>(rows_.table_bytes());
  }
  while (!closing_) {
    if (is_due()) {
      const Clock::time_point began = Clock::now();
      added_bytes_ = 0;
      if (const Result<> marked = mark(); !marked)
        log(LogLevel::warn, "the space of old values is not freed yet: {}", marked.error().message);
      ended_ = Clock::now();
      took_ = ended_ - began;
    }
    std::erase_if(unswept_, [this](const auto& file) {
      return !closing_ &&
             files_.free(file.first, file.second.live, file.second.pins, rows_.has_little_room());
    });
    std::unique_lock lock(mutex_);
    if (!closing_) changed_.wait_for(lock, kSweepCheckPeriod);
  }
}

Result<> ValueSweeper::mark() {
  // A file is listed only after its rows are stored, so the iterator sees those.
  std::map<uint64_t, Marks> marks;
  for (const uint64_t file : files_.list()) marks.try_emplace(file);
  const bool judges_tables = is_overdue() && tables_changed_.exchange(false);
  const uint64_t table_bytes = rows_.table_bytes();
  uint64_t live_bytes = 0;
  const Store::Obsolete obsolete = rows_.obsolete();
  const std::unique_ptr<Iterator> row = rows_.iterate_stored();
  const auto keep = [&](BytesView stored) {
    const std::optional<ValueReference> reference = files_.parse(stored);
    if (reference && marks.contains(reference->rest.file))
      marks[reference->rest.file].live.push_back(reference->rest);
  };
  std::vector<RowPtr> dead;
  // If the disk is too full even for that, the other dead values are still freed.
  const auto erase_dead = [&] {
    if (!ASPEN_MUTANT("store-obsolete-rows-dangle") && !rows_.erase_stored(dead)) {
      for (const RowPtr& left : dead) keep(left->value());
    }
    dead.clear();
  };
  for (row->seek({}); row->valid(); row->next()) {
    if (closing_) return {};
    if (!obsolete || !obsolete(row->key(), row->value())) {
      live_bytes += row->key().size() + row->value().size() + kRowOverheadBytes;
      keep(row->value());
    } else if (files_.parse(row->value())) {
      dead.push_back(Row::make(row->key(), row->value()));
      if (dead.size() == kErasedTogetherMax) erase_dead();
    }
  }
  ASPEN_CHECK(row->status());
  erase_dead();
  if (judges_tables && table_bytes > live_bytes + std::max(live_bytes / 2, kDeadTableBytesMin))
    rows_.merge_all();
  for (auto& [file, found] : marks) found.pins = files_.pins_made();
  unswept_.merge(marks);  // earlier marks stay, or readers that overlap would hold a file forever
  return {};
}

}  // namespace aspen::store
