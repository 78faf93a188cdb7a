#include "core/store/rocks_iterator.h"

#include "core/base/mutant.h"
#include "core/store/rocks_compat.h"
#include "core/store/rocks_env.h"

namespace aspen::store {
namespace {

class RocksIterator : public Iterator {
 public:
  RocksIterator(rocksdb::DB& db, const rocksdb::ReadOptions& options, const std::string& path,
                KeyRange range = {})
      : range_(std::move(range)), iterator_(db.NewIterator(bounded(options))), path_(path) {}

  void seek(BytesView key) override { iterator_->Seek(slice(key)); }
  void seek_for_prev(BytesView key) override { iterator_->SeekForPrev(slice(key)); }
  void seek_to_last() override { iterator_->SeekToLast(); }
  bool valid() const override { return iterator_->Valid(); }
  void next() override { iterator_->Next(); }
  void prev() override { iterator_->Prev(); }
  BytesView key() const override { return view(iterator_->key()); }
  BytesView value() const override { return view(iterator_->value()); }
  Result<> status() const override {
    rocksdb::Status status = iterator_->status();
    if (!status.ok() && !status.IsIncomplete()) return failure(status, path_);
    return {};
  }
  std::optional<Bytes> stopped_at() const override {
    if (iterator_->Valid() || !iterator_->status().IsIncomplete()) return std::nullopt;
    Bytes key;
    iterator_->GetProperty("rocksdb.iterator.internal-key", &key);
    return key;
  }

 protected:
  rocksdb::ReadOptions bounded(rocksdb::ReadOptions options) const {
    if (!lower_.empty()) options.iterate_lower_bound = &lower_;
    if (!upper_.empty()) options.iterate_upper_bound = &upper_;
    return options;
  }

 private:
  const KeyRange range_;
  const rocksdb::Slice lower_ = slice(range_.start);
  const rocksdb::Slice upper_ = slice(range_.end);
  std::unique_ptr<rocksdb::Iterator> iterator_;
  const std::string& path_;  // the store's
};

// A kBlockCacheTier iterator serves only as a hint. Older versions of RocksDB can lose an error at a file
// boundary, and would then skip the uncached rows silently.
class CachedIterator final : public RocksIterator {
 public:
  CachedIterator(rocksdb::DB& db, rocksdb::ReadOptions options, const std::string& path, KeyRange range)
      : RocksIterator(db, options, path, std::move(range)) {
    options.read_tier = rocksdb::kBlockCacheTier;
    options.max_skippable_internal_keys = 1;
    hint_.reset(db.NewIterator(bounded(options)));
  }

  void seek(BytesView key) override {
    if (hint_) hint_->Seek(slice(key));
    move([&] { RocksIterator::seek(key); });
  }
  void seek_for_prev(BytesView key) override {
    if (hint_) hint_->SeekForPrev(slice(key));
    move([&] { RocksIterator::seek_for_prev(key); });
  }
  void seek_to_last() override {
    move([this] { RocksIterator::seek_to_last(); });
  }
  void next() override {
    move([this] { RocksIterator::next(); });
  }
  void prev() override {
    move([this] { RocksIterator::prev(); });
  }
  bool valid() const override { return !missed_ && RocksIterator::valid(); }
  Result<> status() const override { return missed_ ? not_cached() : RocksIterator::status(); }
  std::optional<Bytes> stopped_at() const override {
    return missed_ ? std::nullopt : RocksIterator::stopped_at();
  }

 private:
  template <typename Step>
  void move(const Step& step) {
    if (hint_) {
      const rocksdb::Status status = std::exchange(hint_, nullptr)->status();
      missed_ = status.IsIncomplete() && !status.ToString().contains("Too many internal keys");
    }
    if (missed_) return;
    const uint64_t before = accesses_.all;
    step();
    missed_ = accesses_.all != before;
  }

  std::unique_ptr<rocksdb::Iterator> hint_;  // until the first move
  const TableAccesses& accesses_ = table_accesses();
  bool missed_ = false;
};

// An iterator that ignores range deletions loses no error (rocks_compat.h). So such a scout repeats each move
// that has read a file.
class ScoutedIterator final : public RocksIterator {
 public:
  ScoutedIterator(rocksdb::DB& db, rocksdb::ReadOptions options, const std::string& path,
                  const KeyRange& range)
      : RocksIterator(db, options, path, range), path_(path) {
    options.ignore_range_deletions = true;
    scout_.emplace(db, options, path, range);
  }

