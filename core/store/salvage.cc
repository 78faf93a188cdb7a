#include "core/store/salvage.h"

#include <rocksdb/perf_context.h>
#include <rocksdb/sst_file_reader.h>

#include <deque>

#include "core/base/mutant.h"
#include "core/store/rocks_compat.h"
#include "core/store/rocks_iterator.h"
#include "core/store/table_remains.h"

namespace aspen::store {
namespace {

constexpr size_t kSearchBytesMax = 8192;

// The keys of one table's intact blocks.
class TableKeys {
 public:
  TableKeys(const rocksdb::Options& options, const rocksdb::LiveFileMetaData& file, Holes& holes)
      : table_(options), first_(file.smallestkey), end_(file.largestkey + '\0'), holes_(holes) {
    status_ = table_.Open(file.db_path + file.name);
    if (status_.ok()) renew();
  }

  void seek(BytesView key) {
    const Bytes from(std::max<BytesView>(key, first_));
    (void)reaches(from);
    pass_damage(from);
  }
  // Requires: key().
  void next() {
    last_.assign(view(at_->key())).push_back('\0');
    at_->Next();
    pass_damage(last_);
  }
  std::optional<BytesView> key() const {
    return !has_ended_ && at_->Valid() ? std::optional(view(at_->key())) : std::nullopt;
  }
  // Null if the table erases the key; nothing if it has no readable row of it.
  std::optional<RowPtr> find(BytesView key) {
    if (at_ == nullptr || key < first_ || key >= end_) return std::nullopt;
    const Bytes after = Bytes(key) + '\0';
    const rocksdb::Slice bound = slice(after);
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &bound;
    enable_perf_counts();
    const uint64_t& tombstones = rocksdb::get_perf_context()->internal_delete_skipped_count;
    const uint64_t before = tombstones;
    const std::unique_ptr<rocksdb::Iterator> row(table_.NewIterator(options));
    row->Seek(slice(key));
    if (row->Valid()) return Row::make(key, view(row->value()));
    if (tombstones == before || ASPEN_MUTANT("salvage-revives-erased-rows")) return std::nullopt;
    return RowPtr();
  }
  // A lack of descriptors, for example, says nothing about the table.
  bool has_failed() const { return status_.IsIOError() && !status_.IsPathNotFound(); }
  const rocksdb::Status& status() const { return status_; }

 private:
  // An iterator that has failed keeps its error.
  void renew() {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    options.ignore_range_deletions = true;
    at_.reset(table_.NewIterator(options));
  }

  // Seeks the key. An empty one is the end.
  bool reaches(BytesView key) {
    has_ended_ = key.empty() || key >= end_ || has_failed();
    if (has_ended_) return true;
    if (at_ == nullptr) return false;
    if (!at_->status().ok()) renew();
    at_->Seek(slice(key));
    status_ = at_->status();
    return status_.ok();
  }

  // Finds the least key after `from` whose seek succeeds, a byte at a time.
  void pass_damage(const Bytes& from) {
    if (has_ended_ || (at_ != nullptr && at_->status().ok())) return;
    Bytes to = from;
    while (!reaches(prefix_end(to))) to.pop_back();
    while ((to < from || !reaches(to)) && to.size() <= from.size() + kSearchBytesMax) {
      to.push_back(to < from ? from[to.size()] : '\0');
      while (to.back() != '\xff' && !reaches(prefix_end(to))) ++to.back();
    }
    if (!reaches(to)) (void)reaches(to = prefix_end(to));
    if (holes_.ranges.size() < Holes::kMax) holes_.ranges[from] = std::max(holes_.ranges[from], to);
  }

  rocksdb::SstFileReader table_;
  std::unique_ptr<rocksdb::Iterator> at_;  // null: the table does not open
  const Bytes first_;
  const Bytes end_;
  Holes& holes_;
  rocksdb::Status status_;
  Bytes last_;
  bool has_ended_ = true;
};

class SalvagedRows final : public Reader {
 public:
  SalvagedRows(const RocksRows& rows, Holes& holes, std::unique_ptr<rocksdb::DB> stopped = nullptr,
               TableRemains remains = {})
      : stopped_(std::move(stopped)), remains_(std::move(remains)), rows_(rows), holes_(holes) {
    (void)rows_.db.DisableFileDeletions();
    rows_.db.GetLiveFilesMetaData(&files_);
    options_.snapshot = rows_.db.GetSnapshot();
    if (stopped_ == nullptr) return;
    std::ranges::sort(files_, {},
                      [](const auto& file) { return std::pair(file.level, ~file.largest_seqno); });
    for (const rocksdb::LiveFileMetaData& file : files_)
      newest_first_.emplace_back(options_for(file), file, holes_);
  }
  ~SalvagedRows() override {
    rows_.db.ReleaseSnapshot(options_.snapshot);
    enable_file_deletions(rows_.db);
  }

