#include "layers/sql/module.hpp"

#include "layers/sql/joins.hpp"
#include "layers/sql/tokens.hpp"

namespace sql {
namespace {

constexpr uint64_t kFirstMemoBytesMax = 1 << 20;
constexpr size_t kScansSeenMax = 100'000, kUnfinishedMemosMax = 8, kMemoOverheadBytes = 128;
constexpr size_t kIndexEntryBytes = 96;
constexpr uint64_t kRescansMax = 500, kRescannedRowsMax = 10'000'000;  // a join on fields may exceed one
constexpr char kLimitMark = 'n', kFirstJoinMark = '0';
constexpr int kListsReportedMax = 32;  // sqlite3_vtab_in knows only the first constraints

struct Spelling {
  int constraint;
  Operator op;
  const char* text;
};
constexpr Spelling kSpellings[] = {{SQLITE_INDEX_CONSTRAINT_EQ, Operator::kEqual, "="},
                                   {SQLITE_INDEX_CONSTRAINT_LT, Operator::kLess, "<"},
                                   {SQLITE_INDEX_CONSTRAINT_LE, Operator::kAtMost, "<="},
                                   {SQLITE_INDEX_CONSTRAINT_GT, Operator::kGreater, ">"},
                                   {SQLITE_INDEX_CONSTRAINT_GE, Operator::kAtLeast, ">="},
                                   {SQLITE_INDEX_CONSTRAINT_GLOB, Operator::kGlob, "glob"},
                                   {SQLITE_INDEX_CONSTRAINT_LIKE, Operator::kLike, "like"}};

struct VirtualTable : sqlite3_vtab {
  Host& host;
  const Table& table;
};

// Chooses what to push down. The idxStr is a column and an operator for each argument, then | and a
// description.
class Planner {
 public:
  Planner(const VirtualTable& table, sqlite3_index_info& info)
      : api_(table.host.api), table_(table.table), info_(info), host_(table.host) {}

  int run() {
    bool argument_offered = false;
    for (int i = 0; i < info_.nConstraint; ++i) {
      argument_offered |= table_.argument >= 0 && info_.aConstraint[i].iColumn == table_.argument;
      if (info_.aConstraint[i].usable != 0) push_condition(i);
    }
    if (argument_offered && !equal_.contains(table_.argument)) return SQLITE_CONSTRAINT;
    const bool lookup = !table_.lookup.empty() && std::ranges::all_of(table_.lookup, [&](int column) {
      return equal_.contains(column);
    });
    if (!lookup) push_join_keys();
    push_order();
    if (info_.nOrderBy == 0 || info_.orderByConsumed != 0) push_limit();
    const bool needs_value = table_.value_column < 0 || (info_.colUsed >> table_.value_column) % 2 != 0;
    info_.idxNum |= kScanOwn | (lookup ? kScanLookup : 0) | (needs_value ? kScanValue : 0) |
                    (table_.source == Source::kStore ? kScanStore : 0) |
                    (table_.source == Source::kLog ? kScanLog : 0);
    info_.estimatedRows = lookup ? 1 : std::max<int64_t>(rows_, 4);
    info_.estimatedCost = static_cast<double>(info_.estimatedRows + 20);
    info_.idxStr = api_.mprintf("%s|%s", codes_.c_str(), description_.c_str());
    info_.needToFreeIdxStr = 1;
    return info_.idxStr != nullptr ? SQLITE_OK : SQLITE_NOMEM;
  }

 private:
  std::string name_of(int column) const {
    const std::string& declared = table_.columns[static_cast<size_t>(column)];
    return declared.substr(0, declared.find(' '));
  }
  void describe(const std::string& text) { description_ += (description_.empty() ? "" : ", ") + text; }
  void pass(int constraint, int column, char code) {
    codes_ += {static_cast<char>('0' + column), code};
    info_.aConstraintUsage[constraint].argvIndex = static_cast<int>(codes_.size() / 2);
  }

