#include "layers/sql/federation.hpp"

#include "layers/support/store_names.hpp"
#include "layers/support/text.hpp"

namespace sql {
namespace {

using layers::field;
using namespace std::chrono_literals;

constexpr size_t kRunBytes = 256 << 10, kRpcPartBytesMax = 1 << 20, kPartialBytesMax = 8 << 20;
constexpr const char* kTaskMethod = "run1";  // another format of tasks needs another name

// Another server, or the caller, may succeed.
struct Failover {
  std::string cause;
};
// The groups are so many that merging them saves nothing.
struct TooManyGroups {};

std::string bytes_field(const Json& object, const std::string& name) {
  std::optional<std::string> bytes = layers::from_base64(field<std::string>(object, name));
  if (!bytes) throw aspen::BadRequest("`" + name + "` is not base64", aspen::Applied::kNo);
  return *std::move(bytes);
}

Json position_json(const Position& position) {
  return {{"name", layers::to_base64(position.name)}, {"offset", position.offset}};
}
Position position_of(const Json& json) {
  return {bytes_field(json, "name"), field<uint64_t>(json, "offset")};
}

Json snapshot_json(const Snapshot& snapshot) {
  Json logs = Json::array();
  for (const auto& [name, extent] : snapshot.logs) {
    logs.push_back({{"name", layers::to_base64(name)},
                    {"id", extent.id},
                    {"first", extent.first},
                    {"end", extent.end},
                    {"leader", extent.leader}});
  }
  Json json = {{"logs", logs}, {"all_logs", snapshot.all_logs}};
  if (snapshot.revision) json["revision"] = *snapshot.revision;
  return json;
}

Snapshot snapshot_of(const Json& json) {
  Snapshot snapshot{.revision = {}, .logs = {}, .all_logs = field<bool>(json, "all_logs")};
  if (json.contains("revision")) snapshot.revision = field<uint64_t>(json, "revision");
  for (const Json& log : field<Json>(json, "logs")) {
    snapshot.logs[bytes_field(log, "name")] = {field<uint64_t>(log, "id"), field<uint64_t>(log, "first"),
                                               field<uint64_t>(log, "end"),
                                               field<std::string>(log, "leader")};
  }
  return snapshot;
}

// Takes the rows of a task, which may start again.
class TaskSink : public Sink {
 public:
  virtual void restart() = 0;
  virtual void finish() {}
};

class PartialSink : public TaskSink {
 public:
  void restart() override { rows.resize(finished_); }
  void finish() override { finished_ = rows.size(); }
  void row(Cells cells) override {
    encode(rows, cells);
    if (rows.size() > kPartialBytesMax) throw TooManyGroups();
  }
  std::string rows;

 private:
  size_t finished_ = 0;
};

// Drops the rows that an earlier attempt delivered, after checking that they are the same.
class ResumingSink : public TaskSink {
 public:
  explicit ResumingSink(Sink& sink) : sink_(sink) {}
  void restart() override { seen_ = {}; }
  void finish() override { require_same(); }
  void row(Cells cells) override {
    bytes_.clear();
    encode(bytes_, cells);
    seen_ = {seen_.first + 1, seen_.second * 31 + std::hash<std::string>()(bytes_)};
    if (seen_.first == delivered_.first) require_same();
    if (seen_.first <= delivered_.first) return;
    delivered_ = seen_;
    sink_.row(cells);
  }

 private:
  void require_same() const {
    if (seen_ == delivered_) return;
    throw Error(Code::kUnavailable,
                "a SQL server failed during the query, and its repetition gave other rows; run it again");
  }

  Sink& sink_;
  std::string bytes_;
  std::pair<uint64_t, size_t> seen_, delivered_;  // a count and a hash
};

class Caller {
 public:
  Caller(Federation federation, Connection& connection, const Parameters& parameters, Query& query,
         Tally& tally)
      : federation_(std::move(federation)),
        connection_(connection),
        parameters_(parameters),
        query_(query),
        tally_(tally) {}

