// The plug-in's methods. README.md has their requests and replies.
#include "layers/sql/command.hpp"
#include "layers/sql/federation.hpp"
#include "layers/sql/tokens.hpp"
#include "layers/support/text.hpp"

namespace sql {
namespace {

using layers::field;
using namespace std::chrono_literals;

constexpr size_t kPartBytes = 128 << 10, kReplyBytesMax = 16 << 20, kIdleConnectionsMax = 8;
constexpr size_t kQuickRowsMax = 100, kQuickChecksMax = 400, kQuickRequestBytesMax = 512;
constexpr size_t kSummaryBytes = 192, kKeptDataBytesMax = 4096;
constexpr uint32_t kTasksMax = 8;

// A query that was tried for a single reply turned out to need a stream.
struct NotQuick : std::exception {};

// Writes rows as the JSON parts of a reply.
class Reply : public Sink {
 public:
  enum class Shape { kStream, kWhole, kQuick };

  Reply(const aspen::PluginCall& call, Query& query, Shape shape)
      : call_(call), query_(query), shape_(shape) {}

  void begin(const Strings& columns) {
    part_.reserve(2 * kSummaryBytes);
    part_ = R"({"columns":[)";
    for (const std::string& name : columns) append_json(part_, name), part_ += ',';
    part_.back() = ']';
    part_ += R"(,"rows":[)";
  }

  void row(Cells cells) override {
    if (++rows_ > query_.budget.rows && query_.budget.rows != 0) {
      throw Error(Code::kLimitExceeded, "the query gave more than its budget of " +
                                            std::to_string(query_.budget.rows) +
                                            " rows; add a LIMIT, or raise rows_max");
    }
    part_ += part_.back() == '[' ? "[" : ",[";
    for (const Cell& cell : cells) tagged_ |= append_json(part_, cell), part_ += ',';
    part_.back() = ']';
    if (part_.size() < kPartBytes) return;
    if (shape_ == Shape::kQuick) throw NotQuick();
    if (shape_ == Shape::kStream) return send({});
    if (part_.size() > kReplyBytesMax)
      throw Error(Code::kLimitExceeded, "the result exceeds 16 MiB; add a LIMIT, or call sql.stream");
  }

  void check() {
    if (shape_ == Shape::kQuick && (++checks_ > kQuickChecksMax || query_.rows_read > kQuickRowsMax))
      throw NotQuick();
    if (shape_ == Shape::kStream && part_.back() != '[' && Clock::now() - sent_ > 100ms) send({});
  }

  void finish(const Tally& tally) {
    const auto& revision = query_.snapshot.revision;
    std::string summary;
    summary.reserve(kSummaryBytes);
    summary.append(R"(,"summary":{"revision":)").append(revision ? std::to_string(*revision) : "null");
    summary.append(R"(,"rows":)").append(std::to_string(rows_));
    summary.append(R"(,"rows_read":)").append(std::to_string(query_.rows_read));
    summary.append(R"(,"cached":)").append(tally.cached ? "true" : "false");
    summary.append(R"(,"servers":)").append(tally.servers.empty() ? "[]" : Json(tally.servers).dump());
    summary.append(R"(,"slices":)").append(std::to_string(tally.slices));
    summary.append(R"(,"bytes_received":)").append(std::to_string(tally.bytes_received));
    send(summary += '}');
  }

 private:
  void send(std::string_view summary) {
    part_.append(std::exchange(tagged_, false) ? R"(],"tagged":true)" : "]").append(summary) += '}';
    const Clock::time_point began = Clock::now();
    aspen::Body body = aspen::json(std::move(part_));
    call_.send(body);
    part_ = std::move(body.data.assign(R"({"rows":[)"));
    sent_ = Clock::now();
    query_.extend(sent_ - began);
  }

