#include "layers/sql/connection.hpp"

#include "layers/sql/joins.hpp"
#include "layers/sql/scratch.hpp"
#include "layers/sql/tokens.hpp"

namespace sql {
namespace {

constexpr size_t kStatementsMax = 64, kTextBytesMax = 256 << 10;
constexpr uint64_t kValueBytesMax = 16 << 20, kValueBytesMin = 64 << 10, kSizeProductMax = uint64_t{1} << 28U;
constexpr int kStepsPerCheck = 100;
constexpr const char* kReadOnly =
    "only a SELECT is allowed: SQL cannot write, attach a database or use files";

constexpr size_t kCountedLoopsMax = 16;  // each can have a temporary table, whose first 2 MiB are not charged
std::atomic<int64_t> heap_allowance;

// SQLite gives its table of functions only to extensions.
const sqlite3_api_routines& own_routines() {
  static std::atomic<const sqlite3_api_routines*> found;
  [[maybe_unused]] static const bool once = [] {
    int (*const entry)(sqlite3*, char**, const sqlite3_api_routines*) =
        [](sqlite3*, char**, const sqlite3_api_routines* routines) { return found = routines, SQLITE_OK; };
    sqlite3* db = nullptr;
    sqlite3_auto_extension(reinterpret_cast<void (*)()>(entry));
    sqlite3_open(":memory:", &db);
    sqlite3_close(db);
    return sqlite3_cancel_auto_extension(reinterpret_cast<void (*)()>(entry)) != 0;
  }();
  if (found == nullptr) throw Error(Code::kUnsupported, "this SQLite was built without extensions");
  return *found;
}

Database open_database() {
  sqlite3* db = nullptr;
  const int status =
      sqlite3_open_v2(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, scratch_file_system());
  Database owned(db);
  if (status != SQLITE_OK)
    throw Error(Code::kInternal, std::string("cannot open SQLite: ") + sqlite3_errstr(status));
  return owned;
}

std::string position_in(std::string_view text, size_t offset) {
  const std::string_view before = text.substr(0, offset), line = before.substr(before.rfind('\n') + 1);
  const auto column =
      std::ranges::count_if(line, [](char c) { return (static_cast<uint8_t>(c) & 0xc0U) != 0x80; });
  return "line " + std::to_string(std::ranges::count(before, '\n') + 1) + ", column " +
         std::to_string(column + 1) + ": ";
}

bool is_volatile(std::string_view function) {
  return function.starts_with("random") || function.starts_with("current_") || function.ends_with("time") ||
         function == "date" || function == "julianday" || function == "unixepoch" || function == "timediff";
}

void bind(sqlite3_stmt* statement, int number, const Cell& cell) {
  const char* data = cell.bytes.empty() ? "" : cell.bytes.data();
  int status = SQLITE_OK;
  if (cell.type == Type::kInteger) status = sqlite3_bind_int64(statement, number, cell.integer);
  if (cell.type == Type::kReal) status = sqlite3_bind_double(statement, number, cell.real);
  if (cell.type == Type::kText)
    status = sqlite3_bind_text64(statement, number, data, cell.bytes.size(), SQLITE_STATIC, SQLITE_UTF8);
  if (cell.type == Type::kBlob)
    status = sqlite3_bind_blob64(statement, number, data, cell.bytes.size(), SQLITE_STATIC);
  if (status != SQLITE_OK)
    throw Error(Code::kLimitExceeded, "parameter " + std::to_string(number) + " is too large");
}

size_t count_in_plan(const Statement& statement, std::string_view text) {
  size_t count = 0;
  for (const std::string& line : statement.plan) {
    for (size_t at = line.find(text); at != line.npos; at = line.find(text, at + 1)) ++count;
  }
  return count;
}

// Whether it indexes more joins, and pushes no fewer conditions down.
bool is_better(const Statement& tried, const Statement& than) {
  const auto indexed = [](const Statement& of) {
    return count_in_plan(of, "hash join") + count_in_plan(of, "USING AUTOMATIC");
  };
  return indexed(tried) > indexed(than) && count_in_plan(tried, " ?") >= count_in_plan(than, " ?");
}

}  // namespace

Parameters Statement::parameters_of(const Json& given) const {
  const int count = sqlite3_bind_parameter_count(prepared.get());
  const auto bad = [](const std::string& message) { return aspen::BadRequest(message, aspen::Applied::kNo); };
  if (!given.is_null() && !given.is_structured())
    throw bad("the parameters must be a list, or a map by name");
  if (!given.is_object() && given.size() != static_cast<size_t>(count))
    throw bad("the query has " + std::to_string(count) + " parameters, but got " +
              std::to_string(given.size()));
  Parameters parameters;
  for (int number = 1; number <= count; ++number) {
    const char* name = sqlite3_bind_parameter_name(prepared.get(), number);
    if (given.is_object() && (name == nullptr || !given.contains(name + 1)))
      throw bad("the parameter " + std::string(name != nullptr ? name : "?") + " has no value");
    const Value value = value_of(given.is_object() ? given.at(name + 1) : given.at(parameters.size()));
    // Bytes get the type that they would have in a table, or they would never equal it.
    parameters.emplace_back(value.cell().type == Type::kBlob ? text_or_blob(value.cell().bytes)
                                                             : value.cell());
  }
  return parameters;
}

Connection::Connection() : Host(own_routines()), plain_(open_database()), db_(open_database()) {
  sqlite3* db = db_.get();
  sqlite3_db_config(db, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_QPSG, 1, nullptr);  // a new parameter needs no new plan
  sqlite3_db_config(db, SQLITE_DBCONFIG_DQS_DML, 0, nullptr);
  sqlite3_limit(db, SQLITE_LIMIT_ATTACHED, 0);
  sqlite3_limit(db, SQLITE_LIMIT_COLUMN, 256);
  sqlite3_limit(db, SQLITE_LIMIT_EXPR_DEPTH, 256);
  sqlite3_limit(db, SQLITE_LIMIT_VDBE_OP, 100'000);
  sqlite3_limit(db, SQLITE_LIMIT_WORKER_THREADS, 0);
  sqlite3_limit(plain_.get(), SQLITE_LIMIT_LENGTH, kValueBytesMax);
  // sqlite_stmt, for one, would show the queries of other callers.
  const char* kept[] = {"json_each", "json_tree", nullptr};
  sqlite3_drop_modules(db, kept);
  if (add_tables(db) != SQLITE_OK || add_percentiles(db) != SQLITE_OK ||
      sqlite3_exec(db, "pragma temp_store = file", nullptr, nullptr, nullptr) != SQLITE_OK) {
    throw Error(Code::kInternal, std::string("cannot set up SQLite: ") + sqlite3_errmsg(db));
  }
  const std::pair<const char*, int> quadratics[] = {{"like", 2},  {"like", 3},    {"glob", 2},
                                                    {"instr", 2}, {"trim", 2},    {"ltrim", 2},
                                                    {"rtrim", 2}, {"replace", 3}, {"json_patch", 2}};
  for (const auto& [name, count] : quadratics) {
    quadratics_.push_back({*this, name});
    const auto call = [](sqlite3_context* context, int given, sqlite3_value** arguments) {
      auto& function = *static_cast<Quadratic*>(sqlite3_user_data(context));
      function.connection.call_quadratic(function, context, {arguments, static_cast<size_t>(given)});
    };
    constexpr int kGivesSubtype = 0x1000000;  // SQLITE_RESULT_SUBTYPE, which older releases ignore
    sqlite3_create_function(db, name, count, SQLITE_UTF8 | SQLITE_DETERMINISTIC | kGivesSubtype,
                            &quadratics_.back(), call, nullptr, nullptr);
  }
  join_hint = [](sqlite3_context* context, int, sqlite3_value**) { sqlite3_result_int(context, 1); };
  for (size_t i = 0; i < kJoinKeysMax; ++i) {
    const std::string name = std::string(kJoinHint) + std::to_string(i);
    sqlite3_create_function(db, name.c_str(), 2, SQLITE_UTF8 | SQLITE_DETERMINISTIC, nullptr, join_hint,
                            nullptr, nullptr);
  }
  const auto authorizer = [](void* self, int action, const char* first, const char* second, const char*,
                             const char*) {
    return static_cast<Connection*>(self)->authorize(action, first ? first : "", second ? second : "");
  };
  sqlite3_set_authorizer(db, authorizer, this);
  const auto progress = [](void* self) {
    Query* query = static_cast<Connection*>(self)->budgeted;
    try {
      if (query != nullptr) static_cast<Connection*>(self)->check_budgets();
      return 0;
    } catch (...) {
      query->failure = std::current_exception();
      return 1;
    }
  };
  sqlite3_progress_handler(db, kStepsPerCheck, progress, this);
}

std::shared_ptr<Query> Connection::query() {
  return {std::shared_ptr<void>(), budgeted};  // run() outlives its cursors
}

// SQLite counts its heap only for the whole process, so the growth is compared with the budgets of all
// running queries.
void Connection::check_budgets() {
  budgeted->check();
  if (heap_at_start_ && sqlite3_memory_used() - *heap_at_start_ > heap_allowance)
    budgeted->charge(budgeted->budget.memory + 1);
}

int Connection::authorize(int action, std::string_view first, std::string_view second) {
  if (action == SQLITE_FUNCTION && second != "load_extension" && second != "fts3_tokenizer") {
    if (preparing_ != nullptr) {
      preparing_->reads_clock |= is_volatile(second);
      preparing_->hides_memory |= second.find("_group_") != second.npos;
    }
    return SQLITE_OK;
  }
  if (action == SQLITE_SELECT || action == SQLITE_READ || action == SQLITE_RECURSIVE) return SQLITE_OK;
  // SQLite asks these when it first uses a virtual table. prepare() refuses a statement that really writes.
  if ((action == SQLITE_UPDATE || action == SQLITE_INSERT) && first == "sqlite_master") return SQLITE_OK;
  if (action == SQLITE_CREATE_INDEX && first.starts_with("sqlite_autoindex_")) return SQLITE_OK;
  refused_ = true;
  return SQLITE_DENY;
}

// One call cannot be interrupted, so one that could take seconds is refused.
void Connection::call_quadratic(Quadratic& function, sqlite3_context* context,
                                std::span<sqlite3_value*> arguments) {
  const Cell first = cell_of(arguments[0]), second = cell_of(arguments[1]);
  if (first.bytes.size() * second.bytes.size() > kSizeProductMax) {
    budgeted->failure = std::make_exception_ptr(
        Error(Code::kLimitExceeded, "the sizes of the two arguments of " + function.name +
                                        " multiply to more than " + std::to_string(kSizeProductMax) +
                                        "; shorten one"));
    return sqlite3_result_error_toobig(context);
  }
  if (arguments.size() == 2 && first.type == Type::kText && second.type == Type::kText &&
      first.bytes.size() <= 1024) {
    const char *pattern = first.bytes.data(), *text = second.bytes.data();  // SQLite has terminated them
    if (function.name == "glob") return sqlite3_result_int(context, sqlite3_strglob(pattern, text) == 0);
    if (function.name == "like") return sqlite3_result_int(context, sqlite3_strlike(pattern, text, 0) == 0);
  }
  sqlite3_stmt* original = function.original.get();
  if (original == nullptr) {
    const std::string text = "select " + function.name + (arguments.size() == 2 ? "(?, ?)" : "(?, ?, ?)");
    if (sqlite3_prepare_v2(plain_.get(), text.c_str(), -1, &original, nullptr) != SQLITE_OK)
      return sqlite3_result_error_nomem(context);
    function.original.reset(original);
  }
  for (size_t i = 0; i < arguments.size(); ++i)
    sqlite3_bind_value(original, static_cast<int>(i + 1), arguments[i]);
  if (sqlite3_step(original) == SQLITE_ROW) {
    sqlite3_result_value(context, sqlite3_column_value(original, 0));
  } else {
    sqlite3_result_error(context, sqlite3_errmsg(plain_.get()), -1);
    sqlite3_result_error_code(context, sqlite3_errcode(plain_.get()));
  }
  sqlite3_reset(original);
  sqlite3_clear_bindings(original);
}

void Connection::refuse(const std::string& text, int status) const {
  std::string message = sqlite3_errmsg(db_.get());
  if (refused_ || message.ends_with("may not be modified")) throw Error(Code::kInvalidArgument, kReadOnly);
  if (status == SQLITE_NOMEM || status == SQLITE_TOOBIG)
    throw Error(Code::kLimitExceeded, "the query is too complex");
  if (message.starts_with("no such table")) message += "; `select * from tables` lists them";
  const int offset =
      message == "incomplete input" ? static_cast<int>(text.size()) : sqlite3_error_offset(db_.get());
  throw Error(Code::kInvalidArgument,
              (offset >= 0 ? position_in(text, static_cast<size_t>(offset)) : "") + message);
}

Prepared Connection::compile(const std::string& text) {
  sqlite3_stmt* made = nullptr;
  const char* tail = nullptr;
  refused_ = false;
  const std::vector<Token> tokens = tokenize(text);
  const auto is_row_list = [](const Token& a, const Token& b) { return a.text == ")" && b.text == "in"; };
  planning_collates = has_any(tokens, {"collate"});
  planning_row_lists = std::ranges::adjacent_find(tokens, is_row_list) != tokens.end();
  const int status = sqlite3_prepare_v2(db_.get(), text.c_str(), -1, &made, &tail);
  planning_collates = planning_row_lists = true;  // in case SQLite prepares a statement again
  Prepared prepared(made);
  preparing_ = nullptr;
  if (status != SQLITE_OK) refuse(text, status);
  if (!prepared) throw Error(Code::kInvalidArgument, "the query is empty");
  const auto used = static_cast<size_t>(tail - text.c_str());
  for (const Token& token : tokenize(std::string_view(text).substr(used))) {
    if (token.text == ";") continue;
    throw Error(Code::kInvalidArgument,
                position_in(text, used) + "more follows the statement; run one at a time");
  }
  return prepared;
}

void Connection::read_plan(Statement& statement) {
  constexpr std::string_view kMark = " VIRTUAL TABLE INDEX ";
  const Prepared plan = compile("explain query plan " + statement.text);
  std::map<int, size_t> indents;
  while (sqlite3_step(plan.get()) == SQLITE_ROW) {
    const auto parent = indents.find(sqlite3_column_int(plan.get(), 1));
    const size_t indent = indents[sqlite3_column_int(plan.get(), 0)] =
        parent == indents.end() ? 0 : parent->second + 2;
    std::string line(cell_of(sqlite3_column_value(plan.get(), 3)).bytes);
    statement.loops += line.starts_with("SCAN") || line.starts_with("SEARCH") ? 1 : 0;
    const size_t mark = line.rfind(kMark), bar = line.rfind('|');
    const int flags =
        mark != line.npos ? static_cast<int>(std::strtol(&line[mark + kMark.size()], nullptr, 10)) : 0;
    if ((flags & kScanOwn) != 0 && bar != line.npos) {
      statement.scans.push_back(flags);
      const std::string pushed = line.substr(bar + 1);
      line = line.substr(0, mark) + (pushed.empty() || pushed[0] == ' ' ? ": all rows" : ": pushed down ") +
             pushed;
    }
    statement.plan.push_back(std::string(indent, ' ') + line);
  }
}

void Connection::rewrite_joins(Statement& statement) {
  const auto adopt = [&](const std::string& text) {
    Statement tried;
    tried.text = text;
    try {
      read_plan(tried);
      if (!is_better(tried, statement)) return false;
      statement.rewritten = compile(text);
    } catch (const Error&) {
      return false;
    }
    statement.plan = tried.plan, statement.scans = tried.scans, statement.loops = tried.loops;
    return true;
  };
  const HintedJoins hinted = hint_joins(statement.text);
  for (const std::string& key : hinted.keys) {
    sqlite3_stmt* made = nullptr;
    sqlite3_prepare_v2(plain_.get(), ("select" + key).c_str(), -1, &made, nullptr);
    statement.join_keys.emplace_back(made);
  }
  const std::string& best = !hinted.keys.empty() && adopt(hinted.text) ? hinted.text : statement.text;
  if (const std::string text = materialize_subqueries(best); text != best) adopt(text);
}

std::optional<size_t> Connection::hash_join_key(size_t number, const Cell& cell) {
  if (number >= running_->join_keys.size() || !running_->join_keys[number]) return std::nullopt;
  const std::unique_ptr<sqlite3_stmt, Closer<sqlite3_reset>> key(running_->join_keys[number].get());
  sqlite3_clear_bindings(key.get());
  bind(key.get(), 1, cell);
  if (sqlite3_step(key.get()) != SQLITE_ROW) return std::nullopt;
  return hash_of(sqlite3_column_value(key.get(), 0));
}

std::shared_ptr<const Statement> Connection::prepare(const std::string& text) {
  if (const auto found = statements_.find(text); found != statements_.end()) return found->second;
  if (text.size() > kTextBytesMax) {
    throw Error(Code::kLimitExceeded, "the query is " + std::to_string(text.size()) + " bytes; at most " +
                                          std::to_string(kTextBytesMax) + ", so pass values as parameters");
  }
  if (const size_t zero = text.find('\0'); zero != text.npos)
    throw Error(Code::kInvalidArgument, position_in(text, zero) + "the query contains a NUL character");
  sqlite3_limit(db_.get(), SQLITE_LIMIT_LENGTH, kValueBytesMax);
  const auto statement = std::make_shared<Statement>();
  statement->text = text;
  preparing_ = statement.get();
  statement->prepared = compile(text);
  sqlite3_stmt* prepared = statement->prepared.get();
  if (sqlite3_stmt_readonly(prepared) == 0 || sqlite3_column_count(prepared) == 0 ||
      sqlite3_stmt_isexplain(prepared) != 0)
    throw Error(Code::kInvalidArgument, kReadOnly);
  for (int i = 0; i < sqlite3_column_count(prepared); ++i)
    statement->columns.emplace_back(sqlite3_column_name(prepared, i));
  statement->values = 2 + statement->columns.size();
  for (const Token& token : tokenize(text))
    statement->values += token.text == "(" || token.text == "||" ? 1 : 0;
  read_plan(*statement);
  if (statement->loops > 1) rewrite_joins(*statement);
  statement->hides_memory |= statement->loops > kCountedLoopsMax;
  if (statements_.size() == kStatementsMax) statements_.clear();
  return statements_[text] = statement;
}

void Connection::run(const Statement& statement, const Parameters& parameters, Query& query, Sink& sink) {
  running_ = &statement;
  gave_rows_ = false;
  try {
    if (statement.rewritten)
      return run_prepared(statement.rewritten.get(), statement, parameters, query, sink);
  } catch (const Error& error) {
    // A materialized subquery needs memory, and extracts fields from rows that the original may skip.
    if (gave_rows_ || (error.code != Code::kInvalidArgument && error.code != Code::kLimitExceeded)) throw;
  }
  run_prepared(statement.prepared.get(), statement, parameters, query, sink);
}

void Connection::run_prepared(sqlite3_stmt* prepared, const Statement& statement,
                              const Parameters& parameters, Query& query, Sink& sink) {
  const auto allowance =
      static_cast<int64_t>(std::min(query.budget.memory - 1, uint64_t{1} << 48U));  // 0 is no limit
  heap_allowance += allowance;
  heap_at_start_ = statement.hides_memory ? std::optional<int64_t>(sqlite3_memory_used()) : std::nullopt;
  const auto finish = [prepared, allowance](Connection* self) {
    heap_allowance -= allowance;
    sqlite3_reset(prepared);
    sqlite3_clear_bindings(prepared);
    self->budgeted = scratch_payer = nullptr;
  };
  const std::unique_ptr<Connection, decltype(finish)> finishing(this, finish);
  budgeted = scratch_payer = &query;
  query.failure = nullptr;
  // SQLite does not say what its registers hold, so the values of a statement share the budget evenly.
  const uint64_t value_bytes_max =
      query.budget.memory == 0
          ? kValueBytesMax
          : std::clamp(query.budget.memory / statement.values, kValueBytesMin, kValueBytesMax);
  sqlite3_limit(db_.get(), SQLITE_LIMIT_LENGTH, static_cast<int>(value_bytes_max));
  for (int i = 0; i < sqlite3_bind_parameter_count(prepared) && std::cmp_less(i, parameters.size()); ++i)
    bind(prepared, i + 1, parameters[static_cast<size_t>(i)].cell());
  std::vector<Cell> row(statement.columns.size());
  int status = SQLITE_OK;
  while ((status = sqlite3_step(prepared)) == SQLITE_ROW) {
    for (size_t i = 0; i < row.size(); ++i)
      row[i] = cell_of(sqlite3_column_value(prepared, static_cast<int>(i)));
    gave_rows_ = true;
    sink.row(row);
  }
  try {
    if (query.failure) std::rethrow_exception(query.failure);
  } catch (const Error& error) {
    if (error.code != Code::kDeadlineExceeded || count_in_plan(statement, "RIGHT-JOIN") == 0) throw;
    throw Error(error.code, error.what() + std::string("; SQLite builds no index for a right or full join of "
                                                       "subqueries, so write it with left joins"));
  }
  if (status == SQLITE_DONE) return;
  if (status == SQLITE_TOOBIG || status == SQLITE_NOMEM) {
    throw Error(Code::kLimitExceeded, "a value or a row exceeds " + std::to_string(value_bytes_max) +
                                          " bytes" +
                                          (value_bytes_max < kValueBytesMax ? "; raise memory_max" : ""));
  }
  const std::string message = sqlite3_errmsg(db_.get());
  throw Error(Code::kInvalidArgument,
              message == "malformed JSON"
                  ? "a value is not JSON; narrow the query, or test json_valid(value) first"
                  : message);
}

}  // namespace sql
