// Running a query on servers beside the data.
//
// The caller sends a task: a statement, the snapshot so far, and perhaps a slice. The server answers with raw
// parts of encoded rows, each run of which ends with a JSON report. A report has the snapshot that the rows
// came from, so after a failure another server, or the caller itself, can repeat the task with the same
// result.
//
// Tasks and reports name their store. Those of earlier releases do not, and their servers offer the default
// store's service whichever store they read.
#pragma once

#include "layers/sql/cache.hpp"

namespace sql {

enum class Federate { kAuto, kAlways, kNever };

// What a query did, beyond Query::rows_read.
struct Tally {
  bool cached = false;
  Strings servers;
  uint64_t slices = 0, bytes_received = 0;
};

// Whether servers can run it.
bool is_portable(const Statement& statement);
// The partial and merging statements, if it is an aggregate that can be split.
struct SplitStatement {
  std::shared_ptr<const Statement> partial, merge;
};
std::optional<SplitStatement> prepare_split(Connection& connection, const Statement& statement);

// The servers that this node knows. Thread safety: full.
class Servers {
 public:
  struct Server {
    std::string id, host;
  };

  explicit Servers(std::string service) : service(std::move(service)) {}
  // The nearest first. The list may be a second old, unless `fresh`.
  std::vector<Server> find(Query& query, bool fresh);

  const std::string service;

 private:
  std::mutex mutex_;
  std::vector<Server> known_;
  Clock::time_point expires_;
};

struct Federation {
  std::string service;
  std::vector<Servers::Server> servers;
  bool required;  // the caller may not take over
  bool cache;
  uint64_t slice_rows;
};
void run_federated(Federation federation, Connection& connection, const Statement& statement,
                   const Parameters& parameters, Query& query, Sink& sink, Tally& tally);

aspen::Methods task_methods(const aspen::Method& method);
// The server's side of a task. `limits` caps the caller's budgets. Returns the number of rows read.
uint64_t serve_task(aspen::Call& call, const aspen::Node& node, const Access& own, const Budget& limits,
                    Connection& connection, Cache& cache);

}  // namespace sql
