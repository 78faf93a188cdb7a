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
                     kScanLog = 16, kScanJoin = 32, kScanMaybeRowList = 64;

using SqlFunction = void (*)(sqlite3_context*, int, sqlite3_value**);

// A database connection that has the tables. It must outlive that connection.
class Host {
 public:
  explicit Host(const sqlite3_api_routines& routines) : api(routines) {}
  virtual ~Host() = default;
  // The query that a new cursor belongs to.
  virtual std::shared_ptr<Query> query() = 0;
  // The running statements, with the definitions of the tables, views and triggers that they may use.
  virtual std::string running_text() = 0;
  // The hash of a join key (joins.hpp) for a column's cell, or nothing if it cannot be computed.
  virtual std::optional<size_t> hash_join_key(size_t /*number*/, const Cell& /*cell*/) {
    return std::nullopt;
  }

  // Returns SQLite's status.
  int add_tables(sqlite3* db);
  int add_percentiles(sqlite3* db);
  Cell cell_of(sqlite3_value* value) const;
  // The same for all values that are equal under some affinity or built-in collation, such as 5 and '05'.
  size_t hash_of(sqlite3_value* value) const;
  void set_result(sqlite3_context* context, const Cell& cell) const;

  const sqlite3_api_routines& api;
  Query* budgeted = nullptr;        // is charged for the memory of functions
  SqlFunction join_hint = nullptr;  // null if the host has no hints
  // Whether the statement that is being prepared uses a collation, if that is known. SQLite reports an IN as
  // binary even if its subquery, or the OR that it was made from, has another collation.
  std::optional<bool> planning_collates;
  // Whether it may have `(a, b) in ...`, which SQLite reports as plain equalities.
  bool planning_row_lists = false;

  // What joins without an index have read again, since the last time that no cursor was open.
  struct Rescans {
    uint64_t scans = 0, rows = 0;
    bool allowed = false;
  } rescans;
  size_t open_cursors = 0;

  struct Binding {
    Host& host;
    const Table& table;
  };

 private:
  std::deque<Binding> bindings_;
};

}  // namespace sql
