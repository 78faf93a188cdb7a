// Rewrites joins on JSON fields. SQLite indexes neither expressions nor virtual tables, so it would compare
// every pair of rows. A rewritten text is used only if SQLite can prepare it and its plan is better.
#pragma once

#include <string>
#include <vector>

namespace sql {

inline constexpr size_t kJoinKeysMax = 16;
inline constexpr std::string_view kJoinHint = "aspen_join_";
inline constexpr const char* kJoinRemedy =
    "extract each table's fields in `with t as materialized (select ...)`, and join those on `=`; write an "
    "`or` or a full join as a union";

// A hint follows each equality that joins on a field:
//
//   b.value ->> 'id' = a.key and aspen_join_0(b.value, a.key)
//
// A hint is always true. SQLite offers it to the scan of `b`, which may then skip the rows whose join key 0
// differs from the second argument. A blob skips nothing.
struct HintedJoins {
  std::string text;
  std::vector<std::string> keys;  // such as `?1 ->> 'id'`
};
HintedJoins hint_joins(std::string_view text);

// Keeps SQLite from flattening the subqueries that extract fields, so that it indexes their results.
std::string materialize_subqueries(std::string_view text);

}  // namespace sql