  void push_condition(int i) {
    const int column = info_.aConstraint[i].iColumn;
    const auto* spelling = std::ranges::find(kSpellings, info_.aConstraint[i].op, &Spelling::constraint);
    const auto accepted = table_.operators.find(column);
    if (spelling == std::end(kSpellings) || accepted == table_.operators.end()) return;
    const auto accepts = [&](Operator op) {
      return accepted->second.find(static_cast<char>(op)) != std::string::npos;
    };
    if (!accepts(spelling->op) || api_.stricmp(api_.vtab_collation(&info_, i), "binary") != 0) return;
    const bool reported = i < kListsReportedMax && !host_.planning_row_lists;
    const bool may_be_list = reported ? api_.vtab_in(&info_, i, -1) != 0 : spelling->op == Operator::kEqual;
    // A list that is passed whole can still be ignored when the statement runs.
    if (may_be_list && column != table_.argument &&
        host_.planning_collates.value_or(!reported || !accepts(Operator::kIn)))
      return;
    const bool list = accepts(Operator::kIn) && api_.vtab_in(&info_, i, 1) != 0;
    if (sqlite3_value* constant = nullptr; !host_.planning_collates.has_value() && !list &&
                                           spelling->op == Operator::kEqual && column != table_.argument &&
                                           api_.vtab_rhs_value(&info_, i, &constant) != SQLITE_OK)
      info_.idxNum |= kScanMaybeRowList;
    pass(i, column, static_cast<char>(list ? Operator::kIn : spelling->op));
    describe(name_of(column) + " " + (list ? "in" : spelling->text) + " ?");
    if (spelling->op == Operator::kEqual) equal_[column] |= !list;
    rows_ /=
        spelling->op == Operator::kEqual || spelling->op == Operator::kGlob || spelling->op == Operator::kLike
            ? 16
            : 4;
  }

  void push_join_keys() {
    for (int i = 0; i < info_.nConstraint; ++i) {
      const auto& hint = info_.aConstraint[i];
      if (hint.usable == 0 || hint.iColumn < 0 || hint.op < SQLITE_INDEX_CONSTRAINT_FUNCTION) continue;
      pass(i, hint.iColumn, static_cast<char>(kFirstJoinMark + hint.op - SQLITE_INDEX_CONSTRAINT_FUNCTION));
      info_.idxNum |= kScanJoin;
    }
    if ((info_.idxNum & kScanJoin) == 0) return;
    describe("hash join");
    rows_ /= 256;
  }

  void push_order() {
    const std::span terms(info_.aOrderBy, static_cast<size_t>(info_.nOrderBy));
    for (const Table::Order& order : table_.orders) {
      const auto same = [&](const auto& term, int column) {
        return term.iColumn == column && term.desc == terms[0].desc;
      };
      if (!std::ranges::equal(terms, order.columns, same)) continue;
      if (order.given >= 0 && !(equal_.contains(order.given) && equal_[order.given])) continue;
      info_.orderByConsumed = 1;
      info_.idxNum |= terms[0].desc != 0 ? kScanReverse : 0;
      return describe("order by " + name_of(order.columns.back()) + (terms[0].desc != 0 ? " desc" : ""));
    }
  }

  void push_limit() {
    for (int i = 0; i < info_.nConstraint && table_.source != Source::kLive; ++i) {
      const int op = info_.aConstraint[i].op;
      if (info_.aConstraint[i].usable == 0 ||
          (op != SQLITE_INDEX_CONSTRAINT_LIMIT && op != SQLITE_INDEX_CONSTRAINT_OFFSET))
        continue;
      pass(i, 0, kLimitMark);
      if (op == SQLITE_INDEX_CONSTRAINT_LIMIT) describe("limit ?");
    }
  }

  const sqlite3_api_routines& api_;
  const Table& table_;
  sqlite3_index_info& info_;
  const Host& host_;
  std::string codes_, description_;
  std::map<int, bool> equal_;  // by column: whether it has a single value
  int64_t rows_ = table_.source == Source::kLive ? 1000 : 1'000'000;
};

// SQLite builds no index on a virtual table, so a join without a key repeats a scan for each outer row. A
// cursor therefore records its rows and leaves them to the next equal scan. To keep a single large scan flat
// in memory, only the first MiB of a query is recorded before a scan has been repeated.
class VirtualCursor : public sqlite3_vtab_cursor {
 public:
  explicit VirtualCursor(const VirtualTable& of)
      : sqlite3_vtab_cursor{}, host(of.host), table_(of.table), query_(host.query()) {
    if (host.open_cursors++ == 0) host.rescans = {};
  }
  ~VirtualCursor() {
    leave_memo();
    --host.open_cursors;
  }

