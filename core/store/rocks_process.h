// RocksDB's process-wide threads do not survive a fork. A child that inherited their state cannot open a
// store, and would hang at exit in the static destructors that wait for them.
//
// Thread safety: any thread.
#pragma once

#include "core/base/error.h"

namespace aspen::store {

// Call before opening a database. From then on, exit() in a forked child skips RocksDB's static destructors.
// Errors: UNSUPPORTED in such a child.
Result<> claim_rocksdb();

// Call before opening a database, which then starts no thread.
// Errors: OVERLOADED.
Result<> start_rocksdb_threads();

}  // namespace aspen::store
