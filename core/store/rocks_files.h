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

namespace rocksdb {
class SstFileWriter;
class Status;
}  // namespace rocksdb

namespace aspen::store {

class ObsoleteFilters;

class RocksFiles {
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
  std::unique_ptr<Iterator> scan(const KeyRange& range, size_t marks_max, Tier tier) const;
  // In order: a row for each key that could be read, an erased one if it is absent. Requires: sorted keys.
  std::vector<RowPtr> find_all(std::span<const Bytes> keys) const;
  std::unique_ptr<Reader> snapshot() const;
  // Tells how many rows that count for nothing iterators of the calling thread have passed over so far, plus
  // `more`.
  static std::function<size_t()> count_passed(std::shared_ptr<const size_t> more);
  // As Store::drop.
  void drop(Store::Obsolete obsolete);
  // As Store's.
  uint64_t stored_bytes() const;
  Result<uint64_t> verify(uint64_t from) const;

  // Puts the layer over all that is there. Waits while merging is far behind. Errors: OVERLOADED when the
  // disk is full, or merging would fill it; it may be tried again.
  Result<> add(const Layer& layer);
  const DiskSpace& space() const { return space_; }

 private:
  RocksFiles(std::unique_ptr<rocksdb::DB> db, std::shared_ptr<ObsoleteFilters> filters, std::string path,
             size_t layer_bytes_max);
  Result<> add_file(const Layer& layer);
  Result<> begin_file(rocksdb::SstFileWriter& file, const std::string& path) const;
  Result<std::vector<KeyRange>> with_ends(std::vector<KeyRange> ranges) const;
  Result<> wait_for_merges();
  Result<> check(const rocksdb::Status& status) const;

  const std::unique_ptr<rocksdb::DB> db_;
  const std::shared_ptr<ObsoleteFilters> filters_;
  const std::string path_;
  const size_t layer_bytes_max_;
  DiskSpace space_;
};

}  // namespace aspen::store
