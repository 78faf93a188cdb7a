// The tables and the percentile functions, as SQLite sees them.
//
// A program that loads the extension may have its own copy of SQLite. So this code calls SQLite only through
// the host's table of functions.
#pragma once

#define SQLITE_CORE  // keeps sqlite3ext.h from redirecting all calls to one global table
#include <sqlite3ext.h>

#include "layers/sql/table.hpp"

namespace sql {

// The bits of a scan's idxNum, which a query plan shows.
inline constexpr int kScanOwn = 256, kScanLookup = 1, kScanReverse = 2, kScanValue = 4, kScanStore = 8,
                     kScanLog = 16;

// A database connection that has the tables. It must outlive that connection.
class Host {
 public:
  explicit Host(const sqlite3_api_routines& routines) : api(routines) {}
  virtual ~Host() = default;
  // The query that a new cursor belongs to.
  virtual std::shared_ptr<Query> query() = 0;

  // Returns SQLite's status.
  int add_tables(sqlite3* db);
  int add_percentiles(sqlite3* db);
  Cell cell_of(sqlite3_value* value) const;
  void set_result(sqlite3_context* context, const Cell& cell) const;

  const sqlite3_api_routines& api;
  Query* budgeted = nullptr;  // is charged for the memory of functions

  struct Binding {
    Host& host;
    const Table& table;
  };

 private:
  std::deque<Binding> bindings_;
};

}  // namespace sql
