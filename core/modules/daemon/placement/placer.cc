#include "core/modules/daemon/placement/placer.h"

#include "core/base/hash.h"
#include "core/base/utf8.h"

namespace aspen::daemon {

rt::Task<Result<Rules>> read_rules(rt::Cx& cx, module::SystemStore& store) {
  ASPEN_CO_TRY(const kv::RangeReply rows,
               co_await read_span(cx, store, Span::prefix(module::Area::placement, {})));
  Rules rules;
  for (const auto& [key, row] : rows.entries) rules.apply(key.substr(1), &row);
  co_return rules;
}

rt::Task<Result<Report>> consult(rt::Cx& cx, Services& services, NodeId node, std::string name,
                                 Command question, DurationNs timeout) {
  Answer answer;
  const auto ask = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(answer, co_await services.links.ask(task, node, name, question));
    co_return Result<>();
  };
  const Result<> asked = co_await within(cx, timeout, ask);
  if (const auto* report = std::get_if<Report>(&answer)) co_return *report;
  if (!asked && !asked.error().retryable()) co_return std::unexpected(asked.error());
  co_return fail(Code::UNAVAILABLE, "node {} does not answer", node.short_string());
}

Peers Placer::providers(const Record& record) const {
  return services_.mesh.providers(mesh::OfferKind::daemon_kind, record.kind);
}

std::optional<NodeId> Placer::writer_of(const std::string& name, const Record& record) const {
  const auto wrote = [&](const mesh::Peer* peer) {
    return offer_of(*peer, record.kind).version == record.notes.version;
  };
  const mesh::Peer* self = services_.mesh.peer(services_.id());
  if (record.epoch == 0 || record.notes.paused || record.notes.accepted || self == nullptr || wrote(self))
    return {};
  for (const mesh::Peer* peer : eligible(providers(record), name, record, rules_).value_or(Peers())) {
    if (wrote(peer) && peer->id() != record.host) return peer->id();
  }
  return {};
}

// A restart prefers the version that wrote the log, and a migration none before it. Ties are broken by a
// hash, so all hosts agree. A new daemon prefers its caller.
Result<Rank> Placer::shortlist(const std::string& name, const Record& record,
                               const std::optional<NodeId>& wanted, const Rules& rules) const {
  Peers peers = providers(record);
  std::erase_if(peers, [&](const mesh::Peer* peer) {
    return wanted ? peer->id() != *wanted : peer->id() == record.host;
  });
  if (wanted && peers.empty()) {
    return fail(Code::NOT_FOUND, "node {} is not running or has not registered the daemon kind {}",
                wanted->short_string(), aspen::quoted(record.kind, module::kNameBytesMax));
  }
  ASPEN_TRY(peers, eligible(peers, name, record, rules));
  std::map<std::pair<std::tuple<mesh::State, bool, bool>, Hash>, NodeId> ordered;
  for (const mesh::Peer* peer : peers) {
    const bool preferred = record.host == NodeId() && peer->id() == services_.id();
    const KindOffer offer = offer_of(*peer, record.kind);
    const bool unsuited = record.phase == Phase::recovering && record.epoch != 0
                              ? offer.version != record.notes.version
                              : offer.version < record.notes.version;
    ordered[{{peer->state, offer.failing, unsuited && !ASPEN_MUTANT("daemon-restarts-on-any-version")},
             preferred ? Hash{} : hash("aspen placement", {name, peer->id().view()})}] = peer->id();
  }
  Rank request{record.kind, record.policy.group, record.policy.placement.spread};
  for (const auto& [order, id] : ordered) {
    if (order.first == ordered.begin()->first.first && request.candidates.size() < kCandidatesMax)
      request.candidates.push_back(id);
  }
  return request;
}

rt::Task<Result<NodeId>> Placer::choose(rt::Cx& cx, std::string name, Record record,
                                        std::optional<NodeId> wanted, bool forced, std::set<NodeId> tried) {
  ASPEN_CO_CHECK(check_placement(record.policy.placement));
  ASPEN_CO_TRY(Rules rules, co_await read_rules(cx, *services_.node.store));
  if (forced) rules.freeze.reset();
  if (record.epoch != 0 && record.phase < Phase::recovering)
    record.reads = {record.notes.version};  // it migrates
  for (const NodeId& node : tried) rules.nodes[node] = NodeState::cordoned;
  if (!shortlist(name, record, wanted, rules)) ASPEN_CO_CHECK(co_await services_.mesh.sync(cx));
  ASPEN_CO_TRY(const Rank request, shortlist(name, record, wanted, rules));
  const std::vector<NodeId>& hosts = request.candidates;
  if (hosts.size() == 1) co_return hosts[0];
  const NodeId judge = ready_ ? services_.id() : std::ranges::min(hosts);
  const Result<Report> report = co_await consult(cx, services_, judge, name, request);
  if (report && report->number < hosts.size()) co_return hosts[report->number];
  co_return hosts[hosts[0] == judge ? 1 : 0];
}

rt::Task<Result<>> Placer::explain(rt::Cx& cx, std::string name, Record record) {
  ASPEN_CO_TRY(const Rules rules, co_await read_rules(cx, *services_.node.store));
  if (const Peers peers = providers(record); !peers.empty())
    ASPEN_CO_CHECK(eligible(peers, name, record, rules));
  ASPEN_CO_TRY(const std::string conflict, co_await version_conflict(cx, name, record));
  co_return conflict.empty() ? Result<>() : fail(Code::UNAVAILABLE, "{}", conflict);
}

