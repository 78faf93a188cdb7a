// Reads the first blocks of a table whose index is lost, which RocksDB itself cannot do.
//
// It knows the documented form of the tables that a store writes: version 5, no compression, XXH3 checksums.
#pragma once

#include <optional>
#include <vector>

#include "core/base/bytes.h"

namespace aspen::store {

struct TableRow {
  Bytes key;
  std::optional<BytesView> value;  // in the table; nothing: the key is erased
};

// XXH3_64bits of libxxhash.
using BlockHash = uint64_t (*)(const void* bytes, size_t size);

// The newest row of each key, in order. It ends at `last_key`, or before the first block that is not intact.
std::vector<TableRow> leading_rows(BytesView table, BytesView last_key, BlockHash hash);

}  // namespace aspen::store
