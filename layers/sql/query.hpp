// One run of a statement: what it may read, the state of the cluster that it sees, and its budgets.
//
// Thread safety: none; the stop token cancels it from other threads.
#pragma once

#include <unordered_map>
#include <unordered_set>

#include "layers/sql/undo_log.hpp"

namespace sql {

using Clock = std::chrono::steady_clock;

// The prefixes of kv-read and log-read that hold in a store. A query reads the node's logs and those of its
// own store.
struct Access {
  using Prefixes = std::function<Strings(const std::string& permission)>;
  static Access of(const aspen::Node& node, const Prefixes& prefixes);
  // Of the node's own ticket.
  static Access of(const aspen::Node& node);

  bool reads_log(const std::string& name) const;

  std::string store;
  Strings keys, logs, store_logs;
};
bool covers(const Strings& prefixes, std::string_view name);

// 0: no limit.
struct Budget {
  aspen::Duration time{};
  uint64_t rows = 0;
  uint64_t memory = 0;
};

// A log's records from `first` to before `end`. The id is 0 if there is no such log.
struct Extent {
  bool operator==(const Extent& other) const {
    return id == other.id && first == other.first && end == other.end;
  }
  uint64_t id = 0, first = 0, end = 0;
  std::string leader;  // empty if it is unreachable
};

// Each source is pinned by its first read.
struct Snapshot {
  std::optional<uint64_t> revision;
  std::map<std::string, Extent> logs;
  bool all_logs = false;  // `logs` has every log that the query may read
};

// A key, or a log and an offset.
struct Position {
  std::string name;
  uint64_t offset = 0;
};

// Restricts a statement's only scan. The scan sets `next` if it leaves rows for another slice.
struct Slice {
  Position from;
  uint64_t rows_max = 0;
  std::optional<Position> next{};
  bool opened = false;
};

// Where rows go.
class Sink {
 public:
  virtual ~Sink() = default;
  virtual void row(Cells cells) = 0;
};

// The rows of one scan of a table.
class Cursor {
 public:
  virtual ~Cursor() = default;
  virtual bool next() = 0;
  // Valid until next().
  virtual Cell cell(int column) const = 0;
};

// The rows that a scan has given so far, for a join that repeats it.
struct Memo {
  std::string rows;
  std::unique_ptr<Cursor> rest;  // null at the end
  // Offsets in `rows`, by the hash of their join key. A row whose key cannot be computed has no hash.
  std::unordered_map<std::optional<size_t>, std::vector<size_t>> index;
  size_t indexed = 0;      // bytes of `rows`
  size_t index_bytes = 0;  // charged to the query
};

struct IndexEntry {
  Value term;
  aspen::Entry entry;
};

struct IndexCopy {
  bool used = false;
  std::shared_ptr<const std::vector<IndexEntry>> entries;
};

class Query {
 public:
  Query(aspen::Node node, Access access, Budget budget, std::stop_token stop = {});
  Query(const Query&) = delete;

  // Throws once it is cancelled or out of time. Also calls `on_check`.
  void check(std::string_view waiting_for = {});
  // Time spent waiting for the reader of the rows is not charged.
  void extend(Clock::duration waited) { began_ += waited; }
  void count_read(uint64_t rows);
  void charge(uint64_t bytes);
  // For what the query can do without. It may take half of the budget.
  bool try_charge(uint64_t bytes);
  void release(uint64_t bytes) { memory_ -= std::min(bytes, memory_); }

  // Like op.get(), within the budget. Errors name the source.
  template <class T>
  T wait(const aspen::Op<T>& op, std::string_view source) {
    finish(op, source);
    try {
      return op.get();
    } catch (const Error& error) {
      fail(error, source);
    }
  }

  // Call it after the revision is pinned, before anything that may block for long.
  void keep_revision();

  // These pin their source, unless it is pinned.
  const Extent& log(const std::string& name);
  const std::map<std::string, Extent>& logs();
  // Whether the query sees the state that `earlier` describes. Always asks the cluster, so a revoked ticket
  // fails.
  bool sees(const Snapshot& earlier);

  const aspen::Node node;
  const Access access;
  const Budget budget;
  Snapshot snapshot;
  std::string lineage_prefix;
  bool historic = false;      // the caller chose the revision
  bool serving = false;       // for another node: only kv and records may be read
  bool read_nearest = false;  // once the revision is pinned, any member that has it will do
  bool read_live = false;     // it read a table that has no snapshot
  bool brief = false;         // it cannot outlast the store's history
  std::optional<UndoLog> undo;
  Slice* slice = nullptr;
  std::function<void()> on_check;
  uint64_t rows_read = 0;
  std::exception_ptr failure;  // why a callback of SQLite failed

  std::string_view partial_rows;  // of the table aspen_partial
  size_t partial_width = 0;
  std::optional<Json> indexes;
  std::map<std::string, IndexCopy> index_copies;
  std::unordered_set<size_t> scans_seen;
  size_t unfinished_memos = 0;
  uint64_t first_memo_bytes = 0;
  std::unordered_map<std::string, Memo> memos;

 private:
  void finish(const aspen::detail::Pending& op, std::string_view source);
  [[noreturn]] void fail(const Error& error, std::string_view source);

  std::stop_token stop_;
  Clock::time_point began_ = Clock::now();
  uint64_t memory_ = 0;
};

}  // namespace sql