rt::Task<Result<std::string>> Placer::version_conflict(rt::Cx& cx, std::string name, Record record) {
  const auto is_writer = [&](const mesh::Peer* peer) {
    return offer_of(*peer, record.kind).version == record.notes.version &&
           snapshot_version(record) <= record.notes.version;
  };
  if (std::ranges::all_of(providers(record), is_writer)) co_return "";
  ASPEN_CO_TRY(const Rules rules, co_await read_rules(cx, *services_.node.store));
  ASPEN_CO_TRY(const Reads reads, co_await services_.storage(name).reads_of_restart(cx, record));
  const Result<Peers> otherwise_fit = eligible(providers(record), name, record, rules);
  record.reads = reads;
  if (!otherwise_fit || eligible(*otherwise_fit, name, record, rules)) co_return "";
  const mesh::Peer& host = *otherwise_fit->front();
  co_return fmt::format(
      "host {} {}; start a host of that version or a compatible one, or run `aspen daemon accept`",
      host.id().short_string(), check_guard(host, record).error().message);
}

rt::Task<Result<std::optional<NodeId>>> Placer::better_host(rt::Cx& cx, std::string name, Record record) {
  ASPEN_CO_TRY(const Rules rules, co_await read_rules(cx, *services_.node.store));
  // Its own host is the first, and so wins a tie. A cordoned one keeps its daemons.
  const Peers peers = eligible(providers(record), name, record, rules).value_or(Peers());
  if (std::ranges::count(peers, record.host, &mesh::Peer::id) == 0) co_return std::nullopt;
  Rank request{record.kind, record.policy.group, record.policy.placement.spread, {record.host}};
  for (const mesh::Peer* peer : peers) {
    const KindOffer offer = offer_of(*peer, record.kind);
    if (peer->id() != record.host && peer->state == mesh::State::alive && !offer.failing &&
        offer.version == record.notes.version && request.candidates.size() < kCandidatesMax)
      request.candidates.push_back(peer->id());
  }
  const std::vector<NodeId>& hosts = request.candidates;
  if (hosts.size() == 1) co_return std::nullopt;
  ASPEN_CO_TRY(const Report best,
               co_await consult(cx, services_, std::ranges::min(hosts), name, request, kReservationTime));
  co_return best.number == 0 || best.number >= hosts.size() ? std::nullopt
                                                            : std::optional(hosts[best.number]);
}

Answer Placer::rank(const std::string& name, const Rank& request) {
  Peers peers;
  std::vector<size_t> indexes;
  for (size_t i = 0; i < request.candidates.size(); ++i) {
    if (const mesh::Peer* peer = services_.mesh.peer(request.candidates[i])) {
      peers.push_back(peer);
      indexes.push_back(i);
    }
  }
  if (peers.empty()) return Report{};
  return Report{
      indexes[loads_.choose(name, request, peers, services_.mesh.catalog(), services_.node.executor.now())]};
}

DurationNs Placer::waited(const std::string& name, const Stored& stored) {
  Unclaimed& entry = unclaimed_[name];
  if (entry.revision != stored.revision) entry = {stored.revision, services_.node.executor.now()};
  return services_.node.executor.now() - entry.since;
}

DurationNs Placer::claim_delay(const std::string& name, const Stored& stored) {
  const Record& record = stored.record;
  const DurationNs left = kClaimTime - waited(name, stored);
  const auto can_take = [&](const NodeId& node) {
    // A cordon or a freeze does not keep a daemon from restarting where it is.
    return shortlist(name, record, node, node == record.host ? Rules() : rules_).has_value();
  };
  if (!ready_ || !can_take(services_.id())) return kNever;
  if (record.failure) return 0;  // the best host may be the one that fails
  const bool sent_here = record.phase == Phase::recovering && record.host == services_.id();
  if (const DurationNs wait = left - kClaimTime + kVersionWaitTime;
      wait > 0 && !sent_here && writer_of(name, record) && !ASPEN_MUTANT("daemon-restarts-on-any-version"))
    return wait;
  const auto is_warm = [&](const NodeId& node) {
    return node != services_.id() && node != record.host && shortlist(name, record, node, {});
  };
  if (std::ranges::any_of(record.policy.standbys, is_warm))
    return std::max<DurationNs>(0, left + (2 * kClaimTime));
  if (record.host == services_.id() || left <= 0) return 0;
  // A daemon that was released on purpose names the host that should take it.
  if (record.phase == Phase::recovering && can_take(record.host)) return left;
  // So does a new one. That host may have registered the kind too recently for this node to know.
  if (record.epoch == 0 && record.host != NodeId()) return left;
  const Result<Rank> request = shortlist(name, record, {}, rules_);
  if (!request) return left;
  return request->candidates[std::get<Report>(rank(name, *request)).number] == services_.id() ? 0 : left;
}

rt::Task<DurationNs> Placer::promotion_delay(rt::Cx& cx, std::string name, Stored stored, uint64_t position) {
  for (const NodeId& other : stored.record.policy.standbys) {
    if (other == services_.id() || waited(name, stored) >= 2 * kClaimTime) continue;
    const Result<Report> report = co_await consult(cx, services_, other, name, Probe{}, kClaimTime / 2);
    if (report && report->number > position) co_return kClaimTime / 10;
  }
  co_return 0;
}

std::vector<std::string> Placer::unclaimed() const {
  std::vector<std::string> names;
  for (const auto& [name, entry] : unclaimed_) names.push_back(name);
  return names;
}

bool Placer::on_record(const std::string& name, const Stored& stored) {
  const Record& record = stored.record;
  loads_.set(name, family_of(record.kind, record.policy.group),
             is_alive(stored) ? std::optional(record.host) : std::nullopt);
  return unclaimed_.contains(name) && unclaimed_.at(name).revision != stored.revision &&
         unclaimed_.erase(name) > 0;
}

}  // namespace aspen::daemon