  const aspen::PluginCall& call_;
  Query& query_;
  const Shape shape_;
  std::string part_;
  bool tagged_ = false;
  uint64_t rows_ = 0, checks_ = 0;
  Clock::time_point sent_ = Clock::now();
};

// Blanks out a leading EXPLAIN or EXPLAIN QUERY PLAN, so that errors keep their positions.
bool take_explain(std::string& text) {
  const std::vector<Token> tokens = tokenize(text, 1);
  if (tokens.empty() || tokens[0].text != "explain") return false;
  const std::vector<Token> more = tokenize(text, 3);
  const size_t end =
      more.size() == 3 && more[1].text == "query" && more[2].text == "plan" ? more[2].end : more[0].end;
  for (char& c : std::span(text).first(end)) c = c == '\n' ? c : ' ';
  return true;
}

// Parses a short request once, where request_of() checks it in a pass of its own. It cannot be nested deeply.
Json quick_request_of(const aspen::PluginCall& call) {
  Json request = call.data.size() <= kQuickRequestBytesMax ? Json::parse(call.data, nullptr, false) : Json();
  return request.is_object() ? std::move(request) : layers::request_of(call);
}

Federate federate_of(const std::string& word) {
  if (word == "auto") return Federate::kAuto;
  if (word == "always") return Federate::kAlways;
  if (word == "never") return Federate::kNever;
  throw aspen::BadRequest("`federate` must be auto, always or never", aspen::Applied::kNo);
}

template <class Parse>
auto parsed_setting(const aspen::PluginCall& start, const char* name, Parse parse) {
  try {
    return parse(start.setting(name));
  } catch (const aspen::UsageError& error) {
    throw Error(Code::kInvalidArgument, std::string("the setting ") + name + ": " + error.what());
  }
}

class Layer {
 public:
  explicit Layer(aspen::PluginCall& start)
      : node_(start.node),
        access_(Access::of(node_)),
        budget_{parsed_setting(start, "timeout", layers::parse_duration),
                parsed_setting(start, "rows_max", layers::parse_count),
                parsed_setting(start, "memory_max", layers::parse_size)},
        slice_rows_(std::max<uint64_t>(parsed_setting(start, "slice_rows", layers::parse_count), 1)),
        prefix_(start.setting("prefix")),
        servers_(node_.name_in_store(start.setting("service"))),
        cache_(parsed_setting(start, "cache_bytes", layers::parse_size)),
        queries_(start.metric("queries_total")),
        rows_read_(start.metric("rows_read_total")),
        cache_hits_(start.metric("cache_hits_total")),
        tasks_(start.metric("tasks_total")) {}

  void stream(aspen::PluginCall& call) { answer(call, Reply::Shape::kStream); }
  void query(aspen::PluginCall& call) { answer(call, Reply::Shape::kWhole); }
  void quick(aspen::PluginCall& call) {
    try {
      answer(call, Reply::Shape::kQuick);
    } catch (const NotQuick&) {
      call.send(aspen::json("null"));
    }
  }

  void serve(aspen::PluginCall&) {
    const std::lock_guard lock(server_mutex_);
    if (server_) return;
    const auto task = [this](aspen::Call& call) {
      ++tasks_;
      rows_read_ += serve_task(call, node_, access_, budget_, *borrow(), cache_);
    };
    server_ = node_.serve(servers_.service, task_methods(task),
                          {.concurrency_max = kTasksMax, .queue_max = kTasksMax, .grace = 1s});
  }

  aspen::Body keep(aspen::PluginCall& call) {
    const Json request = layers::request_of(call);
    const auto cause = layers::from_hex(field<std::string>(request, "cause"));
    const auto data = layers::from_hex(field<std::string>(request, "data"));
    if (!cause || !data) throw aspen::BadRequest("`cause` and `data` must be in hex", aspen::Applied::kNo);
    const auto links = call.wait(node_.daemon_verify({*cause}, {*data}));
    const aspen::CausalLink& link = links.at(0);
    if (!claimed_) call.claim_prefix(prefix_);
    claimed_ = true;
    const auto optional = [](const std::string& hash) { return hash.empty() ? Json() : Json(hash); };
    std::string kept;
    append_json(kept, data->size() <= kKeptDataBytesMax ? text_or_blob(*data) : Cell());
    const Json row = {{"parent", optional(link.parent)},
                      {"previous", optional(link.previous)},
                      {"daemon", link.daemon},
                      {"position", link.position},
                      {"number", link.index},
                      {"target", link.target},
                      {"data", Json::parse(kept)}};
    call.wait(node_.kv_cas(prefix_ + "lineage/" + link.hash, aspen::If::absent(), layers::json_text(row)));
    return layers::json_reply(link.hash);
  }

 private:
  struct GiveBack {
    void operator()(Connection* connection) const {
      std::unique_ptr<Connection> owned(connection);
      const std::lock_guard lock(layer->idle_mutex_);
      if (layer->idle_.size() < kIdleConnectionsMax) layer->idle_.push_back(std::move(owned));
    }
    Layer* layer;
  };

  std::unique_ptr<Connection, GiveBack> borrow() {
    std::unique_lock lock(idle_mutex_);
    if (idle_.empty()) return lock.unlock(), std::unique_ptr<Connection, GiveBack>(new Connection, {this});
    Connection* connection = idle_.back().release();
    idle_.pop_back();
    return {connection, {this}};
  }

  Budget budget_of(const aspen::PluginCall& call, const Json& request) const {
    aspen::Duration time = call.timeout != 0s ? aspen::kForever : budget_.time;
    if (request.contains("timeout_ms"))
      time = std::chrono::milliseconds(field<uint32_t>(request, "timeout_ms"));
    // Just before the call's own deadline, whose error could not name the source.
    const aspen::Duration left = call.timeout - std::min<aspen::Duration>(call.timeout / 8, 100ms);
    if (call.timeout != 0s && (time == 0s || left < time)) time = left;
    return {time, field(request, "rows_max", budget_.rows), field(request, "memory_max", budget_.memory)};
  }

