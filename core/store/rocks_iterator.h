// Reads of RocksDB's rows that give all rows or fail, with every version of RocksDB.
//
// Thread safety: as Iterator.
#pragma once

#include <rocksdb/db.h>

#include "core/store/store.h"

namespace aspen::store {

inline rocksdb::Slice slice(BytesView bytes) {
  return {bytes.data(), bytes.size()};
}
inline BytesView view(const rocksdb::Slice& slice) {
  return {slice.data(), slice.size()};
}

std::unexpected<Error> failure(const rocksdb::Status& status, const std::string& path);
std::unexpected<Error> not_cached();

Result<RowPtr> read_rocks(rocksdb::DB& db, const rocksdb::ReadOptions& options, BytesView key,
                          const std::string& path);

// `db` and `path` outlive the iterators.
struct RocksRows {
  rocksdb::DB& db;
  const std::string& path;
  bool has_range_deletions = true;  // false only if that is certain
};

// Reads the properties of every table. True also if that fails.
bool has_range_deletions(rocksdb::DB& db);

std::unique_ptr<Iterator> iterate_rocks(const RocksRows& rows, rocksdb::ReadOptions options,
                                        const KeyRange& range = {});
// Fails with UNAVAILABLE when it finds that the block cache lacks its rows: before the first seek, or else
// after the move that had to read a file.
std::unique_ptr<Iterator> iterate_cached_rocks(const RocksRows& rows, rocksdb::ReadOptions options,
                                               const KeyRange& range);

}  // namespace aspen::store
