// Rewrites an aggregate over kv or records as two queries: one that servers run on slices of the table, and
// one that merges their rows.
//
//   select version, avg(length(value)) from kv group by 1
//   partial:  select version, total(length(value)), count(length(value)) from kv group by 1
//   merge:    select _0, (total(_1) / sum(_2)) from aspen_partial group by _0
//
// What the rewrite does not understand stays in the text, where it names a column that does not exist. So a
// split is valid only if SQLite can prepare both queries.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace sql {

inline constexpr size_t kPartialColumnsMax = 32;

struct Split {
  std::string partial;
  std::string merge;
};

// `names` are the result's columns. Parameters keep their numbers.
std::optional<Split> split(std::string_view text, const std::vector<std::string>& names);

}  // namespace sql
