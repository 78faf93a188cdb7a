#include "layers/sql/table.hpp"

#include <cmath>

#include "layers/sql/split.hpp"
#include "layers/sql/tokens.hpp"

namespace sql {
namespace {

constexpr uint64_t kPageRowsMax = 10'000;
constexpr size_t kLikeVariantsMax = 16;

Ranges merged_ranges(Ranges ranges) {
  std::ranges::sort(ranges, {}, &Range::start);
  Ranges merged;
  for (Range& range : ranges) {
    if (merged.empty() || !merged.back().contains(range.start)) {
      merged.push_back(std::move(range));
    } else if (std::string& end = merged.back().end; !end.empty() && (range.end.empty() || range.end > end)) {
      end = range.end;
    }
  }
  return merged;
}

// LIKE ignores the case of ASCII letters. The first few get a range for each spelling, and the rest share
// one.
Ranges like_ranges(const std::string& prefix) {
  std::vector<std::pair<std::string, std::string>> spellings(1);
  for (const char lower : lower_case(prefix)) {
    const char upper = lower >= 'a' && lower <= 'z' ? static_cast<char>(lower - 'a' + 'A') : lower;
    const size_t count = spellings.size();
    const bool fork = upper != lower && count < kLikeVariantsMax;
    for (size_t i = 0; i < count; ++i) {
      if (fork) spellings.emplace_back(spellings[i].first + lower, spellings[i].second + lower);
      spellings[i].first += upper;
      spellings[i].second += fork ? upper : lower;
    }
  }
  Ranges ranges;
  for (const auto& [first, last] : spellings) ranges.push_back({first, Range::of_prefix(last).end});
  return ranges;
}

Ranges ranges_of(Operator op, const Cell& cell, size_t size_max) {
  const bool equality = op == Operator::kEqual || op == Operator::kIn;
  if (cell.type == Type::kNull || (cell.type == Type::kBlob && equality)) return {};
  if (cell.type != Type::kText) return {{}};  // the comparison depends on affinities that only SQLite knows
  const bool cut = cell.bytes.size() > size_max;
  const std::string text(cell.bytes.substr(0, size_max));
  if (equality) return cut ? Ranges() : Ranges{{text, text + '\0'}};
  if (op == Operator::kAtLeast) return {{text, ""}};
  if (op == Operator::kGreater) return {{text.size() < size_max ? text + '\0' : text, ""}};
  if (op == Operator::kLess || op == Operator::kAtMost) {
    if (text.size() == size_max) return {{"", Range::of_prefix(text).end}};
    if (op == Operator::kAtMost) return {{"", text + '\0'}};
    return text.empty() ? Ranges() : Ranges{{"", text}};
  }
  const std::string_view special(op == Operator::kGlob ? "*?[\0" : "%_%\0", 4);
  // A pattern's U+FFFD also matches bytes that are not UTF-8.
  const std::string prefix = text.substr(0, std::min(text.find_first_of(special), text.find("\xef\xbf")));
  return op == Operator::kGlob ? Ranges{Range::of_prefix(prefix)} : like_ranges(prefix);
}

class PartialCursor : public Cursor {
 public:
  explicit PartialCursor(const Query& query)
      : rows_(query.partial_rows), row_(kPartialColumnsMax), width_(query.partial_width) {}
  bool next() override {
    if (rows_.empty()) return false;
    decode(rows_, std::span(row_).first(width_));
    return true;
  }
  Cell cell(int column) const override { return row_[static_cast<size_t>(column)]; }

 private:
  std::string_view rows_;
  std::vector<Cell> row_;
  size_t width_;
};

Table partial_table() {
  Table table{.name = "aspen_partial",
              .summary = "",
              .columns = {},
              .source = Source::kDerived,
              .open = [](Query& query, const Pushdown&) { return std::make_unique<PartialCursor>(query); }};
  for (size_t i = 0; i < kPartialColumnsMax; ++i) table.columns.push_back("_" + std::to_string(i));
  return table;
}

}  // namespace

std::optional<std::string> Pushdown::equal_text(int column) const {
  for (const Condition& one : conditions) {
    if (one.column == column && one.op == Operator::kEqual && one.values[0].cell().type == Type::kText)
      return std::string(one.values[0].cell().bytes);
  }
  return std::nullopt;
}

Range Range::of_prefix(const std::string& prefix) {
  std::string end = prefix.substr(0, prefix.find_last_not_of('\xff') + 1);
  if (!end.empty()) end.back() = static_cast<char>(static_cast<uint8_t>(end.back()) + 1);
  return {prefix, end};
}

Ranges intersection(const Ranges& a, const Ranges& b) {
  Ranges both;
  for (size_t i = 0, j = 0; i < a.size() && j < b.size();) {
    const bool a_ends_first = !a[i].end.empty() && (b[j].end.empty() || a[i].end < b[j].end);
    Range common{std::max(a[i].start, b[j].start), a_ends_first ? a[i].end : b[j].end};
    if (common.contains(common.start)) both.push_back(std::move(common));
    ++(a_ends_first ? i : j);
  }
  return both;
}

Ranges text_ranges(const Pushdown& pushdown, int column, size_t size_max) {
  Ranges ranges(1);
  for (const Condition& condition : pushdown.conditions) {
    if (condition.column != column) continue;
    Ranges any;
    for (const Value& value : condition.values)
      std::ranges::move(ranges_of(condition.op, value.cell(), size_max), std::back_inserter(any));
    ranges = intersection(ranges, merged_ranges(std::move(any)));
  }
  return ranges;
}

Ranges allowed_ranges(const Strings& prefixes, const std::string& permission) {
  if (prefixes.empty())
    throw Error(Code::kPermissionDenied,
                "the ticket lacks the permission " + permission + ", which this table needs");
  Ranges ranges;
  for (const std::string& prefix : prefixes) ranges.push_back(Range::of_prefix(prefix));
  return merged_ranges(std::move(ranges));
}

Interval integer_interval(const Pushdown& pushdown, int column) {
  constexpr long double kFar = 4e18L;  // beyond any offset or time, with space for arithmetic
  Interval interval;
  for (const Condition& condition : pushdown.conditions) {
    if (condition.column != column) continue;
    const Cell cell = condition.values[0].cell();
    if (cell.type == Type::kNull) return {1, 0};
    if (!cell.is_number()) continue;
    const long double number = std::clamp(cell.number(), -kFar, kFar);
    const auto below = static_cast<int64_t>(std::floor(number)),
               above = static_cast<int64_t>(std::ceil(number));
    const Operator op = condition.op;
    if (op != Operator::kLess && op != Operator::kAtMost)
      interval.low = std::max(interval.low, op == Operator::kGreater ? below + 1 : above);
    if (op != Operator::kGreater && op != Operator::kAtLeast)
      interval.high = std::min(interval.high, op == Operator::kLess ? above - 1 : below);
  }
  return interval;
}

uint64_t first_page_size(const Pushdown& pushdown) {
  return pushdown.expected_rows != 0 ? std::min(pushdown.expected_rows, kPageRowsMax) : 16;
}

uint64_t next_page_size(uint64_t size) {
  return std::min(4 * size, kPageRowsMax);
}

const std::vector<Table>& tables() {
  // Never destroyed, because queries may run while the process exits.
  static const auto* const all = [] {
    auto* list =
        new std::vector{key_table(), index_table(), record_table(), lineage_table(), partial_table()};
    std::ranges::move(cluster_tables(), std::back_inserter(*list));
    return list;
  }();
  return *all;
}

}  // namespace sql