  void run_split(const SplitStatement& split, Sink& sink) {
    PartialSink partials;
    for (std::optional<Position> from = Position(); from; ++tally_.slices) {
      if ((split.partial->scans[0] & kScanLog) != 0) prefer_leader_of(from->name);
      Slice slice{*from, federation_.slice_rows};
      run_task(*split.partial, &slice, partials);
      from = slice.next;
    }
    query_.partial_rows = partials.rows, query_.partial_width = split.partial->columns.size();
    connection_.run(*split.merge, parameters_, query_, sink);
  }

  void run_task(const Statement& statement, Slice* slice, TaskSink& sink) {
    const auto restart = [&] {
      sink.restart();
      if (slice != nullptr) *slice = {slice->from, slice->rows_max};
    };
    for (auto& servers = federation_.servers; !servers.empty(); servers.erase(servers.begin())) {
      try {
        restart();
        ask(servers.front().id, statement, slice, sink);
        return sink.finish();
      } catch (const Failover& failure) {
        last_failure_ = "the SQL server " + servers.front().id.substr(0, 8) + " failed: " + failure.cause;
      }
    }
    if (federation_.required) throw Error(Code::kUnavailable, last_failure_);
    restart();
    query_.slice = slice;
    const std::unique_ptr<Query, void (*)(Query*)> restore(&query_,
                                                           [](Query* query) { query->slice = nullptr; });
    connection_.run(statement, parameters_, query_, sink);
    sink.finish();
  }

 private:
  // A log is read from its leader.
  void prefer_leader_of(const std::string& log) {
    const auto extent = query_.snapshot.logs.find(log);
    if (extent == query_.snapshot.logs.end() || federation_.servers.size() < 2) return;
    const std::vector<aspen::Peer> peers = query_.wait(query_.node.mesh_peers(), "the list of peers");
    const auto leader = std::ranges::find(peers, extent->second.leader, &aspen::Peer::id);
    if (leader == peers.end()) return;
    const auto best = std::ranges::min_element(federation_.servers, {}, [&](const Servers::Server& server) {
      return server.id == leader->id ? 0 : server.host == leader->host ? 1 : 2;
    });
    std::rotate(federation_.servers.begin(), best, best + 1);
  }

  std::string task_text(const Statement& statement, const Slice* slice) const {
    std::string parameters;
    for (const Value& value : parameters_) encode(parameters, value.cell());
    Json task = {{"store", query_.access.store},
                 {"query", statement.text},
                 {"parameters", layers::to_base64(parameters)},
                 {"historic", query_.historic},
                 {"snapshot", snapshot_json(query_.snapshot)},
                 {"rows_max", query_.budget.rows},
                 {"time_ns", query_.budget.time.count()},
                 {"memory_max", query_.budget.memory},
                 {"cache", federation_.cache}};
    if (slice != nullptr) task["from"] = position_json(slice->from), task["slice_rows"] = slice->rows_max;
    return layers::json_text(task);
  }

  template <class T>
  T receive(const aspen::Op<T>& op, const std::string& server) {
    try {
      return query_.wait(op, "the SQL server " + server.substr(0, 8));
    } catch (const Error& error) {
      if (!op.done() || op.result()) throw;  // the query's own budget
      throw Failover{op.result().error().what()};
    }
  }

  aspen::RpcStream send_task(const std::string& server, const std::string& task) {
    return receive(
        query_.node.rpc_call_stream(federation_.service + "." + kTaskMethod, task, aspen::Encoding::kJson,
                                    {.timeout = federation_.required ? 10s : 2s, .provider = server}),
        server);
  }

  // The revision of a new read by that server.
  uint64_t revision_at(const std::string& server) {
    const Json task = {{"query", "select 1 from kv limit 1"},
                       {"parameters", ""},
                       {"historic", false},
                       {"snapshot", snapshot_json({})},
                       {"rows_max", 0},
                       {"time_ns", query_.budget.time.count()},
                       {"memory_max", 0},
                       {"cache", false}};
    for (const aspen::RpcStream stream = send_task(server, task.dump());;) {
      const std::vector<aspen::RpcBody> parts = receive(stream.next(), server);
      if (parts.empty()) throw Failover{"its reply ended early"};
      for (const aspen::RpcBody& part : parts) {
        if (part.encoding == aspen::Encoding::kRaw) continue;
        const Json report = layers::parse_json(part.data);
        return snapshot_of(field(report, "snapshot", snapshot_json({}))).revision.value_or(UINT64_MAX);
      }
    }
  }

