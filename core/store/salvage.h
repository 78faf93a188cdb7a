// Reads what damage has left of a store's tables.
//
// An iterator of RocksDB cannot pass a damaged block, and does not say which table has it. So the keys come
// from each table by itself, and each row from a lookup. That fails for a key whose newest row may be in the
// damaged block.
//
// Thread safety: none.
#pragma once

#include <map>
#include <set>

#include "core/store/store.h"

namespace rocksdb {
class DB;
}  // namespace rocksdb

namespace aspen::store {

// What the iterators have passed over. A range is from a key up to before its end.
struct Holes {
  static constexpr size_t kMax = 100'000;  // of each; further ones are not listed
  std::map<Bytes, Bytes> ranges;           // may have had further keys
  std::set<Bytes> keys;                    // whose rows cannot be read
};

// As Store::snapshot(), but a row that cannot be read from a table is absent. Its iterators only go forward,
// and are slow. `holes` outlives it.
std::unique_ptr<Reader> salvage(const Store& store, Holes& holes);

// The same for a store that nobody has open, which may also lack whole tables. Within a hole, a key has the
// newest row that can be read. Errors: CORRUPT if the list of tables is lost; those of TableRemains::copy.
Result<std::unique_ptr<Reader>> salvage_rocksdb(const std::string& path, Holes& holes);

struct RocksRows;
// RocksDB's part of these two. It gives references in place of large values (value_reader.h).
std::unique_ptr<Reader> salvage(const RocksRows& rows, Holes& holes);
Result<std::unique_ptr<Reader>> salvage(std::unique_ptr<rocksdb::DB> stopped, Holes& holes);

}  // namespace aspen::store
