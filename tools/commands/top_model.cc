#include "tools/commands/top_model.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <numeric>

namespace aspen::tools {
namespace {

constexpr std::string_view kStoreMark = "@store=";
constexpr std::string_view kLeaderPrefix = "stores_";
constexpr std::string_view kOtherSeries = "(all others)";

// Rows keep their trend from the previous table. The busiest come first, after those in trouble.
void continue_trends(TopTable& table, const TopTable& before, bool by_rate) {
  std::map<std::string, std::deque<double>> trends;
  for (const TopRow& row : before.rows) trends[row.name] = row.trend;
  for (TopRow& row : table.rows) {
    row.trend = trends[row.name];
    row.trend.push_back(row.rate);
    if (row.trend.size() > kTrendLength) row.trend.pop_front();
  }
  std::ranges::sort(table.rows, {}, [by_rate](const TopRow& row) {
    return std::tuple(!row.alarm, by_rate ? -std::reduce(row.trend.begin(), row.trend.end()) : 0, row.name);
  });
}

}  // namespace

NameInStore NameInStore::split(std::string_view text) {
  const size_t mark = text.find(kStoreMark);
  if (mark == std::string_view::npos) return {std::string(text), ""};
  return {std::string(text.substr(0, mark)), std::string(text.substr(mark + kStoreMark.size()))};
}

std::string NameInStore::text() const {
  return store.empty() ? name : fmt::format("{}{}{}", name, kStoreMark, store);
}

// A store's name may have slashes too, so the longest that fits is taken.
NameInStore TopModel::of_leader(const std::string& label) const {
  if (label == kOtherSeries) return {label, store_.empty() ? "*" : store_};
  size_t length = label.find('/');
  for (const std::string& store : stores_) {
    if (label.starts_with(store + '/')) length = std::max(length, store.size());
  }
  return {label.substr(length + 1), label.substr(0, length)};
}

std::optional<std::string> TopModel::row_name(const NameInStore& name) const {
  if (store_.empty()) return name.text();
  return name.store == store_ ? std::optional(name.name) : std::nullopt;
}

void TopModel::set_peers(std::span<const aspen_peer_t* const> peers, std::string_view self) {
  peers_.clear();
  for (const aspen_peer_t* peer : peers) {
    if (peer->id == self) continue;
    peers_[peer->id] = {peer->state, peer->addresses_count > 0 ? peer->addresses[0] : "",
                        fmt::format("{}", fmt::join(peer->tags, peer->tags + peer->tags_count, ","))};
  }
}

void TopModel::set_problems(std::span<const std::pair<NameInStore, const aspen_daemon_info_t*>> daemons) {
  problems_.clear();
  for (const auto& [name, info] : daemons) {
    if (*info->problem == '\0') continue;
    problems_.push_back({row_name(name).value_or(name.name),
                         {info->phase, static_cast<double>(info->version), info->problem},
                         0,
                         true});
  }
}

std::vector<NameInStore> TopModel::troubled_daemons() {
  constexpr size_t kTroubledMax = 64;
  std::vector<NameInStore> names;
  for (const auto& [name, one] : total("daemon_problem")) names.push_back({name, ""});
  for (const auto& [label, one] : total("stores_daemon_problem")) {
    if (label != kOtherSeries) names.push_back(of_leader(label));
  }
  std::erase_if(names, [this](const NameInStore& name) { return !row_name(name); });
  names.resize(std::min(names.size(), kTroubledMax));
  return names;
}

void TopModel::update(std::span<const aspen_metric_sample_t* const> samples) {
  std::map<std::string, Metrics> before = std::exchange(nodes_, {});
  for (const aspen_metric_sample_t* one : samples)
    nodes_[one->node][one->name][one->label_value].value = one->value;
  for (auto& [node, metrics] : nodes_) {
    // By the node's own clock, so a late answer distorts no rate, and a restart shows as none.
    const double then = sum(before[node]["node_uptime_ns"]).value;
    const double seconds = (sum(metrics["node_uptime_ns"]).value - then) / 1e9;
    if (then == 0 || seconds <= 0) continue;
    for (auto& [name, series] : metrics) {
      for (auto& [item, now] : series)
        now.rate = std::max(now.value - before[node][name][item].value, 0.0) / seconds;
    }
  }
  const std::vector<TopTable> old = std::exchange(
      tables,
      {members(), peers(), channels(), services(), queues(), daemons(), migrations(), problems(), jobs()});
  for (size_t i = 0; i < old.size(); ++i) continue_trends(tables[i], old[i], i > 0);
}

TopModel::Reading TopModel::sum(const Series& series) {
  Reading all;
  for (const auto& [item, one] : series) all = {all.value + one.value, all.rate + one.rate};
  return all;
}

TopModel::Series TopModel::total(const std::string& metric) {
  Series all;
  for (auto& [node, metrics] : nodes_) {
    for (const auto& [item, one] : metrics[metric])
      all[item] = {all[item].value + one.value, all[item].rate + one.rate};
  }
  return all;
}

double TopModel::nodes_with(const std::string& metric, const std::string& name) {
  return std::ranges::count_if(nodes_, [&](auto& node) { return node.second[metric].contains(name); });
}

TopTable TopModel::members() {
  TopTable table{"MEMBERS", {{"ROLE", 11, true}, {"LAG", 5}, {"SYNC ms", 7}, {"REQ/s", 7}}};
  Series lags;
  std::string leader;
  size_t up = 0;
  for (auto& [node, metrics] : nodes_) {
    if (!metrics["up"].contains("member") || !metrics["node_role"].contains("leader")) continue;
    lags = metrics["raft_member_lag_entries"];
    leader = fmt::format("leader {:.8}, term {}, {:.0f} commits/s", node, sum(metrics["raft_term"]).value,
                         sum(metrics["raft_commit_index"]).rate);
  }
  for (auto& [node, metrics] : nodes_) {
    if (!metrics["up"].contains("member")) continue;
    std::string role = metrics["node_role"].empty() ? "unreachable" : metrics["node_role"].begin()->first;
    if (sum(metrics["disk_trouble"]).value > 0) role = "disk fault";
    const bool down = role == "unreachable" || role == "stopped";
    const double syncs = sum(metrics["disk_sync_ns_count"]).rate,
                 rate = sum(metrics["store_requests_total"]).rate;
    TopRow row{fmt::format("{:.8} {}", node, peers_[node].address),
               {role, lags[node.substr(0, 8)].value, "-", rate},
               rate,
               down || role == "disk fault"};
    if (leader.empty()) row.cells[1] = "-";
    if (syncs > 0) row.cells[2] = sum(metrics["disk_sync_ns_sum"]).rate / syncs / 1e6;
    table.rows.push_back(row);
    up += down ? 0 : 1;
  }
  double unavailable = 0;
  for (auto& [node, metrics] : nodes_)
    unavailable = std::max(unavailable, sum(metrics["copies_unavailable"]).value);
  alarm = leader.empty() || up < table.rows.size() || unavailable > 0;
  summary =
      fmt::format("{} of {} members up, {}", up, table.rows.size(), leader.empty() ? "NO LEADER" : leader);
  if (unavailable > 0) summary += fmt::format(", stores and logs with NO QUORUM: {}", unavailable);
  return table;
}

TopTable TopModel::peers() {
  constexpr const char* kStates[] = {"alive", "suspect", "failed"};
  TopTable table{"PEERS", {{"STATE", 17, true}, {"DAEMONS", 7}, {"OPS/s", 7}}};
  for (const auto& [node, peer] : peers_) {
    Metrics& metrics = nodes_[node];
    if (peer.state == ASPEN_PEER_STATE_LEFT || metrics["up"].contains("member")) continue;
    double rate = 0;
    for (const char* work : {"channels_published_total", "channels_delivered_total",
                             "rpc_calls_started_total", "rpc_served_total", "daemon_events_total"}) {
      rate += sum(metrics[work]).rate;
    }
    table.rows.push_back({fmt::format("{:.8} {}", node, peer.tags.empty() ? peer.address : peer.tags),
                          {kStates[peer.state], sum(metrics["daemon_running"]).value, rate},
                          rate,
                          peer.state != ASPEN_PEER_STATE_ALIVE});
  }
  return table;
}

TopTable TopModel::channels() {
  TopTable table{"CHANNELS", {{"SENT", 9}, {"RECV/s", 7}, {"SENT/s", 7}}};
  Series sent = total("channels_sent_total"), received = total("channels_received_total");
  for (const auto& [name, one] : received) sent.try_emplace(name);
  for (const auto& [name, one] : sent)
    table.rows.push_back({name, {one.value, received[name].rate, one.rate}, one.rate});
  return table;
}

TopTable TopModel::services() {
  TopTable table{"SERVICES", {{"NODES", 7}, {"ACTIVE", 9}, {"FAIL/s", 7}, {"CALLS/s", 7}}};
  Series served = total("rpc_served_total"), failed = total("rpc_failed_total");
  for (const auto& [name, active] : total("rpc_active")) {
    table.rows.push_back(
        {name,
         {nodes_with("rpc_active", name), active.value, failed[name].rate, served[name].rate},
         served[name].rate});
  }
  return table;
}

TopModel::Metrics TopModel::stored() {
  const auto best = std::ranges::max_element(nodes_, {}, [](auto& node) {
    return std::pair(node.second["up"].contains("member"), sum(node.second["raft_applied_index"]).value);
  });
  Metrics all = best != nodes_.end() && store_.empty() ? best->second : Metrics();
  for (const auto& [node, metrics] : nodes_) {
    for (const auto& [metric, series] : metrics) {
      if (!metric.starts_with(kLeaderPrefix)) continue;
      for (const auto& [label, one] : series) {
        const std::optional<std::string> name = row_name(of_leader(label));
        if (!name) continue;
        // Two members report a store for a moment when its leader changes.
        Reading& known = all[metric.substr(kLeaderPrefix.size())][*name];
        known = label == kOtherSeries ? Reading{known.value + one.value, known.rate + one.rate} : one;
      }
    }
  }
  return all;
}

TopTable TopModel::queues() {
  TopTable table{"QUEUES", {{"READY", 7}, {"IN FLIGHT", 9}, {"DEAD", 7}, {"ACKS/s", 7}}};
  Metrics metrics = stored();
  for (const auto& [name, ready] : metrics["queues_ready"]) {
    const double rate = metrics["queues_acked_total"][name].rate;
    const double dead = metrics["queues_dead"][name].value;
    table.rows.push_back(
        {name, {ready.value, metrics["queues_in_flight"][name].value, dead, rate}, rate, dead > 0});
  }
  return table;
}

TopTable TopModel::jobs() {
  TopTable table{
      "JOBS", {{"WORKERS", 7}, {"READY", 7}, {"RUNNING", 7}, {"FAILED", 7}, {"DONE/s", 7}}, {}, true};
  Metrics metrics = stored();
  for (const auto& [kind, ready] : metrics["jobs_ready"]) {
    const double rate = metrics["jobs_succeeded_total"][kind].rate;
    const double failed = metrics["jobs_failed_retained"][kind].value;
    const bool unserved = metrics["jobs_without_worker"][kind].value > 0;
    TopRow row{kind,
               {metrics["jobs_kind_workers"][kind].value, ready.value, metrics["jobs_running"][kind].value,
                failed, rate},
               rate,
               failed > 0 || unserved};
    if (metrics["jobs_paused"][kind].value > 0) row.name += " (paused)";
    table.rows.push_back(std::move(row));
  }
  return table;
}

TopTable TopModel::daemons() {
  TopTable table{"DAEMONS", {{"NODES", 9}, {"RUNNING", 7}, {"EVENT/s", 7}}};
  Series events = total("daemon_events_total");
  for (const auto& [kind, running] : total("daemon_running")) {
    const std::optional<std::string> name = row_name(NameInStore::split(kind));
    if (!name) continue;
    table.rows.push_back(
        {*name, {nodes_with("daemon_running", kind), running.value, events[kind].rate}, events[kind].rate});
  }
  return table;
}

TopTable TopModel::migrations() {
  constexpr const char* kPhases[] = {"-", "snapshot", "transfer", "restore", "replay", "cutover", "complete"};
  TopTable table{"MIGRATIONS", {{"FROM", 8, true}, {"PHASE", 8, true}, {"DONE", 7}, {"DONE/s", 7}}};
  for (auto& [node, metrics] : nodes_) {
    for (const auto& [daemon, phase] : metrics["daemon_migrating"]) {
      const std::optional<std::string> name = row_name(NameInStore::split(daemon));
      if (!name) continue;
      const size_t index = phase.value < std::size(kPhases) ? static_cast<size_t>(phase.value) : 0;
      table.rows.push_back({*name, {node.substr(0, 8), kPhases[index], "", ""}});
    }
  }
  const Reading done = sum(total("daemon_migrations_total"));
  if (done.value > 0) table.rows.push_back({"(completed)", {"", "", done.value, done.rate}, done.rate});
  return table;
}

TopTable TopModel::problems() {
  TopTable table{"PROBLEMS", {{"PHASE", 10, true}, {"VERSION", 7}, {"PROBLEM", 0, true}}, problems_, true};
  for (const auto& [metric, phase] :
       {std::pair("copies_unavailable_object", "no quorum"), std::pair("copies_lost_object", "lost")}) {
    for (const auto& [object, one] : total(metric)) {
      if (object.starts_with("store ") || object == "further stores")
        table.rows.push_back({object, {phase, 0.0, "its queues and jobs are not shown"}, 0, true});
    }
  }
  return table;
}

}  // namespace aspen::tools