  void check_store(const std::string& server, const Json& report) {
    if (server == checked_) return;
    const bool same = report.contains("store")
                          ? report["store"] == query_.access.store
                          : query_.access.store.empty() && layers::is_of_default_store(revision_at(server));
    if (!same) throw Failover{"it may be reading another store; upgrade it"};
    checked_ = server;
  }

  // Returns true for the last.
  bool take_report(const std::string& server, const std::string& text, Slice* slice, uint64_t& rows_read) {
    Json report;
    uint64_t now_read = 0;
    try {
      report = layers::parse_json(text);
      check_store(server, report);
      if (report.contains("error")) {
        const auto code = static_cast<Code>(field<int32_t>(report, "code"));
        Error error(code, field<std::string>(report, "error"));
        error.oldest_revision = field<uint64_t>(report, "oldest_revision", 0);
        // The caller may have kept a revision that the store has compacted.
        const bool anywhere = code == Code::kInvalidArgument ||
                              (code == Code::kCompacted && federation_.required) || code == Code::kNotFound ||
                              code == Code::kWrongKind;
        if (anywhere) throw error;
        if (code == Code::kLimitExceeded && (federation_.required || !field<bool>(report, "capped")))
          throw error;
        throw Failover{error.what()};
      }
      query_.snapshot = snapshot_of(field<Json>(report, "snapshot"));
      query_.keep_revision();
      if (slice != nullptr && report.contains("next")) slice->next = position_of(report["next"]);
      now_read = std::max(rows_read, field<uint64_t>(report, "rows_read"));
    } catch (const aspen::BadRequest& error) {
      throw Failover{std::string("its report is malformed: ") + error.what()};
    }
    query_.count_read(now_read - std::exchange(rows_read, now_read));
    return report.contains("done");
  }

  void ask(const std::string& server, const Statement& statement, Slice* slice, Sink& sink) {
    const aspen::RpcStream stream = send_task(server, task_text(statement, slice));
    std::string run;
    std::vector<Cell> row(statement.columns.size());
    for (uint64_t rows_read = 0;;) {
      const std::vector<aspen::RpcBody> parts = receive(stream.next(), server);
      if (parts.empty()) throw Failover{"its reply ended early"};
      for (const aspen::RpcBody& part : parts) {
        tally_.bytes_received += part.data.size();
        if (part.encoding == aspen::Encoding::kRaw) {
          query_.charge(run.size() + part.data.size());
          query_.release(run.append(part.data).size());
          continue;
        }
        const bool done = take_report(server, part.data, slice, rows_read);
        if (std::ranges::count(tally_.servers, server) == 0) tally_.servers.push_back(server);
        for (std::string_view rows = run; !rows.empty(); sink.row(row)) decode(rows, row);
        run.clear();
        if (done) return;
      }
    }
  }

  Federation federation_;
  Connection& connection_;
  const Parameters& parameters_;
  Query& query_;
  Tally& tally_;
  std::string checked_;  // a server that is known to read this store
  std::string last_failure_ =
      "no SQL server is reachable; start `aspen sql serve`, or let the query run in the caller";
};

class Reporter : public Sink {
 public:
  Reporter(const aspen::Call& call, Query& query) : call_(call), query_(query) {}

  void row(Cells cells) override {
    encode(run_, cells);
    if (run_.size() >= kRunBytes) report();
  }
  void report_if_due() {
    if (!run_.empty() && Clock::now() - reported_ > 100ms) report();
  }
  void report(Json json = Json::object()) {
    const Clock::time_point began = Clock::now();
    for (size_t at = 0; at < run_.size(); at += kRpcPartBytesMax)
      call_.send(run_.substr(at, kRpcPartBytesMax));
    run_.clear();
    json["store"] = query_.access.store;
    json["snapshot"] = snapshot_json(query_.snapshot), json["rows_read"] = query_.rows_read;
    call_.send(layers::json_reply(json));
    reported_ = Clock::now();
    query_.extend(reported_ - began);
  }

