// A connection of SQLite that can only read the cluster's tables, within a query's budgets.
//
// Thread safety: one thread at a time.
#pragma once

#include "layers/sql/module.hpp"
#include "layers/sql/split.hpp"

namespace sql {

template <auto Close>
struct Closer {
  void operator()(auto* handle) const { Close(handle); }
};
using Database = std::unique_ptr<sqlite3, Closer<sqlite3_close>>;
using Prepared = std::unique_ptr<sqlite3_stmt, Closer<sqlite3_finalize>>;

using Parameters = std::vector<Value>;  // by number

struct Statement {
  // From an array, or an object by name. Throws aspen::BadRequest.
  Parameters parameters_of(const Json& given) const;

  std::string text;
  Prepared prepared;
  Prepared rewritten;  // with faster joins (joins.hpp), or null
  std::vector<Prepared> join_keys;
  Strings columns;
  Strings plan;               // for people
  std::vector<int> scans;     // the idxNum of each scan of a cluster's table
  size_t loops = 0;           // scans of anything
  size_t values = 0;          // how many it may hold at once, roughly
  bool hides_memory = false;  // it can hold much that is neither a value nor a temporary file
  bool reads_clock = false;   // or random numbers
};

class Connection : private Host {
 public:
  Connection();

  // Keeps the last 64. Errors: kInvalidArgument, with the position; kLimitExceeded.
  std::shared_ptr<const Statement> prepare(const std::string& text);
  void run(const Statement& statement, const Parameters& parameters, Query& query, Sink& sink);

 private:
  // A function of SQLite whose time grows with the product of its arguments' sizes.
  struct Quadratic {
    Connection& connection;
    std::string name;
    Prepared original{};
  };

  std::shared_ptr<Query> query() override;
  std::string running_text() override { return running_->text; }
  int authorize(int action, std::string_view first, std::string_view second);
  Prepared compile(const std::string& text);
  [[noreturn]] void refuse(const std::string& text, int status) const;
  void read_plan(Statement& statement);
  void rewrite_joins(Statement& statement);
  std::optional<size_t> hash_join_key(size_t number, const Cell& cell) override;
  void run_prepared(sqlite3_stmt* prepared, const Statement& statement, const Parameters& parameters,
                    Query& query, Sink& sink);
  void check_budgets();
  void call_quadratic(Quadratic& function, sqlite3_context* context, std::span<sqlite3_value*> arguments);

  Database plain_;  // has the originals of the quadratic functions
  std::deque<Quadratic> quadratics_;
  Database db_;
  std::map<std::string, std::shared_ptr<const Statement>> statements_;
  Statement* preparing_ = nullptr;
  const Statement* running_ = nullptr;
  bool gave_rows_ = false;
  std::optional<int64_t> heap_at_start_;  // of a statement that hides memory
  bool refused_ = false;
};

}  // namespace sql
