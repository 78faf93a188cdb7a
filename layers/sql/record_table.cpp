// The table records: the event logs, by name and offset.
#include "layers/sql/table.hpp"

namespace sql {
namespace {

constexpr size_t kLogNameBytesMax = 255;
constexpr uint64_t kReaderBatchMax = 1024;
constexpr aspen::Duration kLogPatience = std::chrono::seconds(10);

class RecordCursor : public Cursor {
 public:
  RecordCursor(Query& query, const Pushdown& pushdown)
      : query_(query),
        slice_(pushdown.reverse ? nullptr : query.slice),
        reverse_(pushdown.reverse),
        offsets_(integer_interval(pushdown, 1)),
        times_(integer_interval(pushdown, 2)),
        first_size_(first_page_size(pushdown)) {
    Strings allowed = query.access.logs;
    allowed.insert(allowed.end(), query.access.store_logs.begin(), query.access.store_logs.end());
    const Ranges ranges =
        intersection(text_ranges(pushdown, 0, kLogNameBytesMax), allowed_ranges(allowed, "log-read"));
    if (std::ranges::all_of(ranges, &Range::is_point)) {
      for (const Range& range : ranges) add(range.start, query.log(range.start));
    } else {
      for (const auto& [name, extent] : query.logs()) {
        if (std::ranges::any_of(ranges, [&](const Range& range) { return range.contains(name); }))
          add(name, extent);
      }
    }
    if (!reverse_) std::ranges::reverse(waiting_);
  }

  bool next() override {
    for (++position_; position_ >= batch_.size(); position_ = 0) {
      while (begin_ >= end_) {
        if (!begin_log()) return false;
      }
      reverse_ ? fetch_backwards() : fetch_forwards();
    }
    if (slice_ == nullptr || ++given_ <= slice_->rows_max) return true;
    slice_->next = Position{name_, batch_[position_].offset};
    return false;
  }

  Cell cell(int column) const override {
    const aspen::LogRecord& record = batch_[position_];
    if (column == 0) return name_;
    if (column == 1) return record.offset;
    if (column == 2) return std::chrono::duration_cast<std::chrono::milliseconds>(record.time).count();
    return text_or_blob(record.data);
  }

 private:
  void add(const std::string& name, const Extent& extent) {
    if (extent.id != 0 && (slice_ == nullptr || name >= slice_->from.name)) waiting_.push_back(name);
  }

  bool begin_log() {
    if (waiting_.empty() || offsets_.low > offsets_.high || offsets_.high < 0 || times_.low > times_.high)
      return false;
    name_ = std::move(waiting_.back());
    waiting_.pop_back();
    // Each log is a slice of its own, because another server may be nearer to it.
    if (slice_ != nullptr && name_ != slice_->from.name) {
      slice_->next = Position{name_};
      return false;
    }
    source_ = "the log `" + name_ + "`";
    extent_ = query_.log(name_);
    if (extent_.leader.empty())
      throw Error(Code::kUnavailable, "cannot read " + source_ + ": it has no leader; see `aspen health`");
    const auto first = static_cast<int64_t>(extent_.first);
    if (first > 0 && (offsets_.low != INT64_MIN ? offsets_.low : offsets_.high) < first)
      fail_trimmed(extent_.first);
    begin_ = static_cast<uint64_t>(std::max(offsets_.low, first));
    end_ = std::min(extent_.end, static_cast<uint64_t>(offsets_.high) + 1);
    if (slice_ != nullptr) begin_ = std::max(begin_, slice_->from.offset);
    if (times_.low > 0 && begin_ < end_) skip_to(times_.low);
    if (times_.high != INT64_MAX && begin_ < end_) end_ = std::min(end_, offset_at(times_.high + 1));
    size_ = first_size_;
    reader_.reset();
    return true;
  }

  [[noreturn]] void fail_trimmed(uint64_t first) const {
    throw Error(Code::kCompacted, "cannot read " + source_ + ": it was trimmed, and now begins at offset " +
                                      std::to_string(first));
  }

