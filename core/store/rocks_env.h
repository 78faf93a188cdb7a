// The file system that RocksDB reads its table files through.
//
// Handing a read to a worker thread costs more than the read itself when the operating system has the block
// in its page cache. So a thread can ask for reads that fail instead of waiting for the disk (RWF_NOWAIT):
//
//   const NoDiskWait scope;
//   rocksdb::Status status = db.Get(...);
//   if (scope.refused()) ...  // the result means nothing; ask a worker thread
//
// On a file system without RWF_NOWAIT, every such read is refused.
// Thread safety: any thread; the scopes and counts concern only their own.
#pragma once

#include <cstddef>
#include <cstdint>

namespace rocksdb {
class Env;
}  // namespace rocksdb

namespace aspen::store {

// Lives as long as the process.
rocksdb::Env* rocks_env();

// How often this thread has opened or read a table file, and how often that has failed.
struct TableAccesses {
  uint64_t all = 0;
  uint64_t failed = 0;
};
const TableAccesses& table_accesses();

// While it lives, this thread removes no table file. When an ingestion fails, RocksDB removes the new files,
// although its manifest on the disk may name them. The next start removes those that it does not name.
class KeptTables {
 public:
  KeptTables();
  ~KeptTables();
  KeptTables(const KeptTables&) = delete;
  KeptTables& operator=(const KeptTables&) = delete;
};

// Requires: the thread has no other.
class NoDiskWait {
 public:
  // A larger block is refused too, because copying and verifying it takes long.
  static constexpr size_t kReadBytesMax = 32u << 10;

  NoDiskWait();
  ~NoDiskWait();
  NoDiskWait(const NoDiskWait&) = delete;
  NoDiskWait& operator=(const NoDiskWait&) = delete;

  bool refused() const { return refused_; }

 private:
  mutable bool refused_ = false;
};

}  // namespace aspen::store
