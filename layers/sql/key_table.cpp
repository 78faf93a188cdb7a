// The tables kv and lineage.
#include "layers/sql/table.hpp"

namespace sql {
namespace {

constexpr size_t kKeyBytesMax = 4096;

std::string_view view_of(const uint8_t* data, size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

// Reads entries in place, from the operation that fetched them. A long scan asks for the next page meanwhile.
class KeyCursor : public Cursor {
 public:
  KeyCursor(Query& query, Ranges ranges, const Pushdown& pushdown)
      : query_(query),
        ranges_(std::move(ranges)),
        slice_(pushdown.reverse ? nullptr : query.slice),
        options_{.limit = first_page_size(pushdown),
                 .reverse = pushdown.reverse,
                 .keys_only = !pushdown.needs_value} {
    if (slice_ != nullptr) ranges_ = intersection(ranges_, {{slice_->from.name, ""}});
    if (!pushdown.reverse) std::ranges::reverse(ranges_);
  }

  bool next() override {
    while (!take_entry()) {
      if (ranges_.empty() || query_.snapshot.revision == 0U) return false;
      fetch();
    }
    if (slice_ == nullptr || ++given_ <= slice_->rows_max) return true;
    slice_->next = Position{std::string(view_of(entry_.key, entry_.key_size))};
    return false;
  }

  Cell cell(int column) const override {
    if (column == 0) return view_of(entry_.key, entry_.key_size);
    if (column == 1) return text_or_blob(view_of(entry_.value, entry_.value_size));
    if (column == 2) return entry_.create_revision;
    if (column == 3) return entry_.mod_revision;
    if (column == 4) return entry_.version;
    const uint64_t lease =
        page_ ? aspen_op_entry_lease(page_->handle(), position_ - 1) : undone_[position_ - 1].lease;
    return lease != 0 ? Cell(lease) : Cell();
  }

 private:
  bool take_entry() {
    if (page_) return aspen_op_entry(page_->handle(), position_++, &entry_) == ASPEN_OK;
    if (position_ >= undone_.size()) return false;
    const aspen::Entry& entry = undone_[position_++];
    entry_.key = reinterpret_cast<const uint8_t*>(entry.key.data()), entry_.key_size = entry.key.size();
    entry_.value = reinterpret_cast<const uint8_t*>(entry.value.data()),
    entry_.value_size = entry.value.size();
    entry_.create_revision = entry.create_revision, entry_.mod_revision = entry.mod_revision;
    entry_.version = entry.version;
    return true;
  }

  aspen::Op<> ask() {
    const Range& range = ranges_.back();
    options_.revision = query_.snapshot.revision.value_or(0);
    const bool nearest = query_.read_nearest && options_.revision != 0;
    options_.consistency = nearest ? aspen::Consistency::kStale : aspen::Consistency::kLinearizable;
    if (range.is_point() && !range.start.empty())
      return query_.node.kv_get(range.start,
                                {.consistency = options_.consistency, .revision = options_.revision});
    options_.start = range.start, options_.end = range.end;
    return query_.node.kv_range(options_);
  }

  void fetch() {
    if (!compacted_) {
      try {
        return fetch_at_revision();
      } catch (const Error& error) {
        if (error.code != Code::kCompacted || !query_.undo) throw;
        if (query_.rows_read == 0 && query_.undo->complete_to() == query_.undo->revision) throw;
        compacted_ = true;
      }
    }
    fetch_and_undo();
  }

  // What is left of the current range, after the page that ended with `last_key_`.
  Range rest() const {
    Range range = ranges_.back();
    if (!last_key_.empty()) options_.reverse ? range.end = last_key_ : range.start = last_key_ + '\0';
    return range;
  }

  aspen::Page later_page(const Range& range) {
    constexpr int kAttemptsMax = 100;
    if (!range.end.empty() && range.start >= range.end) return {};
    for (int attempt = 1;; ++attempt) {
      const uint64_t revision = query_.undo->complete_to();
      try {
        if (range.is_point() && !range.start.empty()) {  // its end may exceed the longest key
          const auto entry =
              query_.wait(query_.node.kv_get(range.start, {.revision = revision}), "the store");
          return {.entries = entry ? std::vector{*entry} : std::vector<aspen::Entry>()};
        }
        return query_.wait(query_.node.kv_range({.start = range.start,
                                                 .end = range.end,
                                                 .limit = options_.limit,
                                                 .reverse = options_.reverse,
                                                 .keys_only = options_.keys_only,
                                                 .revision = revision}),
                           "the store");
      } catch (const Error& error) {
        if (error.code != Code::kCompacted || attempt == kAttemptsMax) throw;
        std::this_thread::sleep_for(std::chrono::milliseconds(100));  // the undo log is catching up
      }
    }
  }

  void fetch_and_undo() {
    Range covered = rest();
    aspen::Page page = later_page(covered);
    query_.count_read(page.entries.size());
    last_key_ = page.more ? page.entries.back().key : "";
    if (page.more) {
      options_.reverse ? covered.start = last_key_ : covered.end = last_key_ + '\0';
      options_.limit = next_page_size(options_.limit);
    } else {
      ranges_.pop_back();
    }
    UndoLog::Entries entries;
    for (aspen::Entry& entry : page.entries) entries.try_emplace(std::string(entry.key), std::move(entry));
    query_.undo->undo(covered.start, covered.end, entries);
    page_.reset(), undone_.clear(), position_ = 0;
    for (auto& [key, entry] : entries) {
      if (entry) undone_.push_back(std::move(*entry));
    }
    if (options_.reverse) std::ranges::reverse(undone_);
  }

  void fetch_at_revision() {
    page_ = ahead_ ? *std::exchange(ahead_, std::nullopt) : ask();
    try {
      query_.wait(*page_, "the store");
    } catch (const Error& error) {
      if (options_.consistency != aspen::Consistency::kStale || error.code != Code::kInvalidArgument) throw;
      query_.read_nearest = false;  // that member is behind the revision
      query_.wait(page_.emplace(ask()), "the store");
    }
    const aspen_op_t* op = page_->handle();
    position_ = 0;
    if (!query_.snapshot.revision) query_.snapshot.revision = aspen_op_revision(op);
    query_.keep_revision();
    query_.count_read(aspen_op_entry_count(op));
    options_.continuation.clear(), last_key_.clear();
    if (aspen_op_more(op) == 0) return ranges_.pop_back();
    if (aspen_entry_t last; aspen_op_entry(op, aspen_op_entry_count(op) - 1, &last) == ASPEN_OK)
      last_key_ = view_of(last.key, last.key_size);
    size_t size = 0;
    const uint8_t* continuation = aspen_op_continuation(op, &size);
    options_.continuation = view_of(continuation, size);
    options_.limit = next_page_size(options_.limit);
    if (++pages_ >= 5) ahead_ = ask();
  }

  Query& query_;
  Ranges ranges_;  // the current one is last
  Slice* slice_;
  aspen::RangeOptions options_;
  std::optional<aspen::Op<>> page_, ahead_;
  bool compacted_ = false;  // then pages come from the undo log, into `undone_`
  std::vector<aspen::Entry> undone_;
  std::string last_key_;
  size_t position_ = 0, pages_ = 0;
  uint64_t given_ = 0;
  aspen_entry_t entry_{};
};

const char* const kLineageFields[] = {"parent", "previous", "daemon", "position", "number", "target", "data"};

class LineageCursor : public Cursor {
 public:
  LineageCursor(Query& query, const Pushdown& pushdown) : prefix_(query.lineage_prefix + "lineage/") {
    Ranges ranges = text_ranges(pushdown, 0, 256);
    for (Range& range : ranges)
      range = {prefix_ + range.start,
               range.end.empty() ? Range::of_prefix(prefix_).end : prefix_ + range.end};
    keys_ = open_keys(query, ranges, {});
  }

  bool next() override {
    if (!keys_->next()) return false;
    try {
      const Json link = layers::parse_json(keys_->cell(1).bytes);
      fields_.clear();
      for (const char* name : kLineageFields) fields_.push_back(value_of(link.at(name)));
    } catch (const std::exception&) {
      throw Error(Code::kCorrupt,
                  "the key `" + std::string(keys_->cell(0).bytes) + "` holds no cause; delete it");
    }
    return true;
  }

  Cell cell(int column) const override {
    if (column == 0) return keys_->cell(0).bytes.substr(prefix_.size());
    return fields_[static_cast<size_t>(column - 1)].cell();
  }

 private:
  const std::string prefix_;
  std::unique_ptr<Cursor> keys_;
  std::vector<Value> fields_;
};

}  // namespace

std::unique_ptr<Cursor> open_keys(Query& query, const Ranges& ranges, const Pushdown& pushdown) {
  return std::make_unique<KeyCursor>(
      query, intersection(ranges, allowed_ranges(query.access.keys, "kv-read")), pushdown);
}

Table key_table() {
  return {.name = "kv",
          .summary = "the keys of the store",
          .columns = {"key text", "value", "create_revision integer", "mod_revision integer",
                      "version integer", "lease integer"},
          .primary_key = "key",
          .source = Source::kStore,
          .operators = {{0, "eilLgG*%"}},
          .lookup = {0},
          .orders = {{{0}}},
          .value_column = 1,
          .open = [](Query& query, const Pushdown& pushdown) {
            return open_keys(query, text_ranges(pushdown, 0, kKeyBytesMax), pushdown);
          }};
}

Table lineage_table() {
  return {.name = "lineage",
          .summary = "the outputs of daemons whose causes were kept",
          .columns = {"hash text", "parent text", "previous text", "daemon text", "position integer",
                      "number integer", "target text", "data"},
          .primary_key = "hash",
          .source = Source::kDerived,
          .operators = {{0, "ei*"}},
          .lookup = {0},
          .open = [](Query& query, const Pushdown& pushdown) {
            return std::make_unique<LineageCursor>(query, pushdown);
          }};
}

}  // namespace sql