  void filter(int flags, std::string_view codes, std::span<sqlite3_value*> arguments) {
    leave_memo();
    admit();
    if ((flags & kScanMaybeRowList) != 0 && unplanned().collates && unplanned().has_row_list) {
      throw Error(
          Code::kUnsupported,
          "SQLite hides the collation of `(a, b) in (...)` from an extension; write `(+a, +b) in (...)`");
    }
    const Pushdown pushdown = pushdown_of(flags, codes, arguments);
    recording_ = query_->slice == nullptr && (table_.source == Source::kLive || (flags & kScanLookup) == 0);
    if (recording_) take_memo(flags, pushdown);
    rescanning_ = recording_ && repeated_;
    if (rescanning_) count_rescan();
    if (!resumed_) memo_.rest = table_.open(*query_, pushdown);
    if (resumed_ && !probes_.empty()) find_matches();
    next();
  }

  void next() {
    host.rescans.rows +=
        rescanning_ && matches_.empty() && (memo_.rest || replayed_ < memo_.rows.size()) ? 1 : 0;
    replaying_ = !matches_.empty() || replayed_ < memo_.rows.size();
    if (!matches_.empty()) {
      read_row(matches_.back());
      matches_.pop_back();
    } else if (replaying_) {
      replayed_ = read_row(replayed_);
    } else if (memo_.rest && !memo_.rest->next()) {
      memo_.rest.reset();
    } else if (memo_.rest && recording_) {
      record();
    }
  }

  bool ended() const { return !replaying_ && !memo_.rest; }
  Cell cell(int column) const {
    return replaying_ ? row_[static_cast<size_t>(column)] : memo_.rest->cell(column);
  }

  // SQLite needs it only to merge the branches of an OR. Those use different scans, so it is a hash of the
  // row.
  int64_t rowid() const {
    std::string row;
    for (size_t i = 0; i < table_.columns.size(); ++i) encode(row, cell(static_cast<int>(i)));
    return static_cast<int64_t>(std::hash<std::string>()(row));
  }

  void fail() {
    recording_ = false;
    query_->failure = std::current_exception();
  }

  Host& host;

 private:
  // A hint of joins.hpp.
  struct Probe {
    size_t column, key;
    std::optional<size_t> hash;
  };

  // What the statement has that the host could not tell the planner.
  struct Unplanned {
    bool collates = false, has_row_list = false;
  };

  const Unplanned& unplanned() {
    if (unplanned_) return *unplanned_;
    const std::vector<Token> tokens = tokenize(host.planning_collates.has_value() ? "" : host.running_text());
    return unplanned_.emplace(Unplanned{has_any(tokens, {"collate"}), has_row_list(tokens)});
  }

  void count_rescan() {
    auto& [scans, rows, allowed] = host.rescans;
    if (++scans <= kRescansMax || rows <= kRescannedRowsMax || allowed) return;
    allowed = !extracts_fields(tokenize(host.running_text()));
    if (allowed) return;
    throw Error(
        Code::kUnsupported,
        std::string("a join with JSON fields has no index, and has compared 10,000,000 pairs of rows; ") +
            kJoinRemedy);
  }

  // Returns the offset of the memo's next row.
  size_t read_row(size_t offset) {
    std::string_view unread = std::string_view(memo_.rows).substr(offset);
    row_.resize(table_.columns.size());
    decode(unread, row_);
    return memo_.rows.size() - unread.size();
  }

  std::optional<size_t> combined_hash(auto hash_of) const {
    size_t all = 0;
    for (const Probe& probe : probes_) {
      const std::optional<size_t> hash = hash_of(probe);
      if (!hash) return std::nullopt;
      all = all * 31 + *hash;
    }
    return all;
  }

