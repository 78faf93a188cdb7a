#include "core/modules/placement/cluster.h"

#include <bit>

#include "core/base/hash.h"
#include "core/group/groups.h"
#include "core/module/ask.h"
#include "core/module/disk.h"
#include "core/module/peer_table.h"
#include "core/modules/mesh/failure_domain.h"

namespace aspen::placement {
namespace {

constexpr uint64_t kIndexesApart = uint64_t{1} << 36;  // the least leap of a named store's revision

// Ones in the place of all but the five highest bits.
uint64_t low_bits(uint64_t number) {
  return std::max<uint64_t>(std::bit_floor(number) >> 4U, 1) - 1;
}

Led describe(const node::Group& group, uint64_t bytes) {
  const raft::Core& core = group.driver().core();
  Led led{.group = group.id(),
          .term = core.term(),
          .changing = core.config().joint() || core.config().members != core.committed_config().members,
          .bytes = bytes == 0 ? 0 : bytes | low_bits(bytes) | 0xffffU};
  for (const raft::Member& member : core.config().members) {
    if (member.role == raft::MemberRole::voter) led.voters.push_back(member.node);
    if (member.role != raft::MemberRole::voter) led.changing = true;
  }
  return led;
}

uint64_t lag_of(const node::Group& group) {
  const raft::Status status = group.driver().status();
  // A named store's indexes do not begin at 1, and nothing is known of a replica that has never answered.
  const raft::Index unknown = status.commit - (status.commit % kIndexesApart);
  raft::Index slowest = status.commit;
  for (const auto& [peer, progress] : status.progress)
    slowest = std::min(slowest, std::max(progress.match, unknown));
  return status.commit - slowest;
}

}  // namespace

rt::Task<Result<Reply>> ask(rt::Cx& cx, module::PeerTable& peers, NodeId node, Request request,
                            DurationNs time) {
  ASPEN_CO_TRY(const Bytes bytes,
               co_await module::ask(cx, peers, node, module::kPlacement, 1, codec::encode(request), time));
  ASPEN_CO_TRY(Reply reply, codec::decode<Reply>(bytes, "reply about placement"));
  if (const Failed* failed = std::get_if<Failed>(&reply)) co_return std::unexpected(failed->error);
  co_return reply;
}

std::optional<Id> Roll::find(const NodeId& node) const {
  const auto found = std::ranges::find(nodes, node);
  return found != nodes.end() ? std::optional(static_cast<Id>(found - nodes.begin())) : std::nullopt;
}

Ids Roll::add(const std::vector<NodeId>& some, Standing otherwise) {
  Ids ids;
  for (const NodeId& node : some) {
    ids.push_back(find(node).value_or(nodes.size()));
    if (ids.back() < nodes.size()) continue;
    nodes.push_back(node);
    members.push_back({.domain = ids.back(), .health = Health::down, .standing = otherwise});
  }
  return ids;
}

std::vector<NodeId> Roll::nodes_of(const Ids& ids) const {
  std::vector<NodeId> some;
  for (const Id id : ids) some.push_back(nodes[id]);
  return some;
}

Standing Cluster::standing(const NodeId& member) const {
  const raft::Member* listed = node.roster().find(member);
  if (listed == nullptr) return Standing::removed;
  if (node.groups()->is_leaving(member)) return Standing::leaving;
  return listed->role == raft::MemberRole::learner ? Standing::learner : Standing::candidate;
}

Health Cluster::health(const NodeId& member) const {
  const auto seen = seen_.find(member);
  if (seen == seen_.end()) return Health::down;
  const DurationNs time = context.executor.now() - seen->second.since;
  // Without its record, its failure domain is a guess.
  if (seen->second.answers)
    return time >= kSteadyAfter && mesh_.peer(member) != nullptr ? Health::steady : Health::up;
  // It may be only slow, or too old to answer.
  if (context.peers.find(member) != nullptr) return Health::down;
  return time >= kLostAfter ? Health::lost : time >= kAwayAfter ? Health::away : Health::down;
}

Roll Cluster::roll(bool surveyed) const {
  Roll roll;
  std::map<std::string, uint32_t> domains;
  for (const raft::Member& listed : node.roster().members) {
    const NodeId& id = listed.node;
    Member member{.domain = static_cast<Id>(roll.nodes.size()), .standing = standing(id)};
    if (const mesh::Peer* peer = mesh_.peer(id)) {
      const std::string domain = mesh::failure_domain(*peer);
      if (!domain.empty()) member.domain = domains.try_emplace(domain, member.domain).first->second;
    }
    const net::Connection* connection = context.peers.find(id);
    const bool outdated = connection != nullptr && !connection->version(module::kPlacement);
    roll.outdated = roll.outdated || outdated;
    member.health = surveyed && !outdated ? health(id) : connection != nullptr ? Health::up : Health::down;
    const auto seen = seen_.find(id);
    if (surveyed && seen != seen_.end() && seen->second.answers)
      member.available_bytes = seen->second.report.available_bytes;
    if (!surveyed && full_.contains(id)) member.available_bytes = 0;
    roll.nodes.push_back(id);
    roll.members.push_back(member);
  }
  return roll;
}

rt::Task<Result<>> Cluster::survey(rt::Cx& cx) {
  std::erase_if(seen_, [this](const auto& one) { return node.roster().find(one.first) == nullptr; });
  std::set<NodeId> full;
  for (const auto& [member, seen] : seen_) {
    if (seen.answers && seen.report.available_bytes == 0) full.insert(member);
  }
  rt::Region asking(cx);
  for (const raft::Member& member : node.roster().members) {
    asking.spawn("survey member",
                 [this, &full, id = member.node](rt::Cx& task) { return survey_one(task, id, full); });
  }
  co_await asking.close();
  co_return cx.checkpoint();
}

rt::Task<Result<>> Cluster::survey_one(rt::Cx& cx, NodeId member, std::set<NodeId> full) {
  const auto seen_of = [&]() -> Seen& { return seen_.try_emplace(member, false, cx.now()).first->second; };
  // A member that is known to be silent does not slow every round.
  const bool skipped = context.peers.find(member) == nullptr && seen_.contains(member) && !seen_of().answers;
  Result<Reply> reply = fail(Code::UNAVAILABLE, "not connected");
  if (skipped) std::ignore = context.peers.dial(member);
  if (!skipped) {
    const Request request = Survey{seen_of().report.digest, std::move(full)};
    reply = co_await ask(cx, context.peers, member, request, kSurveyTime);
  }
  ASPEN_CO_CHECK(cx.checkpoint());
  Seen& seen = seen_of();
  Report* report = reply ? std::get_if<Report>(&*reply) : nullptr;
  if (seen.answers != (report != nullptr) || (report != nullptr && report->session != seen.report.session)) {
    seen.answers = report != nullptr;
    seen.since = cx.now();
    ++version_;
  }
  if (report == nullptr) co_return Result<>();
  seen.report.session = report->session;
  seen.report.available_bytes = report->available_bytes;
  seen.report.lags = report->lags;
  if (!report->holdings) co_return Result<>();
  seen.report = std::move(*report);
  ++version_;
  co_return Result<>();
}

void Cluster::forget_health() {
  seen_.clear();
  ++version_;
}

Sightings Cluster::sightings() const {
  Sightings all;
  for (const auto& [member, seen] : seen_) {
    if (!seen.answers || !seen.report.holdings) continue;
    for (const uint64_t group : seen.report.holdings->ready) all[group].ready.push_back(member);
    for (const Lag& lag : seen.report.lags.value_or(std::vector<Lag>())) all[lag.group].lag = lag.entries;
    for (const Led& led : seen.report.holdings->led) {
      Sighting& one = all[led.group];
      if (one.led != nullptr && one.led->term >= led.term) continue;
      one.led = &led;
      one.leader = member;
    }
  }
  return all;
}

bool Cluster::knows_lag(const NodeId& peer) const {
  const net::Connection* connection = context.peers.find(peer);
  return connection != nullptr && connection->version(module::kPlacement) >= kVersionWithLag;
}

Report Cluster::report(const Survey& survey, const NodeId& caller) {
  full_ = survey.full;
  Holdings holdings;
  std::vector<Lag> lags;
  const std::vector<replicas::Kind*> all_kinds = replicas::kinds_of(node.modules());
  for (const node::Group* group : node.groups()->all()) {
    const bool on_probation = context.executor.now() < group->driver().standing().probation_ends;
    if (group->is_voter() && !replicas::fault_of(*group) && !on_probation)
      holdings.ready.push_back(group->id());
    if (!group->driver().core().reigns() || group->driver().failure()) continue;
    for (replicas::Kind* kind : all_kinds) {
      if (kind->owns(group->id()))
        holdings.led.push_back(describe(*group, kind->size_of(*node.groups()->find(group->id()))));
    }
    if (const uint64_t lag = lag_of(*group)) lags.push_back({group->id(), lag});
  }
  const uint64_t available = context.disk->available_bytes();
  Report report{context.identity.session, available & ~low_bits(available),
                Bytes(hash_view(hash("aspen/placement/holdings/1", {codec::encode(holdings)})))};
  if (report.digest != survey.digest) report.holdings = std::move(holdings);
  if (knows_lag(caller)) report.lags = std::move(lags);
  return report;
}

void Cluster::hand_over(const HandOver& request) {
  for (const HandOver::Order& order : request.orders) {
    node::Group* group = node.groups()->find(order.group);
    // Writes wait during a transfer, so none is begun that must fail.
    if (group == nullptr || !group->leads() || context.peers.find(order.to) == nullptr) continue;
    const raft::Member* to = group->driver().core().config().find(order.to);
    if (to == nullptr) continue;
    // A reluctant member, such as one with a wrong clock, would pass it on.
    const auto progress = group->driver().status().progress;
    if (!progress.contains(to->peer) || !progress.at(to->peer).reluctant)
      std::ignore = group->driver().transfer_leadership(to->peer);
  }
}

}  // namespace aspen::placement