  void explain(Connection& connection, const Statement& statement, bool federated, Reply& reply) {
    Strings lines = statement.plan;
    if (!federated) {
      lines.emplace_back("runs in the caller");
    } else if (const std::optional<SplitStatement> both = prepare_split(connection, statement)) {
      lines = both->partial->plan;
      lines.push_back("on servers, for each slice: " + both->partial->text);
      lines.push_back("in the caller: " + both->merge->text);
    } else {
      lines.emplace_back("runs on a server");
    }
    reply.begin({"plan"});
    for (const std::string& line : lines) reply.row(std::array{Cell(line)});
    reply.finish({});
  }

  void answer(aspen::PluginCall& call, Reply::Shape shape) {
    Json request = shape == Reply::Shape::kQuick ? quick_request_of(call) : layers::request_of(call);
    auto text = field<std::string>(request, "query");
    const bool explains = take_explain(text), caches = field(request, "cache", true);
    const Federate federate = federate_of(field<std::string>(request, "federate", "auto"));
    const auto connection = borrow();
    const std::shared_ptr<const Statement> statement = connection->prepare(text);
    const bool is_lookup =
        std::ranges::all_of(statement->scans, [](int scan) { return (scan & kScanLookup) != 0; });
    const bool required = federate == Federate::kAlways && is_portable(*statement);
    if (shape == Reply::Shape::kQuick && (!is_lookup || required)) return call.send(aspen::json("null"));

    Query query(node_, access_, budget_of(call, request), call.stop_token());
    query.lineage_prefix = prefix_;
    if (const auto revision = field<uint64_t>(request, "revision", 0)) query.snapshot.revision = revision;
    query.historic = query.snapshot.revision.has_value();
    query.brief = shape == Reply::Shape::kQuick;
    const auto find_servers = [&] {
      const bool wanted = required || (federate == Federate::kAuto && !is_lookup && is_portable(*statement));
      return wanted ? servers_.find(query, required) : std::vector<Servers::Server>();
    };
    Reply reply(call, query, shape);
    if (explains) return explain(*connection, *statement, !find_servers().empty(), reply);

    const Parameters parameters = statement->parameters_of(request["params"]);
    reply.begin(statement->columns);
    query.on_check = [&] { reply.check(); };
    Tally tally;
    const auto compute = [&](Sink& sink) {
      std::vector<Servers::Server> servers = find_servers();
      if (servers.empty() && !required) return connection->run(*statement, parameters, query, sink);
      run_federated({servers_.service, std::move(servers), required, caches, slice_rows_}, *connection,
                    *statement, parameters, query, sink, tally);
    };
    if (caches && !is_lookup) {
      tally.cached = cache_.answer(*statement, parameters, query, reply, compute);
    } else {
      compute(reply);
    }
    ++queries_, rows_read_ += query.rows_read, cache_hits_ += tally.cached ? 1 : 0;
    reply.finish(tally);
  }

  const aspen::Node node_;
  const Access access_;
  const Budget budget_;
  const uint64_t slice_rows_;
  const std::string prefix_;
  std::atomic<bool> claimed_ = false;
  Servers servers_;
  Cache cache_;
  const aspen::PluginMetric queries_, rows_read_, cache_hits_, tasks_;
  std::mutex idle_mutex_, server_mutex_;
  std::vector<std::unique_ptr<Connection>> idle_;
  std::optional<aspen::Server> server_;  // last, because its handlers use the rest
};

}  // namespace
}  // namespace sql

ASPEN_PLUGIN(aspen::Plugin<sql::Layer>("sql", "1.0.0", "query the cluster with SQL")
                 .setting("timeout", "60s", "the time budget of a query")
                 .setting("rows_max", "100000000", "the most rows that a query reads, or gives")
                 .setting("memory_max", "256MiB", "the memory budget of a query")
                 .setting("cache_bytes", "32MiB", "the size of the result cache")
                 .setting("slice_rows", "500000", "the rows that a server aggregates in one task")
                 .setting("service", "sql", "the RPC service of the servers")
                 .setting("prefix", "sql/", "where the causes of daemons' outputs are kept")
                 .stream("stream", &sql::Layer::stream, "run a query, and send its rows in parts")
                 .method("query", &sql::Layer::query, "run a query, and reply with all its rows")
                 .method("quick", &sql::Layer::quick, "like query for a small lookup; otherwise reply null")
                 .method("serve", &sql::Layer::serve, "start to run the queries of other nodes")
                 .method("keep", &sql::Layer::keep,
                         "store the cause of a daemon's output for the table lineage")
                 .metric("queries_total", "queries that this node completed")
                 .metric("rows_read_total", "rows that its queries and tasks read")
                 .metric("cache_hits_total", "queries that its cache answered")
                 .metric("tasks_total", "tasks that it ran for other nodes")
                 .command("sql", sql::run_command, "query the cluster with SQL"))
