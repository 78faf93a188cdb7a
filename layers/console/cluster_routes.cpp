// Members, peers, health, metrics, the inspector, locks, quotas and the audit log.
#include <set>
#include <sstream>

#include "layers/console/request.hpp"

namespace console {
namespace {

constexpr size_t kPingsMax = 32;

// The name of an enum's value. A later release may add values.
const char* name_in(auto value, std::initializer_list<const char*> names) {
  const auto index = static_cast<size_t>(value);
  return index < names.size() ? names.begin()[index] : "unknown";
}

Json session(const Request& r) {
  return {{"node", r.node.id()},
          {"store", r.node.store_name()},
          {"read_only", r.settings.read_only},
          {"can_sign", r.has_token && !r.settings.key.empty()}};
}

// Also for a ticket that may not use the request's store, so that it can find its own.
Json stores(const Request& r) {
  return page_json(
      json_list(r.wait(r.node.store("").store_list({r.timeout})),
                [](const aspen::StoreInfo& store) { return CONSOLE_FIELDS(store, name, replicas, nodes); }));
}

Json peers(const Request& r) {
  return page_json(json_list(r.wait(r.node.mesh_peers({r.timeout})), [](const aspen::Peer& peer) {
    Json made = CONSOLE_FIELDS(peer, id, addresses, tags, host, program, pid);
    made["state"] = name_in(peer.state, {"alive", "suspect", "failed", "left"});
    return made;
  }));
}

Json paths(const Request& r) {
  std::vector<std::pair<std::string, aspen::Op<aspen::Ping>>> pings;
  std::istringstream nodes(r.text("nodes"));
  for (std::string node; std::getline(nodes, node, ',');) {
    if (pings.size() == kPingsMax) bad_request("`nodes` may name at most " + std::to_string(kPingsMax));
    pings.emplace_back(node, r.node.mesh_ping(node, {r.timeout}));
  }
  return page_json(json_list(pings, [&r](const auto& one) -> Json {
    r.finish(one.second);
    const aspen::Result<aspen::Ping> ping = one.second.result();
    if (!ping) return {{"node", one.first}, {"path", "none"}, {"error", ping.error().what()}};
    Json made = CONSOLE_FIELDS(*ping, node, address, relays);
    made["path"] = name_in(ping->path, {"direct", "relayed", "local"});
    made["round_trip_ms"] = milliseconds(ping->round_trip);
    return made;
  }));
}

Json health(const Request& r) {
  const aspen::Health found = r.wait(r.node.health_check({r.timeout}));
  return {{"state", name_in(found.state, {"healthy", "degraded", "unhealthy"})},
          {"problems", found.problems}};
}

Json doctor(const Request& r) {
  return page_json(json_list(r.wait(r.node.health_diagnose({r.timeout})), [](const aspen::Finding& finding) {
    Json made = CONSOLE_FIELDS(finding, check, node, detail, remedy);
    made["verdict"] = name_in(finding.verdict, {"ok", "warning", "failure"});
    return made;
  }));
}

Json metrics(const Request& r) {
  std::set<std::string> wanted;
  std::istringstream names(r.text("names"));
  for (std::string name; std::getline(names, name, ',');) wanted.insert(name);
  const auto of_members = r.node.metrics_samples({.timeout = r.timeout, .of = "members"});
  const auto of_peers = r.node.metrics_samples({.timeout = r.timeout, .of = "peers"});
  Json nodes = Json::object();
  for (const auto* op : {&of_peers, &of_members}) {
    for (const aspen::MetricSample& sample : r.wait(*op)) {
      if (wanted.empty() || wanted.contains(sample.name))
        nodes[sample.node][sample.name][sample.label_value] = sample.value;
    }
  }
  return {{"nodes", std::move(nodes)}};
}

Json ready(const Request& r) {
  const auto began = std::chrono::steady_clock::now();
  r.wait(r.node.health_ready({r.timeout}));
  return {{"latency_ms", milliseconds(std::chrono::steady_clock::now() - began)}};
}

// By a row's id: whether it matches, or is above or below one that does.
std::vector<bool> matching(const std::vector<aspen::Activity>& rows, const std::string& prefix) {
  std::vector<bool> kept(rows.size() + 1);
  for (const aspen::Activity& row : rows) {
    kept[row.id] = kept[row.parent] || row.kind.starts_with(prefix) || row.name.starts_with(prefix) ||
                   row.object.starts_with(prefix) || row.program.starts_with(prefix);
  }
  for (size_t id = rows.size(); id > 0; --id) {
    if (kept[id]) kept[rows[id - 1].parent] = true;
  }
  return kept;
}

Json activities(const Request& r) {
  const std::string node = r.text("node"), own = r.node.id();
  const std::vector<aspen::Activity> rows =
      r.wait(r.node.store("").inspect({r.timeout, node.empty() ? "all" : node, r.flag("engine")}));
  const std::vector<bool> kept = matching(rows, r.text("prefix"));
  const uint64_t after = r.number("after");
  const size_t limit = r.limit();
  std::vector<int> depths{-1};  // by id
  Json items = Json::array();
  for (const aspen::Activity& row : rows) {
    depths.push_back(depths[row.parent] + 1);
    if (row.id <= after || !kept[row.id] || (node.empty() && row.node == own)) continue;
    if (items.size() == limit) return page_json(items, items.back()["id"]);
    Json& made = items.emplace_back(
        CONSOLE_FIELDS(row, id, parent, kind, name, object, store, awaits, caller, node, host, program, pid));
    made["depth"] = depths.back();
    made["task"] = row.task != 0 ? std::to_string(row.task) : "";
    made["age_ms"] = milliseconds(row.age);
    made["time_left_ms"] = milliseconds(row.time_left);
  }
  return page_json(std::move(items));
}

Json locks(const Request& r) {
  return page_by_name(r, "name", [&r](const std::string& after) {
    return json_list(r.wait(r.node.lock_list(r.text("prefix"), after, {r.timeout})), [](const auto& claim) {
      return CONSOLE_FIELDS(claim, name, kind, waiting, shared, permits, token, since_ms, node, host, program,
                            pid, holders, waiters);
    });
  });
}

Json quotas(const Request& r) {
  return page_json(json_list(r.wait(r.node.quota_list({r.timeout})), [](const aspen::Quota& quota) {
    Json made = CONSOLE_FIELDS(quota, bytes, bytes_max, keys, keys_max, counting);
    set_bytes(made, "prefix", quota.prefix);
    made["use"] = Json::object();
    for (const auto& [kind, bytes] : quota.use) made["use"][kind] = bytes;
    return made;
  }));
}

// Newest first. Entries of one revision stay on one page.
Json audit(const Request& r) {
  const std::vector<aspen::AuditEntry> entries = r.wait(r.node.audit_list({r.timeout}));
  const uint64_t before = r.number("after", UINT64_MAX);
  const size_t limit = r.limit();
  Json items = Json::array();
  for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
    if (entry->revision >= before) continue;
    if (items.size() >= limit && items.back()["revision"] != entry->revision)
      return page_json(items, items.back()["revision"]);
    items.push_back(CONSOLE_FIELDS(*entry, revision, by, ticket, action, target, detail, signers));
    items.back()["time_ms"] = entry->time_unix_ms;
  }
  return page_json(std::move(items));
}

}  // namespace

void add_cluster_routes(Routes& routes) {
  const auto status = [](const Request& r) { return layers::parse_json(r.wait(r.node.status({r.timeout}))); };
  routes.insert(routes.end(), {
                                  {"session", kReads, "", session},
                                  {"stores/list", kReads, "", stores},
                                  {"cluster/status", kReads, "", status},
                                  {"cluster/peers", kReads, "", peers},
                                  {"cluster/paths", kReads, "nodes", paths},
                                  {"cluster/health", kReads, "", health},
                                  {"cluster/ready", kReads, "", ready},
                                  {"cluster/doctor", kReads, "", doctor},
                                  {"cluster/metrics", kReads, "names?", metrics},
                                  {"inspector/list", kReads,
                                   "node? engine:flag? prefix? after:number? limit:number?", activities},
                                  {"locks/list", kReads, "prefix? after? limit:number?", locks},
                                  {"quotas/list", kReads, "", quotas},
                                  {"audit/list", kReads, "after:number? limit:number?", audit},
                              });
}

}  // namespace console
