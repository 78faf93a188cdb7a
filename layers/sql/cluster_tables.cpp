// The tables that describe the cluster. Each is one of the engine's lists, which apply the ticket themselves.
#include "layers/sql/table.hpp"
#include "layers/support/text.hpp"

namespace sql {
namespace {

using aspen::Node;

// Fetches a list page by page.
class Listing : public Cursor {
 public:
  // Adds the rows that follow `after`, and changes `after` unless they were the last.
  using Fetch = void (*)(Listing&);

  Listing(Query& query, Pushdown pushdown, std::string source, size_t width, Fetch fetch)
      : query(query),
        node(query.node),
        pushdown(std::move(pushdown)),
        source_(std::move(source)),
        row_(width),
        fetch_(fetch) {}

  bool next() override {
    while (unread_.empty()) {
      if (ended_) return false;
      const std::string before = after;
      rows_.clear();
      fetch_(*this);
      ended_ = after == before;
      unread_ = rows_;
    }
    decode(unread_, row_);
    return true;
  }
  Cell cell(int column) const override { return row_[static_cast<size_t>(column)]; }

  void add(std::initializer_list<Cell> row) {
    if (row.size() != row_.size()) throw std::logic_error(source_ + " has another number of columns");
    query.count_read(1);
    encode(rows_, row);
  }
  template <class T>
  T wait(const aspen::Op<T>& op) {
    return query.wait(op, source_);
  }
  // Nothing if that name does not exist, cannot exist or is beyond the ticket.
  template <class T>
  std::optional<T> find(const aspen::Op<T>& op) {
    const std::optional<Code> code = [&]() -> std::optional<Code> {
      try {
        wait(op);
        return std::nullopt;
      } catch (const Error& error) {
        if (!op.done() || op.result()) throw;
        return error.code;
      }
    }();
    if (code == Code::kPermissionDenied) wait(node.health_ready());  // fails if the ticket was revoked
    if (code == Code::kNotFound || code == Code::kInvalidArgument || code == Code::kPermissionDenied ||
        code == Code::kWrongKind || code == Code::kLimitExceeded) {
      return std::nullopt;
    }
    return wait(op);
  }
  // The item that the first column's equality names, or else the next page.
  template <class Get, class List, class Item>
  std::vector<Item> page(Get get, List list, std::string Item::* name) {
    if (const auto wanted = pushdown.equal_text(0)) {
      std::optional<Item> item = find(get(*wanted));
      return item ? std::vector{*std::move(item)} : std::vector<Item>();
    }
    std::vector<Item> items = wait(list());
    if (!items.empty()) after = items.back().*name;
    return items;
  }

  Query& query;
  const Node& node;
  const Pushdown pushdown;
  std::string after;

