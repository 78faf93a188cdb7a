#include "core/modules/placement/steering.h"

#include "core/module/ask.h"
#include "core/module/mirror.h"

namespace aspen::placement {
namespace {

Result<replicas::Kind*> find_kind(const Cluster& cluster, const std::string& name) {
  for (replicas::Kind* kind : replicas::kinds_of(cluster.node.modules())) {
    if (kind->noun == name) return kind;
  }
  return fail(Code::UNSUPPORTED, "this member has no groups of the kind '{}'; upgrade it", name);
}

// Without the nodes whose pins the balancer ignores. A follower may see a removed member as still leaving.
Pins pins_of(const Cluster& cluster, const kv::Record* row, uint64_t group) {
  Pins pins = row != nullptr ? codec::decode<Pins>(row->value, "pins").value_or(Pins()) : Pins();
  if (pins.group != group) return {group};
  const auto is_gone = [&](const NodeId& node) { return cluster.standing(node) >= Standing::leaving; };
  std::erase_if(pins.nodes, is_gone);
  if (pins.leader && is_gone(*pins.leader)) pins.leader.reset();
  return pins;
}

std::vector<NodeId> without(std::vector<NodeId> nodes, const std::vector<NodeId>& others) {
  std::erase_if(nodes, [&](const NodeId& node) { return std::ranges::count(others, node) > 0; });
  return nodes;
}

Result<> check_candidate(const Cluster& cluster, const NodeId& node) {
  const Standing standing = cluster.standing(node);
  if (standing == Standing::candidate) return {};
  return fail(Code::INVALID_ARGUMENT, "node {} can hold no replica, because it {}; see `aspen member list`",
              node.short_string(),
              standing == Standing::removed   ? "is no member"
              : standing == Standing::leaving ? "is being removed"
                                              : "has not caught up");
}

Result<Pins> changed(const Cluster& cluster, Pins pins, const replicas::Entry& entry, const Pin& request) {
  if (request.unpin) pins = {entry.group};
  if (!request.nodes.empty()) pins.nodes = request.nodes;
  if (request.leader) pins.leader = request.leader;
  for (const NodeId& node : request.nodes) ASPEN_CHECK(check_candidate(cluster, node));
  if (request.leader) ASPEN_CHECK(check_candidate(cluster, *request.leader));
  std::set<NodeId> all(pins.nodes.begin(), pins.nodes.end());
  if (pins.leader) all.insert(*pins.leader);
  if (all.size() <= entry.replicas) return pins;
  return fail(Code::INVALID_ARGUMENT,
              "{} '{}' has {} replicas, but {} nodes would be pinned{}; name fewer, or unpin it as well",
              request.kind, entry.name, entry.replicas, all.size(), pins.leader ? " with its leader" : "");
}

rt::Task<Result<>> audit(rt::Cx& cx, Cluster& cluster, const module::Caller& caller, const Pin& request,
                         const Pins& pins) {
  std::string detail;
  for (const NodeId& node : pins.nodes) detail += (detail.empty() ? "nodes " : " ") + node.short_string();
  if (pins.leader) detail += (detail.empty() ? "leader " : ", leader ") + pins.leader->short_string();
  module::AuditEvent event{request.kind + (detail.empty() ? "-unpin" : "-pin"), request.name, detail};
  return module::audit(cx, cluster.node.modules().get<module::Audit>(), caller, std::move(event));
}

// A leader of an earlier release refuses the area, in which there is nothing then.
bool is_from_old_leader(const Error& error) {
  return error.code == Code::PERMISSION_DENIED;
}

}  // namespace

rt::Task<Result<Reply>> list_groups(rt::Cx& cx, Cluster& cluster, module::Caller caller, List request) {
  ASPEN_CO_TRY(replicas::Kind * kind, find_kind(cluster, request.kind));
  ASPEN_CO_TRY(std::vector<replicas::Entry> entries, co_await kind->list(cx, false));
  const bool admin = caller.ticket.allows(crypto::Permission::admin, {});
  std::erase_if(entries, [&](const replicas::Entry& entry) {
    return entry.name <= request.after || !(admin || kind->shows(caller.ticket, entry.name));
  });
  if (entries.empty()) co_return Page{};
  if (entries.size() > kListPage) entries.resize(kListPage);
  const module::Span span{pins_key(request.kind, entries.front().name),
                          pins_key(request.kind, entries.back().name) + '\0'};
  Result<kv::RangeReply> rows = co_await module::read_span(cx, *cluster.context.store, span);
  if (!rows && is_from_old_leader(rows.error())) rows = kv::RangeReply();
  ASPEN_CO_CHECK(rows);
  ASPEN_CO_CHECK(co_await cluster.survey(cx));
  const Sightings sightings = cluster.sightings();
  Page page;
  std::vector<Measure> measures;
  for (replicas::Entry& entry : entries) {
    const Bytes key = pins_key(request.kind, entry.name);
    const auto row = std::ranges::lower_bound(rows->entries, key, {}, &kv::KeyRecord::key);
    Pins pins =
        pins_of(cluster, row != rows->entries.end() && row->key == key ? &row->record : nullptr, entry.group);
    Info info{.name = std::move(entry.name),
              .replicas = entry.is_placed() ? entry.replicas : static_cast<uint32_t>(entry.nodes.size()),
              .nodes = std::move(entry.nodes),
              .pinned_nodes = std::move(pins.nodes),
              .pinned_leader = pins.leader};
    if (const auto seen = sightings.find(entry.group);
        seen != sightings.end() && seen->second.led != nullptr) {
      info.leader = seen->second.leader;
      info.adding = without(info.nodes, seen->second.led->voters);
      info.removing = without(seen->second.led->voters, info.nodes);
      info.bytes = seen->second.led->bytes;
      info.lag = seen->second.lag;
    }
    measures.push_back({info.bytes, info.lag});
    page.groups.push_back({std::move(info)});
  }
  if (cluster.knows_lag(caller.node)) page.measures = std::move(measures);
  co_return std::move(page);
}

rt::Task<Result<Reply>> change_pins(rt::Cx& cx, Cluster& cluster, module::Caller caller, Pin request) {
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(replicas::Kind * kind, find_kind(cluster, request.kind));
  ASPEN_CO_TRY(const std::vector<replicas::Entry> entries, co_await kind->list(cx, false));
  const auto entry = std::ranges::find(entries, request.name, &replicas::Entry::name);
  if (entry == entries.end())
    co_return fail(Code::NOT_FOUND, "there is no {} '{}'", request.kind, request.name);
  const Bytes key = pins_key(request.kind, request.name);
  for (;;) {
    const Result<kv::GetReply> row = co_await cluster.context.store->get(cx, {key});
    if (!row && is_from_old_leader(row.error()))
      co_return fail(Code::UNSUPPORTED, "the leader runs a release without placement; upgrade all members");
    ASPEN_CO_CHECK(row);
    const kv::Record* before = row->record ? &*row->record : nullptr;
    ASPEN_CO_TRY(const Pins pins, changed(cluster, pins_of(cluster, before, entry->group), *entry, request));
    kv::Transaction change{
        .compares = {kv::mod_revision_is(key, before != nullptr ? before->mod_revision : 0)},
        .then = {{.key = key, .value = codec::encode(pins)}}};
    if (pins.nodes.empty() && !pins.leader) change.then = {{.kind = kv::Op::Kind::erase, .key = key}};
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await cluster.context.store->write(cx, std::move(change)));
    if (!reply.succeeded) continue;
    ASPEN_CO_CHECK(co_await audit(cx, cluster, caller, request, pins));
    co_return Done{};
  }
}

rt::Task<Result<std::vector<kv::Op>>> pass_pins(rt::Cx& cx, Cluster& cluster, Bytes key,
                                                std::pair<raft::GroupId, raft::GroupId> groups) {
  const Result<kv::GetReply> row = co_await cluster.context.store->get(cx, {key});
  if (!row && !is_from_old_leader(row.error())) co_return std::unexpected(row.error());
  if (!row || !row->record) co_return std::vector<kv::Op>();
  Pins pins = pins_of(cluster, &*row->record, groups.first);
  pins.group = groups.second;
  co_return std::vector<kv::Op>{{.key = key, .value = codec::encode(pins)}};
}

}  // namespace aspen::placement
