// The table kv_index(NAME).
//
// An index sorts by the types of tuples, and SQL by its own, so the cursor merges one scan for each type.
// The engine scans an index only at the newest revision. When that is not the query's, the cursor continues
// in a copy of the index, which it computes from the keys at the query's revision.
#include <aspen/tuple.hpp>
#include <cmath>
#include <deque>

#include "layers/sql/table.hpp"
#include "layers/support/text.hpp"

namespace sql {
namespace {

constexpr size_t kTermBytesMax = 1024, kDocumentBytesMax = 1 << 20, kTermsOfKeyMax = 32;
constexpr int kIndexNameColumn = 7;

Value term_of(const aspen::TupleItem& item) {
  if (const auto* x = std::get_if<std::string>(&item)) return Cell(*x);
  if (const auto* x = std::get_if<aspen::Binary>(&item)) return Cell(x->data);
  if (const auto* x = std::get_if<int64_t>(&item)) return Cell(*x);
  if (const auto* x = std::get_if<bool>(&item)) return Cell(*x);
  if (const auto* x = std::get_if<uint64_t>(&item))
    return *x <= INT64_MAX ? Cell(*x) : Cell(static_cast<double>(*x));
  if (const auto* x = std::get_if<double>(&item)) return std::isnan(*x) ? Cell() : Cell(*x);
  if (const auto* x = std::get_if<float>(&item))
    return std::isnan(*x) ? Cell() : Cell(static_cast<double>(*x));
  if (const auto* x = std::get_if<aspen::Uuid>(&item))
    return Cell(std::string(x->begin(), x->end()), Type::kBlob);
  return {};
}

// The items below follow "Indexes" in docs/reference/wire.md.
aspen::Tuple json_items(std::string_view value, const std::string& pointer, bool only_numbers) {
  if (value.size() > kDocumentBytesMax || value.starts_with('\xef')) return {};
  const Json document = Json::parse(value, nullptr, false);
  const Json::json_pointer place(pointer);
  if (document.is_discarded() || !document.contains(place)) return {};
  aspen::Tuple items;
  size_t scalars = 0;
  const auto add = [&](const Json& json) {
    if (json.is_structured() || ++scalars > kTermsOfKeyMax || (only_numbers && !json.is_number())) return;
    if (only_numbers || json.is_number_float()) return items.push_back(json.get<double>());
    if (json.is_number_unsigned()) return items.push_back(json.get<uint64_t>());
    if (json.is_number()) return items.push_back(json.get<int64_t>());
    if (json.is_boolean()) return items.push_back(json.get<bool>());
    items.push_back(json.is_null() ? aspen::TupleItem(nullptr) : aspen::TupleItem(json.get<std::string>()));
  };
  const Json& found = document.at(place);
  found.is_array() ? static_cast<void>(std::for_each(found.begin(), found.end(), add)) : add(found);
  return items;
}

aspen::Tuple tuple_items(std::string_view value, size_t number) {
  aspen::Tuple tuple;
  try {
    tuple = aspen::unpack(value);
  } catch (const Error&) {
    return {};
  }
  if (number >= tuple.size()) return {};
  const auto* nested = std::get_if<aspen::Tuple>(&tuple[number]);
  if (nested == nullptr) return aspen::Tuple(1, tuple[number]);
  aspen::Tuple items;
  for (const aspen::TupleItem& item : *nested) {
    if (items.size() < kTermsOfKeyMax && !std::holds_alternative<aspen::Tuple>(item)) items.push_back(item);
  }
  return items;
}

// By their packed form, which is what makes entries distinct.
std::map<std::string, Value> terms_of(const std::string& extractor, std::string_view value) {
  const std::string argument = extractor.substr(extractor.find(':') + 1);
  aspen::Tuple items;
  if (extractor == "value") {
    if (value.size() < kTermBytesMax) items.push_back(aspen::Binary{std::string(value)});
  } else if (extractor.starts_with("tuple:")) {
    items = tuple_items(value, std::stoul(argument));
  } else {
    items = json_items(value, argument, extractor.starts_with("number:"));
  }
  std::map<std::string, Value> terms;
  for (const aspen::TupleItem& item : items) {
    if (Value term = term_of(item); term.cell().bytes.size() < kTermBytesMax) {
      std::string packed = aspen::pack(aspen::Tuple(1, item));
      if (packed.size() <= kTermBytesMax) terms.emplace(std::move(packed), std::move(term));
    }
  }
  return terms;
}

bool precedes(const IndexEntry& a, const IndexEntry& b) {
  const auto order = compare(a.term.cell(), b.term.cell());
  return order != 0 ? order < 0 : a.entry.key < b.entry.key;
}

// The terms that a scan needs; both ends are inclusive.
struct TermBounds {
  TermBounds(const Cell& from, const Cell& to) : low(from), high(Value(to)) {}
  explicit TermBounds(const Pushdown& pushdown) {
    for (const Condition& condition : pushdown.conditions) {
      if (condition.column != 0) continue;
      const Cell cell = condition.values[0].cell();
      const Operator op = condition.op;
      if (compare(low.cell(), -HUGE_VAL) < 0) low = Cell(-HUGE_VAL);  // no comparison holds for NULL
      if (op != Operator::kLess && op != Operator::kAtMost && compare(cell, low.cell()) > 0) low = cell;
      const bool upper = (op != Operator::kGreater && op != Operator::kAtLeast) || cell.type == Type::kNull;
      if (upper && (!high || compare(cell, high->cell()) < 0)) high = cell;
    }
  }
  bool below(const Cell& term) const { return compare(term, low.cell()) < 0; }
  bool above(const Cell& term) const { return high && compare(term, high->cell()) > 0; }
  bool contain(const Cell& term) const { return !below(term) && !above(term); }

