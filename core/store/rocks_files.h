// What a store has on disk: a RocksDB database to which no row is written by itself. A layer becomes a
// file as a whole, and RocksDB merges it with the others as far as there is room (disk_space.h).
//
// A layer's keys are from all over. Left to itself RocksDB puts its file into the deepest level above those
// that have any of them, where it can only be merged with all of the next one at once: that may be the whole
// store, and take as much room again. Files that come together and overlap go into level 0, from where they
// are cut to size. So each comes with a companion, of one row that it replaces (or several: rocks_compat.h).
//
// What RocksDB would do by itself and must not: write an information log beside the data. Warnings go to our
// log.
//
// Thread safety: add() is of one thread; the others of any.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "core/store/disk_space.h"
#include "core/store/layer.h"
#include "core/store/store.h"
#include "core/store/value_files.h"
#include "core/store/value_sweeper.h"

namespace rocksdb {
class SstFileWriter;
class Status;
}  // namespace rocksdb

namespace aspen::store {

class MergeErrors;
class ObsoleteFilters;
struct RocksRows;

class RocksFiles final : private ValueSweeper::Rows {
 public:
  // Errors: those of open_rocksdb.
  static Result<std::unique_ptr<RocksFiles>> open(const RocksOptions& options);
  ~RocksFiles();

  const std::string& path() const { return path_; }
  // What is to become a file at a time, at most: less on a small disk.
  size_t layer_bytes_max() const { return layer_bytes_max_; }

  // With `cached` and `resident`, a read that needs the disk fails with UNAVAILABLE (Store::cached).
  enum class Tier : uint8_t { disk, resident, cached };
  Result<RowPtr> find(BytesView key, Tier tier) const;
  // In order: a row for each key that could be read, an erased one if it is absent. Requires: sorted keys.
  std::vector<RowPtr> find_all(std::span<const Bytes> keys) const;
  // These give references in place of large values (value_reader.h). The rows of a range that add() is
  // erasing may still show.
  Result<RowPtr> find_stored(BytesView key, Tier tier) const;
  std::unique_ptr<Iterator> scan(const KeyRange& range, size_t marks_max, Tier tier) const;
  std::unique_ptr<Reader> snapshot() const;
  RocksRows rows() const;
  const std::shared_ptr<ValueFiles>& values() const { return values_; }
  // Tells how many rows that count for nothing iterators of the calling thread have passed over so far, plus
  // `more`.
  static std::function<size_t()> count_passed(std::shared_ptr<const size_t> more);
  // As Store::drop.
  void drop(Store::Obsolete obsolete);
  // As Store's.
  void separate_values(Store::Origin origin);
  uint64_t stored_bytes() const;
  Result<uint64_t> verify(uint64_t from) const;

  // Puts the layer over all that is there. Waits while merging is far behind. Errors: OVERLOADED when the
  // disk is full, or merging would fill it; it may be tried again.
  Result<> add(const Layer& layer);
  const DiskSpace& space() const { return space_; }

 private:
  RocksFiles(std::unique_ptr<rocksdb::DB> db, std::shared_ptr<ObsoleteFilters> filters, std::string path,
             size_t layer_bytes_max, std::shared_ptr<ValueFiles> values);
  Result<uint64_t> verify_table(uint64_t from) const;
  // Requires: adding_.
  Result<> add_file(const Layer& layer);
  Result<> begin_file(rocksdb::SstFileWriter& file, const std::string& path) const;
  Result<std::vector<KeyRange>> with_ends(std::vector<KeyRange> ranges) const;
  Result<> wait_for_merges();
  Result<> check(const rocksdb::Status& status) const;

  std::unique_ptr<Iterator> iterate_stored() const override;
  Store::Obsolete obsolete() const override;
  uint64_t table_bytes() const override;
  bool has_little_room() const override { return space_.spare() < space_.plenty(); }
  void merge_all() override { space_.merge_all(); }

  // In rocks_values.cc.
  // The reference to store in place of a large value; nothing if that is stored whole.
  Result<std::optional<Bytes>> store_value(const Row& row, ValueFiles::Writer& writer);
  Result<> erase_stored(const std::vector<RowPtr>& rows) override;
  // Whether there are more.
  Result<bool> verify_some_values(bool from_start) const;

  const std::unique_ptr<rocksdb::DB> db_;
  const std::shared_ptr<ObsoleteFilters> filters_;
  const std::string path_;
  const size_t layer_bytes_max_;
  const std::shared_ptr<ValueFiles> values_;
  const std::shared_ptr<MergeErrors> merge_errors_;
  mutable std::atomic<bool> has_range_deletions_;  // changes under adding_
  std::atomic<Store::Origin> origin_ = nullptr;
  mutable std::mutex adding_;
  ValueFiles::Written unlisted_values_;  // of an ingestion that has failed
  mutable std::mutex verifying_;
  mutable Bytes unverified_key_;
  DiskSpace space_;
  ValueSweeper sweeper_{*values_, *this};
};

}  // namespace aspen::store
