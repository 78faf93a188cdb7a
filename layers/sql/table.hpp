// The tables, apart from SQLite's interface to them.
//
// SQLite checks every condition again, so a cursor may give more rows than were asked for, but never fewer.
#pragma once

#include "layers/sql/query.hpp"

namespace sql {

enum class Operator : char {
  kEqual = 'e',
  kIn = 'i',
  kLess = 'l',
  kAtMost = 'L',
  kGreater = 'g',
  kAtLeast = 'G',
  kGlob = '*',
  kLike = '%',
};

struct Condition {
  int column;
  Operator op;
  std::vector<Value> values;  // one, except for kIn
};

// What was pushed down into one scan.
struct Pushdown {
  // The first equality of that column with a text.
  std::optional<std::string> equal_text(int column) const;

  std::vector<Condition> conditions;
  bool reverse = false;
  bool needs_value = true;
  uint64_t expected_rows = 0;  // from LIMIT and OFFSET; only a hint
};

// From `start` to before `end`, which is unbounded if it is empty.
struct Range {
  static Range of_prefix(const std::string& prefix);
  bool is_point() const {
    return end.size() == start.size() + 1 && end.back() == '\0' && end.starts_with(start);
  }
  bool contains(const std::string& name) const { return name >= start && (end.empty() || name < end); }

  std::string start, end;
};
using Ranges = std::vector<Range>;  // sorted and disjoint

Ranges intersection(const Ranges& a, const Ranges& b);
// The texts that a column can have. Bounds are at most `size_max` bytes, plus one for a point.
Ranges text_ranges(const Pushdown& pushdown, int column, size_t size_max);
// Throws kPermissionDenied if there are no prefixes.
Ranges allowed_ranges(const Strings& prefixes, const std::string& permission);

// Inclusive; empty if low > high.
struct Interval {
  int64_t low = INT64_MIN, high = INT64_MAX;
};
Interval integer_interval(const Pushdown& pushdown, int column);

// The first page is small, in case the statement stops early.
uint64_t first_page_size(const Pushdown& pushdown);
uint64_t next_page_size(uint64_t size);

enum class Source {
  kStore,    // at the query's revision; servers can read it
  kLog,      // within the query's extents; likewise
  kDerived,  // at the query's revision, but only in the caller
  kLive,     // as it is when it is first read
};

struct Table {
  struct Order {
    std::vector<int> columns;
    int given = -1;  // only with an equality on this column
  };

  std::string name;
  std::string summary;
  Strings columns;  // as they are declared
  std::string primary_key{};
  Source source = Source::kLive;
  std::map<int, std::string> operators{};  // by column, those that its cursor uses
  std::vector<int> lookup{};               // equalities on all of these find few rows
  std::vector<Order> orders{};             // in either direction
  int value_column = -1;                   // is not fetched unless it is used
  int argument = -1;                       // a hidden column that must be given
  std::function<std::unique_ptr<Cursor>(Query&, const Pushdown&)> open;
};

const std::vector<Table>& tables();

Table key_table();
Table lineage_table();
Table index_table();
Table record_table();
std::vector<Table> cluster_tables();

// The columns of kv.
std::unique_ptr<Cursor> open_keys(Query& query, const Ranges& ranges, const Pushdown& pushdown);

}  // namespace sql