  Value low;
  std::optional<Value> high;
};

// Sorted and disjoint. SQLite converts a text such as '5' to compare it with an integer column or a cast, and
// does not say where a number came from. So a numeric bound cannot exclude the texts that begin like a
// number.
std::vector<TermBounds> bounds_of(const Pushdown& pushdown) {
  std::vector<TermBounds> all{TermBounds(pushdown)};
  if (all[0].high && all[0].high->cell().is_number()) all.emplace_back(Cell("\t"), Cell(":"));
  return all;
}

// `code` is 1 for bytes and 2 for text.
Range text_stretch(const TermBounds& bounds, char code) {
  const auto packed = [&](std::string_view text) {
    return code + aspen::pack({aspen::Binary{std::string(text)}}).substr(1);
  };
  constexpr size_t kBoundBytesMax = 400;
  Range range = Range::of_prefix(std::string(1, code));
  if (const Cell low = bounds.low.cell(); low.type == Type::kText)
    range.start = packed(low.bytes.substr(0, kBoundBytesMax));
  const Value upper = bounds.high.value_or(Value());  // a cell only refers to its value
  if (const Cell high = upper.cell(); high.type == Type::kText) {
    range.end = packed(high.bytes.substr(0, kBoundBytesMax));
    if (high.bytes.size() > kBoundBytesMax) range.end.pop_back();
    range.end = high.bytes.size() > kBoundBytesMax ? Range::of_prefix(range.end).end : range.end + '\xff';
  }
  return range;
}

void add_number_stretches(Ranges& ranges, const TermBounds& bounds, const std::string& extractor) {
  const Value upper = bounds.high.value_or(Value());
  const Cell low = bounds.low.cell(), high = upper.cell();
  const long double from = low.is_number() ? low.number() : -HUGE_VALL,
                    to = high.is_number() ? high.number() : HUGE_VALL;
  // An index of JSON compares its integers with these doubles by value.
  const double start = std::nextafter(static_cast<double>(from), -HUGE_VAL);
  const double end = std::nextafter(static_cast<double>(to), HUGE_VAL);
  ranges.push_back({aspen::pack({start}), aspen::pack({end})});
  if (!extractor.starts_with("tuple:")) return;
  ranges.back().end += '\xff';
  const auto whole = [](long double number) { return aspen::pack({static_cast<int64_t>(number)}); };
  ranges.push_back(
      {std::abs(from) < 9e18L ? whole(from) : "\x0b", std::abs(to) < 9e18L ? whole(to) + '\xff' : "\x1e"});
  ranges.push_back(Range::of_prefix("\x20"));
}

// The ranges of packed values to scan. Each is in SQL's order.
Ranges stretches_of(const TermBounds& bounds, const std::string& extractor) {
  if (bounds.above(bounds.low.cell())) return {};
  const bool tuples = extractor.starts_with("tuple:"), mixed = tuples || extractor.starts_with("json:");
  Ranges ranges;
  if (mixed && bounds.contain({})) ranges.push_back({"", "\x01"});
  if (extractor != "value" && !bounds.below(HUGE_VAL)) add_number_stretches(ranges, bounds, extractor);
  if (mixed && (bounds.contain(0) || bounds.contain(1))) ranges.push_back({"\x26", "\x28"});
  if (bounds.low.cell().type != Type::kBlob && !bounds.above("")) {
    if (mixed) ranges.push_back(text_stretch(bounds, 2));
    if (tuples || extractor == "value") ranges.push_back(text_stretch(bounds, 1));
  }
  if (tuples && !bounds.above(Cell("", Type::kBlob))) ranges.push_back(Range::of_prefix("\x30"));
  return ranges;
}

class IndexCursor : public Cursor {
 public:
  IndexCursor(Query& query, const Pushdown& pushdown)
      : query_(query), bounds_(bounds_of(pushdown)), reverse_(pushdown.reverse) {
    find_index(pushdown);
    if (query.index_copies[name_].entries) {
      continue_in_copy();
      return;
    }
    const uint64_t limit = pushdown.expected_rows != 0 ? first_page_size(pushdown) : 0;
    for (const TermBounds& bounds : bounds_) {
      for (const Range& range : stretches_of(bounds, extractor_)) {
        stretches_.push_back({{.start = range.start,
                               .end = range.end,
                               .limit = limit,
                               .reverse = reverse_,
                               .keys_only = !pushdown.needs_value}});
      }
    }
    const bool pinned = query.snapshot.revision.has_value();
    for (int attempt = 1; !fill(); ++attempt) {
      if (pinned || attempt == 4) {
        continue_in_copy();
        break;
      }
      query.snapshot.revision.reset();
      for (Stretch& stretch : stretches_) stretch = {stretch.options};
    }
  }