  Result<RowPtr> find(BytesView key) const override {
    Result<RowPtr> row = read(key);
    return row || row.error().code != Code::CORRUPT ? row : RowPtr();
  }
  std::unique_ptr<Iterator> iterate() const override { return std::make_unique<Cursor>(*this); }

 private:
  rocksdb::Options options_for(const rocksdb::LiveFileMetaData& file) const {
    return remains_.options_for(rows_.db.GetOptions(), file);
  }

  Result<RowPtr> read(BytesView key) const {
    Result<RowPtr> row = read_rocks(rows_.db, options_, key, rows_.path);
    if (row || row.error().code != Code::CORRUPT) return row;
    for (TableKeys& table : newest_first_) {
      if (std::optional<RowPtr> older = table.find(key)) return *std::move(older);
    }
    return row;
  }

  class Cursor final : public Iterator {
   public:
    explicit Cursor(const SalvagedRows& of) : of_(of) {
      for (const rocksdb::LiveFileMetaData& file : of.files_)
        tables_.emplace_back(of.options_for(file), file, of.holes_);
    }

    void seek(BytesView key) override {
      for (TableKeys& table : tables_) table.seek(key);
      next();
    }
    void next() override { row_ = take_row(); }
    void seek_for_prev(BytesView /*key*/) override { prev(); }
    void seek_to_last() override { prev(); }
    void prev() override { row_ = fail(Code::INTERNAL, "salvaged rows cannot be read backwards"); }
    bool valid() const override { return row_ && *row_; }
    BytesView key() const override { return (*row_)->key(); }
    BytesView value() const override { return (*row_)->value(); }
    Result<> status() const override { return row_ ? Result<>() : std::unexpected(row_.error()); }

   private:
    Result<std::optional<Bytes>> take_key() {
      std::optional<Bytes> least;
      for (const TableKeys& table : tables_) {
        if (table.has_failed()) return failure(table.status(), of_.rows_.path);
        if (const auto key = table.key(); key && (!least || *key < *least)) least = *key;
      }
      for (TableKeys& table : tables_) {
        if (least && table.key() == *least) table.next();
      }
      return least;
    }

    Result<RowPtr> take_row() {
      for (;;) {
        ASPEN_TRY(const std::optional<Bytes> key, take_key());
        if (!key) return RowPtr();
        Result<RowPtr> row = of_.read(*key);
        if (row ? static_cast<bool>(*row) : row.error().code != Code::CORRUPT) return row;
        if (!row && of_.holes_.keys.size() < Holes::kMax) of_.holes_.keys.insert(*key);
      }
    }

    const SalvagedRows& of_;
    std::deque<TableKeys> tables_;  // past the current key
    Result<RowPtr> row_;
  };

  const std::unique_ptr<rocksdb::DB> stopped_;
  const TableRemains remains_;
  const RocksRows rows_;
  Holes& holes_;
  std::vector<rocksdb::LiveFileMetaData> files_;
  rocksdb::ReadOptions options_;
  mutable std::deque<TableKeys> newest_first_;  // of a stopped store
};

}  // namespace

std::unique_ptr<Reader> salvage(const RocksRows& rows, Holes& holes) {
  return std::make_unique<SalvagedRows>(rows, holes);
}

Result<std::unique_ptr<Reader>> salvage(std::unique_ptr<rocksdb::DB> stopped, Holes& holes) {
  TableRemains remains;
  ASPEN_CHECK(remains.copy(*stopped, holes));
  const RocksRows rows{*stopped, stopped->GetName()};
  return std::make_unique<SalvagedRows>(rows, holes, std::move(stopped), std::move(remains));
}

}  // namespace aspen::store