 private:
  const std::string source_;
  std::vector<Cell> row_;
  const Fetch fetch_;
  std::string rows_;
  std::string_view unread_;
  bool ended_ = false;
};

Cell or_null(const std::string& text) {
  return text.empty() ? Cell() : Cell(text);
}
Cell or_null(std::integral auto number) {
  return number == 0 ? Cell() : Cell(number);
}
int64_t in_ms(aspen::Duration time) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(time).count();
}

void list_tables(Listing& out) {
  for (const Table& table : tables()) {
    std::string columns;
    for (const std::string& column : table.columns) {
      if (!column.ends_with(" hidden"))
        columns += (columns.empty() ? "" : ", ") + column.substr(0, column.find(' '));
    }
    if (!table.summary.empty()) out.add({table.name, table.summary, columns});
  }
}

void list_indexes(Listing& out) {
  for (const Json& index : Json::parse(out.wait(out.node.index_list()))) {
    const auto text = [&](const char* name) { return index.at(name).get<std::string>(); };
    out.add({text("name"), layers::from_hex(text("prefix_hex")).value(), text("extractor"), text("state")});
  }
}

void list_leases(Listing& out) {
  for (const aspen::Lease& lease :
       out.wait(out.node.lease_list(out.after.empty() ? 0 : std::stoull(out.after)))) {
    out.add({lease.id, in_ms(lease.ttl), in_ms(lease.remaining), lease.keys});
    out.after = std::to_string(lease.id);
  }
}

void list_logs(Listing& out) {
  const auto get = [&](const std::string& name) { return out.node.event_log_get(name); };
  for (const auto& log :
       out.page(get, [&] { return out.node.event_log_list(out.after); }, &aspen::LogInfo::name)) {
    const auto known = [&](uint64_t number) { return log.leader.empty() ? Cell() : Cell(number); };
    out.add({log.name, log.id, known(log.first), known(log.end), known(log.bytes), log.replicas,
             or_null(log.leader), layers::json_text(log.nodes)});
  }
}

// The engine describes a missing queue as an empty one, so there is no lookup by name.
void list_queues(Listing& out) {
  for (const aspen::QueueInfo& queue : out.wait(out.node.queue_list(out.after))) {
    out.add({queue.name, queue.ready, queue.delayed, queue.blocked, queue.in_flight, queue.dead, queue.bytes,
             queue.takers, queue.put, queue.acked});
    out.after = queue.name;
  }
}

std::vector<aspen::JobsInfo> job_page(Listing& out, const std::string& state, const Interval& submitted) {
  const aspen::JobsFindOptions options{
      .since_ms = std::max<int64_t>(submitted.low, 0),
      .before_ms = submitted.high == INT64_MAX ? 0 : std::max<int64_t>(submitted.high + 1, 1)};
  const std::string kind = out.pushdown.equal_text(1).value_or("");
  if (kind.empty() && state.empty()) {
    return out.page([&](const std::string& id) { return out.node.jobs_get(id); },
                    [&] { return out.node.jobs_find("", "", out.after, options); }, &aspen::JobsInfo::id);
  }
  auto jobs =
      out.find(out.node.jobs_find(kind, state, out.after, options)).value_or(std::vector<aspen::JobsInfo>());
  if (!jobs.empty()) out.after = jobs.back().id;
  return jobs;
}

void list_jobs(Listing& out) {
  for (const auto& job :
       job_page(out, out.pushdown.equal_text(2).value_or(""), integer_interval(out.pushdown, 3))) {
    out.add({job.id, job.kind, job.state, job.submitted_ms, or_null(job.started_ms), or_null(job.finished_ms),
             job.attempt, job.attempts_max, job.priority, layers::json_text(job.tags), job.percent,
             or_null(job.note), or_null(job.error), or_null(job.worker)});
  }
}

// The engine keeps the failed attempts, and the latest one is part of the job.
void list_attempts(Listing& out) {
  for (const aspen::JobsInfo& job : job_page(out, "", {})) {
    bool latest_failed = false;
    if (job.attempt > 1 || (job.attempt == 1 && job.state != "succeeded")) {
      for (const auto& one :
           out.find(out.node.jobs_failures(job.id)).value_or(std::vector<aspen::JobsFailure>())) {
        latest_failed = one.attempt == job.attempt;
        out.add({job.id, job.kind, one.attempt, "failed", latest_failed ? or_null(job.started_ms) : Cell(),
                 one.time_ms, or_null(one.worker), or_null(one.error), or_null(one.trace)});
      }
    }
    if (job.attempt == 0 || latest_failed) continue;
    out.add({job.id,
             job.kind,
             job.attempt,
             job.state,
             or_null(job.started_ms),
             or_null(job.finished_ms),
             or_null(job.worker),
             job.state == "failed" ? or_null(job.error) : Cell(),
             {}});
  }
}

void list_job_kinds(Listing& out) {
  for (const aspen::JobsKindInfo& kind : out.wait(out.node.jobs_kinds(out.after))) {
    out.add({kind.name, kind.blocked, kind.delayed, kind.ready, kind.running, kind.succeeded, kind.failed,
             kind.cancelled, kind.workers, kind.paused});
    out.after = kind.name;
  }
}

void list_daemons(Listing& out) {
  const auto get = [&](const std::string& name) { return out.node.daemon_get(name); };
  for (const auto& one :
       out.page(get, [&] { return out.node.daemon_list(out.after); }, &aspen::DaemonInfo::name)) {
    out.add({one.name, one.kind, or_null(one.host), one.phase, one.epoch, one.version, or_null(one.group),
             or_null(one.parent), layers::json_text(one.subscriptions), or_null(one.exit_reason),
             or_null(one.problem)});
  }
}

void list_locks(Listing& out) {
  for (const aspen::LockClaim& claim : out.wait(out.node.lock_list("", out.after))) {
    out.add({claim.name, claim.kind, claim.waiting, claim.shared, claim.permits, claim.token, claim.since_ms,
             claim.node, claim.host, claim.program, claim.pid});
    out.after = claim.name;
  }
}

void list_blobs(Listing& out) {
  const auto get = [&](const std::string& digest) { return out.node.blob_stat(digest); };
  for (const auto& blob :
       out.page(get, [&] { return out.node.blob_list(out.after); }, &aspen::BlobInfo::digest)) {
    out.add({blob.digest, blob.size, blob.replicas, layers::json_text(blob.holders),
             layers::json_text(blob.pins), or_null(blob.location)});
  }
}

void list_peers(Listing& out) {
  constexpr std::array kStates = {"alive", "suspect", "failed", "left"};
  for (const aspen::Peer& peer : out.wait(out.node.mesh_peers())) {
    const auto state = static_cast<size_t>(peer.state) - static_cast<size_t>(aspen::PeerState::kAlive);
    out.add({peer.id, kStates.at(state), peer.host, peer.program, peer.pid, layers::json_text(peer.addresses),
             layers::json_text(peer.tags), peer.capabilities, or_null(peer.round_trip.count() / 1000)});
  }
}

void list_services(Listing& out) {
  for (const aspen::ServiceInfo& service : out.wait(out.node.rpc_services())) {
    for (const std::string& provider : service.providers)
      out.add({service.name, provider, layers::json_text(service.methods)});
  }
}

void list_endpoints(Listing& out) {
  Strings prefixes;
  for (const auto& one : out.wait(out.node.ticket_prefixes(out.node.name_in_store("coordinate"))))
    prefixes.push_back(one.prefix);
  for (const Range& range : allowed_ranges(prefixes, "coordinate")) {
    for (const auto& one :
         out.wait(out.node.registry_lookup_prefix(range.start, {.include_unhealthy = true})))
      out.add({one.service, one.address, one.healthy, layers::json_text(one.metadata)});
  }
}

void list_audit(Listing& out) {
  for (const aspen::AuditEntry& entry : out.wait(out.node.audit_list())) {
    out.add({entry.revision, entry.time_unix_ms, entry.by, or_null(entry.ticket), entry.action, entry.target,
             entry.detail, layers::json_text(entry.signers)});
  }
}

// In `columns`, # marks the integers.
Table listed(const std::string& name, const char* summary, std::string_view columns, Listing::Fetch fetch,
             std::map<int, std::string> operators = {}) {
  Table table{.name = name, .summary = summary, .columns = {}, .operators = std::move(operators), .open = {}};
  while (!columns.empty()) {
    const std::string word(columns.substr(0, columns.find(' ')));
    table.columns.push_back(word[0] == '#' ? word.substr(1) + " integer" : word + " text");
    columns.remove_prefix(std::min(word.size() + 1, columns.size()));
  }
  if (table.operators.contains(0)) table.lookup = {0};
  table.open = [name, fetch, width = table.columns.size()](Query& query, const Pushdown& pushdown) {
    return std::make_unique<Listing>(query, pushdown, "the table " + name, width, fetch);
  };
  return table;
}

}  // namespace