  // Indexes the recorded rows, as far as memory allows. Of these rows, only the matches are replayed.
  void find_matches() {
    const size_t reserve = signature_.size() + kMemoOverheadBytes;  // for leave_memo()
    while (memo_.indexed < memo_.rows.size() && query_->try_charge(kIndexEntryBytes + reserve)) {
      query_->release(reserve);
      memo_.index_bytes += kIndexEntryBytes;
      query_->check();
      const size_t offset = std::exchange(memo_.indexed, read_row(memo_.indexed));
      const auto of_row = [this](const Probe& probe) {
        return host.hash_join_key(probe.key, row_[probe.column]);
      };
      memo_.index[combined_hash(of_row)].push_back(offset);
    }
    const std::optional<size_t> wanted = combined_hash([](const Probe& probe) { return probe.hash; });
    if (!wanted) return;
    for (const auto& found : {memo_.index.find(wanted), memo_.index.find(std::nullopt)}) {
      if (found != memo_.index.end())
        matches_.insert(matches_.end(), found->second.begin(), found->second.end());
    }
    std::ranges::sort(matches_, std::greater());
    replayed_ = memo_.indexed;
  }

  void admit() {
    query_->check();
    query_->read_live |= table_.source == Source::kLive;
    if (query_->serving && table_.source != Source::kStore && table_.source != Source::kLog)
      throw Error(Code::kUnsupported, "a server does not read the table " + table_.name);
    if (query_->historic && (table_.source == Source::kLive || table_.source == Source::kLog))
      throw Error(Code::kInvalidArgument,
                  "the table " + table_.name + " has no earlier revisions; leave out `revision`");
    if (query_->slice != nullptr && std::exchange(query_->slice->opened, true))
      throw Error(Code::kWrongKind, "a slice can be scanned only once");
  }

  Pushdown pushdown_of(int flags, std::string_view codes, std::span<sqlite3_value*> arguments) {
    Pushdown pushdown{
        .conditions = {}, .reverse = (flags & kScanReverse) != 0, .needs_value = (flags & kScanValue) != 0};
    for (size_t i = 0; i < arguments.size(); ++i) {
      if (codes[2 * i + 1] == kLimitMark) {
        pushdown.expected_rows +=
            static_cast<uint64_t>(std::clamp<int64_t>(host.api.value_int64(arguments[i]), 0, INT32_MAX));
        continue;
      }
      if (const auto key = static_cast<size_t>(codes[2 * i + 1] - kFirstJoinMark); key < kJoinKeysMax) {
        probes_.push_back({static_cast<size_t>(codes[2 * i] - '0'), key, std::nullopt});
        if (host.api.value_type(arguments[i]) != SQLITE_BLOB)
          probes_.back().hash = host.hash_of(arguments[i]);
        continue;
      }
      Condition condition{codes[2 * i] - '0', static_cast<Operator>(codes[2 * i + 1]), {}};
      if (condition.op == Operator::kIn) {
        if (unplanned().collates) continue;
        sqlite3_value* item = nullptr;
        int status = host.api.vtab_in_first(arguments[i], &item);
        for (; status == SQLITE_OK; status = host.api.vtab_in_next(arguments[i], &item))
          condition.values.emplace_back(host.cell_of(item));
        if (status != SQLITE_DONE) throw Error(Code::kInternal, "SQLite could not read the list of an IN");
      } else {
        condition.values.emplace_back(host.cell_of(arguments[i]));
      }
      pushdown.conditions.push_back(std::move(condition));
    }
    return pushdown;
  }

  void take_memo(int flags, const Pushdown& pushdown) {
    signature_ = table_.name + " " + std::to_string(flags);
    for (const Probe& probe : probes_)
      signature_ += {'#', static_cast<char>(probe.column), static_cast<char>(probe.key)};
    for (const Condition& condition : pushdown.conditions) {
      signature_ += {':', static_cast<char>(condition.column), static_cast<char>(condition.op)};
      for (const Value& value : condition.values) encode(signature_, value.cell());
    }
    const size_t hash = std::hash<std::string>()(signature_);
    repeated_ = table_.source == Source::kLive || query_->scans_seen.contains(hash);
    if (query_->scans_seen.size() < kScansSeenMax) query_->scans_seen.insert(hash);
    if (auto kept = query_->memos.extract(signature_)) {
      memo_ = std::move(kept.mapped());
      resumed_ = true;
      query_->unfinished_memos -= memo_.rest ? 1 : 0;
      query_->release(signature_.size() + kMemoOverheadBytes);
    }
  }