  bool next() override {
    if (!copy_ && !fill()) continue_in_copy();
    if (copy_) {
      while (!rest_.empty() && rest_.back().empty()) rest_.pop_back();
      if (rest_.empty()) return false;
      std::span<const IndexEntry>& part = rest_.back();
      current_ = reverse_ ? part.back() : part.front();
      part = part.subspan(reverse_ ? 0 : 1, part.size() - 1);
      return true;
    }
    Stretch* first = nullptr;
    for (Stretch& one : stretches_) {
      if (!one.entries.empty() &&
          (first == nullptr || precedes(one.entries[0], first->entries[0]) != reverse_))
        first = &one;
    }
    if (first == nullptr) return false;
    current_ = std::move(first->entries.front());
    first->entries.pop_front();
    return true;
  }

  Cell cell(int column) const override {
    const aspen::Entry& entry = current_->entry;
    if (column == 0) return current_->term.cell();
    if (column == 1) return entry.key;
    if (column == 2) return text_or_blob(entry.value);
    if (column == 3) return entry.create_revision;
    if (column == 4) return entry.mod_revision;
    if (column == 5) return entry.version;
    if (column == kIndexNameColumn) return name_;
    return entry.lease != 0 ? Cell(entry.lease) : Cell();
  }

 private:
  struct Stretch {
    aspen::IndexScanOptions options;
    std::deque<IndexEntry> entries{};
    std::string continuation{};
    bool more = true;
  };

  void find_index(const Pushdown& pushdown) {
    const auto name = pushdown.equal_text(kIndexNameColumn);
    if (!name)
      throw Error(Code::kInvalidArgument, "kv_index needs the name of an index, as in kv_index('by-email')");
    name_ = *name;
    source_ = "the index `" + name_ + "`";
    if (!query_.indexes) query_.indexes = Json::parse(query_.wait(query_.node.index_list(), source_));
    for (const Json& index : *query_.indexes) {
      prefix_ = layers::from_hex(index.at("prefix_hex").get<std::string>()).value();
      extractor_ = index.at("extractor").get<std::string>();
      if (index.at("name") == name_ && index.at("state") != "dropping" && covers(query_.access.keys, prefix_))
        return;
    }
    throw Error(Code::kNotFound,
                source_ + " does not exist, or the ticket may not read it; see the table indexes");
  }

