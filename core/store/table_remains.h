// Tables in memory that stand in for a stopped store's tables whose indexes are lost or cut off.
//
// Thread safety: none.
#pragma once

#include <rocksdb/db.h>

#include "core/store/salvage.h"

namespace aspen::store {

class TableRemains {
 public:
  // Copies what is left of those tables, and adds the rest of their keys to `holes`. Errors: IO; UNSUPPORTED
  // if that needs libxxhash, and the machine has none.
  Result<> copy(rocksdb::DB& db, Holes& holes);
  // The options with which to open the table, or its stand-in, by its own path.
  rocksdb::Options options_for(rocksdb::Options options, const rocksdb::LiveFileMetaData& file) const;

 private:
  Result<> copy(const rocksdb::Options& options, const rocksdb::LiveFileMetaData& file, Holes& holes);

  std::unique_ptr<rocksdb::Env> memory_;
  std::set<std::string> names_;  // in it
};

}  // namespace aspen::store