  void record() {
    for (size_t i = 0; i < table_.columns.size(); ++i) encode(memo_.rows, cell(static_cast<int>(i)));
    const size_t added = memo_.rows.size() - replayed_;
    if (!repeated_) query_->first_memo_bytes += added;
    recording_ = (repeated_ || query_->first_memo_bytes <= kFirstMemoBytesMax) && query_->try_charge(added);
    if (!recording_) {
      query_->release(replayed_);
      std::string().swap(memo_.rows);
    }
    replayed_ = memo_.rows.size();
  }

  void leave_memo() {
    const bool unfinished = memo_.rest != nullptr;
    if (recording_ && (!unfinished || query_->unfinished_memos < kUnfinishedMemosMax) &&
        !query_->memos.contains(signature_) && query_->try_charge(signature_.size() + kMemoOverheadBytes)) {
      query_->memos.emplace(signature_, std::move(memo_));
      query_->unfinished_memos += unfinished ? 1 : 0;
    } else {
      query_->release(memo_.rows.size() + memo_.index_bytes);
    }
    memo_ = {};
    probes_.clear();
    matches_.clear();
    replayed_ = 0;
    recording_ = resumed_ = replaying_ = false;
  }

  const Table& table_;
  const std::shared_ptr<Query> query_;
  std::string signature_;
  Memo memo_;
  size_t replayed_ = 0;  // bytes of the memo
  bool recording_ = false, repeated_ = false, resumed_ = false, replaying_ = false, rescanning_ = false;
  std::vector<Cell> row_;
  std::vector<Probe> probes_;
  std::vector<size_t> matches_;  // offsets in the memo; the next is last
  std::optional<Unplanned> unplanned_;
};

template <class Function>
int guarded(sqlite3_vtab* base, VirtualCursor* cursor, Function function) {
  try {
    function();
    return SQLITE_OK;
  } catch (const std::exception& error) {
    if (cursor != nullptr) cursor->fail();
    const sqlite3_api_routines& api = static_cast<VirtualTable*>(base)->host.api;
    api.free(base->zErrMsg);
    base->zErrMsg = api.mprintf("%s", error.what());
    return SQLITE_ERROR;
  }
}

VirtualCursor* own(sqlite3_vtab_cursor* cursor) {
  return static_cast<VirtualCursor*>(cursor);
}

int connect_table(sqlite3* db, void* data, int, const char* const*, sqlite3_vtab** made, char**) {
  const auto& [host, table] = *static_cast<Host::Binding*>(data);
  std::string schema;
  for (const std::string& column : table.columns)
    schema += (schema.empty() ? "create table x(" : ", ") + column;
  schema += table.primary_key.empty() ? ")" : ", primary key(" + table.primary_key + ")) without rowid";
  const int status = host.api.declare_vtab(db, schema.c_str());
  if (status == SQLITE_OK) *made = new VirtualTable{{}, host, table};
  return status;
}

// Without xCreate, a table exists under its module's name. Without xUpdate, it is read-only.
constexpr sqlite3_module make_module() {
  sqlite3_module module{};
  module.xConnect = connect_table;
  module.xDisconnect = [](sqlite3_vtab* table) {
    return delete static_cast<VirtualTable*>(table), SQLITE_OK;
  };
  module.xBestIndex = [](sqlite3_vtab* table, sqlite3_index_info* info) {
    return Planner(*static_cast<VirtualTable*>(table), *info).run();
  };
  module.xOpen = [](sqlite3_vtab* table, sqlite3_vtab_cursor** made) {
    return guarded(table, nullptr, [&] { *made = new VirtualCursor(*static_cast<VirtualTable*>(table)); });
  };
  module.xClose = [](sqlite3_vtab_cursor* cursor) { return delete own(cursor), SQLITE_OK; };
  module.xFilter = [](sqlite3_vtab_cursor* cursor, int flags, const char* codes, int count,
                      sqlite3_value** values) {
    return guarded(cursor->pVtab, own(cursor),
                   [&] { own(cursor)->filter(flags, codes, {values, static_cast<size_t>(count)}); });
  };
  module.xNext = [](sqlite3_vtab_cursor* cursor) {
    return guarded(cursor->pVtab, own(cursor), [&] { own(cursor)->next(); });
  };
  module.xEof = [](sqlite3_vtab_cursor* cursor) { return own(cursor)->ended() ? 1 : 0; };
  module.xColumn = [](sqlite3_vtab_cursor* cursor, sqlite3_context* context, int column) {
    // A RIGHT JOIN can ask a cursor that has ended.
    if (!own(cursor)->ended()) own(cursor)->host.set_result(context, own(cursor)->cell(column));
    return SQLITE_OK;
  };
  module.xRowid = [](sqlite3_vtab_cursor* cursor, sqlite3_int64* id) {
    *id = own(cursor)->ended() ? 0 : own(cursor)->rowid();
    return SQLITE_OK;
  };
  module.xFindFunction = [](sqlite3_vtab* table, int, const char* name, SqlFunction* function, void**) {
    *function = static_cast<VirtualTable*>(table)->host.join_hint;
    if (*function == nullptr || !std::string_view(name).starts_with(kJoinHint)) return 0;
    return SQLITE_INDEX_CONSTRAINT_FUNCTION +
           static_cast<int>(std::strtol(name + kJoinHint.size(), nullptr, 10));
  };
  return module;
}
constexpr sqlite3_module kModule = make_module();

}  // namespace

int Host::add_tables(sqlite3* db) {
  for (const Table& table : tables()) {
    bindings_.push_back({*this, table});
    if (const int status = api.create_module(db, table.name.c_str(), &kModule, &bindings_.back()))
      return status;
  }
  return SQLITE_OK;
}

Cell Host::cell_of(sqlite3_value* value) const {
  const int type = api.value_type(value);
  if (type == SQLITE_NULL) return {};
  if (type == SQLITE_INTEGER) return api.value_int64(value);
  if (type == SQLITE_FLOAT) return api.value_double(value);
  const void* data = type == SQLITE_TEXT ? api.value_text(value) : api.value_blob(value);
  return {{static_cast<const char*>(data), static_cast<size_t>(api.value_bytes(value))},
          type == SQLITE_TEXT ? Type::kText : Type::kBlob};
}

size_t Host::hash_of(sqlite3_value* value) const {
  const std::unique_ptr<sqlite3_value, void (*)(sqlite3_value*)> copy(api.value_dup(value), api.value_free);
  if (!copy) throw std::bad_alloc();
  const int type = api.value_numeric_type(copy.get());
  if (type != SQLITE_INTEGER && type != SQLITE_FLOAT) {
    std::string_view text = cell_of(copy.get()).bytes;
    text = text.substr(0, text.find('\0'));
    return std::hash<std::string>()(lower_case(text.substr(0, text.find_last_not_of(' ') + 1)));
  }
  char digits[32];  // as many as SQLite keeps when it converts a real to text; adding 0.0 drops the sign of a
                    // zero
  return std::hash<std::string_view>()(
      api.xsnprintf(sizeof digits, digits, "%.15g", api.value_double(copy.get()) + 0.0));
}

void Host::set_result(sqlite3_context* context, const Cell& cell) const {
  const char* data = cell.bytes.empty() ? "" : cell.bytes.data();
  const auto size = static_cast<int>(cell.bytes.size());
  if (cell.type == Type::kInteger) api.result_int64(context, cell.integer);
  if (cell.type == Type::kReal) api.result_double(context, cell.real);
  if (cell.type == Type::kText) api.result_text(context, data, size, SQLITE_TRANSIENT);
  if (cell.type == Type::kBlob) api.result_blob(context, data, size, SQLITE_TRANSIENT);
}

}  // namespace sql