  // A search by time also passes over the records that were trimmed since the extent was pinned.
  void skip_to(int64_t time_ms) {
    const uint64_t found = offset_at(time_ms);
    if (found <= begin_) return;
    const uint64_t first = query_.wait(query_.node.event_log_get(name_), source_).first;
    if (first >= found) fail_trimmed(first);
    begin_ = found;
  }

  aspen::LogReader open(aspen::EventLogReadOptions options) {
    options.log_id = extent_.id;
    return query_.wait(query_.node.event_log_read(name_, options), source_);
  }

  // Of the first record at or after that time.
  uint64_t offset_at(int64_t time_ms) {
    const std::chrono::milliseconds time(std::clamp<int64_t>(time_ms, 1, INT64_MAX / 1'000'000));
    const aspen::LogReader reader = open({.from = aspen::LogFrom::kTime, .time = time, .count_max = 1});
    const auto found = query_.wait(reader.next({.timeout = kLogPatience}), source_);
    query_.count_read(found.size());
    return found.empty() ? extent_.end : found[0].offset;
  }

  aspen::LogReader open_at(uint64_t offset, uint64_t count) {
    const auto count_max = static_cast<uint32_t>(count <= kReaderBatchMax ? count : 0);
    return open({.from = aspen::LogFrom::kOffset, .offset = offset, .count_max = count_max});
  }

  // At least one record, from `offset` to before `end`.
  std::vector<aspen::LogRecord> read(const aspen::LogReader& reader, uint64_t offset, uint64_t end) {
    std::vector<aspen::LogRecord> records = query_.wait(reader.next({.timeout = kLogPatience}), source_);
    if (records.empty() || records[0].offset != offset) {
      throw Error(Code::kUnavailable, "cannot read " + source_ + ": it lost the record at offset " +
                                          std::to_string(offset) + " during the query; run it again");
    }
    if (records.size() > end - offset) records.resize(end - offset);
    query_.count_read(records.size());
    return records;
  }

  void fetch_forwards() {
    if (!reader_) reader_ = open_at(begin_, std::min(size_, end_ - begin_));
    batch_ = read(*reader_, begin_, end_);
    begin_ += batch_.size();
    if (size_ <= kReaderBatchMax) reader_.reset();  // its batches cannot grow
    size_ = next_page_size(size_);
  }

  // Readers only go forwards, so this reads a stretch of about 4 MiB and reverses it.
  void fetch_backwards() {
    const uint64_t from = end_ - std::min(size_, end_ - begin_);
    const aspen::LogReader reader = open_at(from, end_ - from);
    batch_.clear();
    uint64_t bytes = 1;
    while (from + batch_.size() < end_) {
      for (aspen::LogRecord& record : read(reader, from + batch_.size(), end_)) {
        bytes += record.data.size();
        query_.charge(record.data.size());
        batch_.push_back(std::move(record));
      }
    }
    query_.release(bytes - 1);
    std::ranges::reverse(batch_);
    end_ = from;
    size_ = std::clamp<uint64_t>((batch_.size() << 22U) / bytes, 1, next_page_size(size_));
  }

  Query& query_;
  Slice* const slice_;
  const bool reverse_;
  const Interval offsets_, times_;
  const uint64_t first_size_;
  Strings waiting_;  // the next log is last
  std::string name_, source_;
  Extent extent_;
  uint64_t begin_ = 0, end_ = 0;  // what is not fetched yet
  uint64_t size_ = 0, given_ = 0;
  std::optional<aspen::LogReader> reader_;
  std::vector<aspen::LogRecord> batch_;
  size_t position_ = 0;
};

}  // namespace

Table record_table() {
  return {.name = "records",
          .summary = "the records of event logs",
          .columns = {"log text", "offset integer", "time_ms integer", "data"},
          .primary_key = "log, offset",
          .source = Source::kLog,
          .operators = {{0, "eilLgG*%"}, {1, "elLgG"}, {2, "elLgG"}},
          .lookup = {0, 1},
          .orders = {{{0}}, {{0, 1}}, {{0, 2}}, {{1}, 0}, {{2}, 0}},
          .open = [](Query& query, const Pushdown& pushdown) {
            return std::make_unique<RecordCursor>(query, pushdown);
          }};
}

}  // namespace sql