  // Refills the empty stretches together. False if a page is of another revision than the query's.
  bool fill() {
    for (;;) {
      std::vector<std::pair<Stretch*, aspen::Op<aspen::Page>>> asked;
      for (Stretch& stretch : stretches_) {
        if (!stretch.entries.empty() || !stretch.more) continue;
        aspen::IndexScanOptions options = stretch.options;
        options.continuation = stretch.continuation;
        asked.emplace_back(&stretch, query_.node.index_range(name_, options));
      }
      if (asked.empty()) return true;
      for (auto& [stretch, op] : asked) {
        aspen::Page page = query_.wait(op, source_);
        query_.count_read(page.entries.size());
        if (!query_.snapshot.revision) query_.snapshot.revision = page.revision;
        query_.keep_revision();
        if (page.revision != query_.snapshot.revision) return false;
        for (aspen::Entry& entry : page.entries)
          stretch->entries.push_back({term_of(aspen::unpack(entry.index_value).at(0)), std::move(entry)});
        stretch->more = page.more, stretch->continuation = page.continuation;
        stretch->options.limit = next_page_size(stretch->options.limit);
      }
    }
  }

  bool is_wanted(const Cell& term) const {
    return std::ranges::any_of(bounds_, [&](const TermBounds& bounds) { return bounds.contain(term); });
  }

  std::shared_ptr<const std::vector<IndexEntry>> compute(bool whole) {
    auto entries = std::make_shared<std::vector<IndexEntry>>();
    for (const auto keys = open_keys(query_, {Range::of_prefix(prefix_)}, {}); keys->next();) {
      const auto number = [&](int column) { return static_cast<uint64_t>(keys->cell(column).integer); };
      const std::string_view key = keys->cell(0).bytes, value = keys->cell(1).bytes;
      for (auto& [packed, term] : terms_of(extractor_, value)) {
        if (!whole && !is_wanted(term.cell())) continue;
        query_.charge(sizeof(IndexEntry) + packed.size() + key.size() + value.size());
        entries->push_back(
            {std::move(term),
             {std::string(key), std::string(value), number(2), number(3), number(4), number(5)}});
      }
    }
    std::ranges::sort(*entries, precedes);
    return entries;
  }

  // One scan needs only its own entries. A second suggests a join, which gets them all.
  void continue_in_copy() {
    IndexCopy& shared = query_.index_copies[name_];
    if (std::exchange(shared.used, true) && !shared.entries) shared.entries = compute(true);
    copy_ = shared.entries ? shared.entries : compute(false);
    for (const TermBounds& bounds : bounds_) {
      const auto begin = std::ranges::partition_point(*copy_, [&](const IndexEntry& one) {
        return bounds.below(one.term.cell()) || (current_ && !reverse_ && !precedes(*current_, one));
      });
      const auto end = std::partition_point(begin, copy_->end(), [&](const IndexEntry& one) {
        return !bounds.above(one.term.cell()) && (!current_ || !reverse_ || precedes(one, *current_));
      });
      rest_.emplace_back(begin, end);
    }
    if (!reverse_) std::ranges::reverse(rest_);
  }

  Query& query_;
  const std::vector<TermBounds> bounds_;
  const bool reverse_;
  std::string name_, source_, prefix_, extractor_;
  std::vector<Stretch> stretches_;
  std::shared_ptr<const std::vector<IndexEntry>> copy_;
  std::vector<std::span<const IndexEntry>> rest_;  // the current one is last
  std::optional<IndexEntry> current_;
};

}  // namespace

Table index_table() {
  return {.name = "kv_index",
          .summary = "the entries of an index: kv_index('NAME')",
          .columns = {"term", "key text", "value", "create_revision integer", "mod_revision integer",
                      "version integer", "lease integer", "name text hidden"},
          .source = Source::kDerived,
          .operators = {{0, "elLgG"}, {kIndexNameColumn, "e"}},
          .lookup = {0},
          .orders = {{{0}}, {{0, 1}}},
          .value_column = 2,
          .argument = kIndexNameColumn,
          .open = [](Query& query, const Pushdown& pushdown) {
            return std::make_unique<IndexCursor>(query, pushdown);
          }};
}

}  // namespace sql