 private:
  const aspen::Call& call_;
  Query& query_;
  std::string run_;
  Clock::time_point reported_ = Clock::now();
};

uint64_t lesser_limit(uint64_t a, uint64_t b) {
  return a == 0 || b == 0 ? a + b : std::min(a, b);
}

bool may_read_a_named_store(const aspen::Call& call, Query& query) {
  try {
    const auto readable = [&](const aspen::StoreInfo& store) {
      return !call.prefixes(layers::StoredName{"kv-read", store.name}.marked()).empty();
    };
    return std::ranges::any_of(query.wait(query.node.store_list(), "the list of stores"), readable);
  } catch (const Error& error) {
    if (error.code != Code::kUnsupported) throw;
    return false;
  }
}

// After either refusal the caller runs the query itself.
void check_task_store(const aspen::Call& call, const Json& task, Query& query) {
  if (!task.contains("store") && may_read_a_named_store(call, query))
    throw Error(Code::kUnsupported, "the caller does not say which store it means; upgrade it");
  if (field<std::string>(task, "store", "") != query.access.store)
    throw Error(Code::kUnsupported, "the server reads another store");
}

void run_served(const aspen::Call& call, const Json& task, const Access& own, Query& query,
                Connection& connection, Cache& cache) {
  check_task_store(call, task, query);
  const auto statement = connection.prepare(field<std::string>(task, "query"));
  const auto has_all = [&](Strings Access::* prefixes) {
    return std::ranges::all_of(query.access.*prefixes,
                               [&](const std::string& one) { return covers(own.*prefixes, one); });
  };
  for (const int scan : statement->scans) {
    if ((scan & kScanLog) != 0 ? !has_all(&Access::logs) || !has_all(&Access::store_logs)
                               : !has_all(&Access::keys))
      throw Error(Code::kUnsupported, "the server's ticket allows less than the caller's");
  }
  Parameters parameters;
  const std::string encoded = bytes_field(task, "parameters");
  for (std::string_view rest = encoded; !rest.empty() && parameters.size() < INT16_MAX;)
    parameters.emplace_back(decode(rest));
  query.serving = query.read_nearest = true;
  query.snapshot = snapshot_of(field<Json>(task, "snapshot"));
  query.historic = field<bool>(task, "historic") && query.snapshot.revision;
  std::erase_if(query.snapshot.logs, [&](const auto& log) { return !query.access.reads_log(log.first); });
  Slice slice;
  if (task.contains("from")) {
    slice = {position_of(task.at("from")), std::max<uint64_t>(field<uint64_t>(task, "slice_rows"), 1)};
    query.slice = &slice;
  }
  // What a caller says of the logs could be false. It may then get a wrong answer, but nobody else may.
  const bool shareable =
      field<bool>(task, "cache") && query.snapshot.logs.empty() && !query.snapshot.all_logs;
  Reporter reporter(call, query);
  query.on_check = [&] { reporter.report_if_due(); };
  const auto compute = [&](Sink& sink) { connection.run(*statement, parameters, query, sink); };
  shareable ? static_cast<void>(cache.answer(*statement, parameters, query, reporter, compute))
            : compute(reporter);
  Json last = {{"done", true}};
  if (slice.next) last["next"] = position_json(*slice.next);
  reporter.report(last);
}

}  // namespace

bool is_portable(const Statement& statement) {
  return !statement.scans.empty() &&
         std::ranges::all_of(statement.scans, [](int scan) { return (scan & (kScanStore | kScanLog)) != 0; });
}

std::optional<SplitStatement> prepare_split(Connection& connection, const Statement& statement) {
  const std::optional<Split> texts =
      statement.reads_clock ? std::nullopt : split(statement.text, statement.columns);
  if (!texts) return std::nullopt;
  try {
    SplitStatement both{connection.prepare(texts->partial), connection.prepare(texts->merge)};
    if (both.partial->loops == 1 && is_portable(*both.partial)) return both;
  } catch (const Error&) {
    // The statement needs a column that the partial rows lack.
  }
  return std::nullopt;
}

std::vector<Servers::Server> Servers::find(Query& query, bool fresh) {
  if (const std::lock_guard lock(mutex_); !fresh && Clock::now() < expires_) return known_;
  Strings ids;
  std::vector<aspen::ServiceInfo> services;
  try {
    services = query.wait(query.node.rpc_services(), "the list of services");
  } catch (const Error&) {
    query.check();  // otherwise the ticket may not call, and the query runs here
  }
  for (const aspen::ServiceInfo& info : services) {
    if (info.name == service && std::ranges::count(info.methods, kTaskMethod) != 0) ids = info.providers;
  }
  std::vector<aspen::Op<aspen::Ping>> pings;
  for (size_t i = 0; i < ids.size() && ids.size() > 1; ++i)
    pings.push_back(query.node.mesh_ping(ids[i], {.timeout = 250ms}));
  std::map<std::string, aspen::Duration> distances;
  for (size_t i = 0; i < pings.size(); ++i) {
    const aspen::Result<aspen::Ping> ping = pings[i].result();
    distances[ids[i]] = ids[i] == query.node.id() ? 0s : ping ? ping->round_trip : aspen::kForever;
  }
  std::ranges::sort(ids, {}, [&](const std::string& id) { return distances[id]; });
  std::vector<Server> found;
  const auto peers =
      ids.size() < 2 ? std::vector<aspen::Peer>() : query.wait(query.node.mesh_peers(), "the list of peers");
  for (const std::string& id : ids) {
    const auto peer = std::ranges::find(peers, id, &aspen::Peer::id);
    found.push_back({id, peer != peers.end() ? peer->host : ""});
  }
  const std::lock_guard lock(mutex_);
  expires_ = Clock::now() + 1s;
  return known_ = found;
}

void run_federated(Federation federation, Connection& connection, const Statement& statement,
                   const Parameters& parameters, Query& query, Sink& sink, Tally& tally) {
  Caller caller(std::move(federation), connection, parameters, query, tally);
  if (const std::optional<SplitStatement> both = prepare_split(connection, statement)) {
    try {
      return caller.run_split(*both, sink);
    } catch (const TooManyGroups&) {
      tally.slices = 0;
    } catch (const Error& error) {
      if (error.code != Code::kWrongKind) throw;  // its plan scans more than once
    }
  }
  ResumingSink resuming(sink);
  caller.run_task(statement, nullptr, resuming);
}

aspen::Methods task_methods(const aspen::Method& method) {
  return {{kTaskMethod, method}};
}

uint64_t serve_task(aspen::Call& call, const aspen::Node& node, const Access& own, const Budget& limits,
                    Connection& connection, Cache& cache) {
  const Json task = layers::parse_json(call.data);
  const uint64_t time_ns =
      lesser_limit(field<uint64_t>(task, "time_ns"), static_cast<uint64_t>(limits.time.count()));
  const Budget budget{aspen::Duration(time_ns), lesser_limit(field<uint64_t>(task, "rows_max"), limits.rows),
                      lesser_limit(field<uint64_t>(task, "memory_max"), limits.memory)};
  const auto prefixes = [&](const std::string& permission) { return call.prefixes(permission); };
  Query query(node, Access::of(node, prefixes), budget, call.stop_token());
  try {
    run_served(call, task, own, query, connection, cache);
  } catch (const Error& error) {
    if (call.cancelled()) return query.rows_read;
    call.send(layers::json_reply(
        {{"store", own.store},
         {"error", error.what()},
         {"code", static_cast<int32_t>(error.code)},
         {"capped", budget.rows != task.at("rows_max") || budget.memory != task.at("memory_max")},
         {"oldest_revision", error.oldest_revision}}));
  }
  return query.rows_read;
}

}  // namespace sql