  void seek(BytesView key) override {
    move(true, key, [&] { RocksIterator::seek(key); });
  }
  void seek_for_prev(BytesView key) override {
    move(false, key, [&] { RocksIterator::seek_for_prev(key); });
  }
  void seek_to_last() override {
    move(false, std::nullopt, [this] { RocksIterator::seek_to_last(); });
  }
  void next() override {
    move(true, key(), [this] { RocksIterator::next(); });
  }
  void prev() override {
    move(false, key(), [this] { RocksIterator::prev(); });
  }
  bool valid() const override { return lost_ && RocksIterator::valid(); }
  Result<> status() const override { return lost_ ? RocksIterator::status() : lost_; }
  std::optional<Bytes> stopped_at() const override {
    return lost_ ? RocksIterator::stopped_at() : std::nullopt;
  }

 private:
  template <typename Step>
  void move(bool forward, std::optional<BytesView> from, const Step& step) {
    from_ = from;
    const TableAccesses before = table_accesses();
    step();
    if (table_accesses().all == before.all || !status()) return;
    const bool failed = table_accesses().failed != before.failed;
    lost_ = repeat(forward);
    if (lost_ && failed) lost_ = fail(Code::IO, "{}: a table file could not be read", path_);
  }

  Result<> repeat(bool forward) {
    const std::optional<Bytes> to = valid() ? Bytes(key()) : stopped_at();
    const auto is_before = [&](BytesView key) { return !to || (forward ? key < *to : key > *to); };
    if (!from_) scout_->seek_to_last();
    do {
      if (from_) forward ? scout_->seek(*from_) : scout_->seek_for_prev(*from_);
      while (scout_->valid() && is_before(scout_->key())) forward ? scout_->next() : scout_->prev();
      from_ = scout_->stopped_at();
    } while (from_ && is_before(*from_));
    return scout_->status();
  }

  const std::string& path_;
  std::optional<RocksIterator> scout_;
  std::optional<Bytes> from_;  // of the move; none: the end
  Result<> lost_;
};

}  // namespace

std::unexpected<Error> failure(const rocksdb::Status& status, const std::string& path) {
  if (status.IsNoSpace()) return fail(Code::OVERLOADED, "{}: the disk is full; make room", path);
  if (status.IsCorruption() || status.IsPathNotFound())
    return fail(Code::CORRUPT, "{}: {}", path, status.ToString());
  if (status.IsIOError()) return fail(Code::IO, "{}: {}", path, status.ToString());
  return fail(Code::INTERNAL, "{}: {}", path, status.ToString());
}

std::unexpected<Error> not_cached() {
  return std::unexpected(Error(Code::UNAVAILABLE, "not cached"));
}

Result<RowPtr> read_rocks(rocksdb::DB& db, const rocksdb::ReadOptions& options, BytesView key,
                          const std::string& path) {
  rocksdb::PinnableSlice value;
  rocksdb::Status status = db.Get(options, db.DefaultColumnFamily(), slice(key), &value);
  if (status.IsNotFound()) return RowPtr();
  // In older versions, a file that is not open yields an empty value instead of Incomplete.
  const bool missed = status.IsIncomplete() || (status.ok() && value.empty());
  if (missed && options.read_tier == rocksdb::kBlockCacheTier) return not_cached();
  if (!status.ok()) return failure(status, path);
  return Row::make(key, view(value));
}

bool has_range_deletions(rocksdb::DB& db) {
  rocksdb::TablePropertiesCollection tables;
  return !kIteratorsLoseErrors || !db.GetPropertiesOfAllTables(&tables).ok() ||
         std::ranges::any_of(tables, [](const auto& table) { return table.second->num_range_deletions > 0; });
}

std::unique_ptr<Iterator> iterate_rocks(const RocksRows& rows, rocksdb::ReadOptions options,
                                        const KeyRange& range) {
  const bool guards = kIteratorsLoseErrors && !ASPEN_MUTANT("store-iterator-loses-errors");
  if (guards && rows.has_range_deletions)
    return std::make_unique<ScoutedIterator>(rows.db, options, rows.path, range);
  options.ignore_range_deletions = guards;
  return std::make_unique<RocksIterator>(rows.db, options, rows.path, range);
}

std::unique_ptr<Iterator> iterate_cached_rocks(const RocksRows& rows, rocksdb::ReadOptions options,
                                               const KeyRange& range) {
  options.ignore_range_deletions = !rows.has_range_deletions;
  return std::make_unique<CachedIterator>(rows.db, options, rows.path, range);
}

}  // namespace aspen::store