std::vector<Table> cluster_tables() {
  const std::map<int, std::string> by_name = {{0, "e"}};
  return {
      listed("tables", "these tables", "name summary columns", list_tables),
      listed("indexes", "the indexes of the store", "name prefix extractor state", list_indexes),
      listed("leases", "the leases of the store", "#id #ttl_ms #remaining_ms #keys", list_leases),
      listed("logs", "event logs", "name #id #first_offset #end_offset #bytes #replicas leader nodes",
             list_logs, by_name),
      listed("queues", "work queues",
             "name #ready #delayed #blocked #in_flight #dead #bytes #takers #put #acked", list_queues),
      listed("jobs", "jobs",
             "id kind state #submitted_ms #started_ms #finished_ms #attempts #attempts_max #priority tags "
             "#percent "
             "note error worker",
             list_jobs, {{0, "e"}, {1, "e"}, {2, "e"}, {3, "elLgG"}}),
      listed("job_attempts", "each job's latest attempt and last 20 failed ones",
             "job kind #attempt state #started_ms #finished_ms worker error trace", list_attempts,
             {{0, "e"}, {1, "e"}}),
      listed("job_kinds", "the counts of each kind of job",
             "name #blocked #delayed #ready #running #succeeded #failed #cancelled #workers #paused",
             list_job_kinds),
      listed("daemons", "daemons",
             "name kind host phase #epoch #version supervisor parent subscriptions exit_reason problem",
             list_daemons, by_name),
      listed("locks", "holders and waiters of locks, semaphores and elections",
             "name kind #waiting #shared #permits #token #since_ms node host program #pid", list_locks),
      listed("blobs", "blobs", "digest #size #replicas holders pins location", list_blobs, by_name),
      listed("peers", "the nodes of the mesh",
             "id state host program #pid addresses tags capabilities #round_trip_us", list_peers),
      listed("services", "the providers of RPC services", "name provider methods", list_services),
      listed("endpoints", "the service registry", "service address #healthy metadata", list_endpoints),
      listed("audit", "the audit log", "#revision #time_ms node ticket action target detail signers",
             list_audit),
  };
}

}  // namespace sql
