// The part of Gossip that detects failures: neighbours, probes, and pings to absent nodes.
#include "core/modules/mesh/gossip.h"

namespace aspen::mesh {
namespace {

// Longer than a node takes to probe all its neighbours once.
constexpr DurationNs kContactTime = 10 * kSecond;

// `distance` is in 65,536ths of the ring.
NodeId ahead_of(NodeId node, unsigned distance) {
  const unsigned position = node.key[0] * 256u + node.key[1] + distance;
  node.key[0] = static_cast<uint8_t>(position >> 8);
  node.key[1] = static_cast<uint8_t>(position);
  return node;
}

}  // namespace

std::vector<NodeId> Gossip::neighbours() const {
  const Peer* next = catalog_.successor(self(), State::alive);
  if (next == nullptr) return {};
  std::vector<NodeId> nodes;
  for (size_t i = 0; i < members_.size() && nodes.empty(); ++i) {
    const NodeId& member = members_[(i + self().key.back()) % members_.size()];
    if (catalog_.is_alive(member)) nodes.push_back(member);
  }
  auto add_after = [&](const NodeId& position) {
    const NodeId& node = catalog_.successor(position, State::alive)->id();
    if (std::ranges::count(nodes, node) == 0) nodes.push_back(node);
  };
  add_after(self());
  add_after(next->id());
  for (unsigned distance = 1u << 15; distance >= 8; distance /= 2) add_after(ahead_of(self(), distance));
  return nodes;
}

void Gossip::set_time(TimeNs now, WallNs wall) {
  // Silence while this process did not run says nothing about others.
  if (now - now_ > kProbeTime / 2) {
    probes_.clear();
    catalog_.restart_suspicions(now);
  }
  now_ = now;
  wall_ = wall;
}

void Gossip::tick() {
  advance_probes();
  catalog_.expire(now_);
  for (const NodeId& node : std::exchange(disconnected_, {})) probe(node);
  if (now_ >= probe_at_) {
    probe_at_ = next_multiple(now_, kProbePeriod);
    probe_neighbours();
  }
  if (now_ >= ping_absent_at_) {
    ping_absent_at_ = next_multiple(now_, kRepairPeriod);
    ping_absent();
    std::erase_if(contacts_, [this](const auto& one) { return now_ - one.second.used_at > kContactTime; });
  }
}

// The successor is probed every time, so no node goes unprobed for longer than a period.
void Gossip::probe_neighbours() {
  const Peer* next = catalog_.successor(self(), State::alive);
  if (next == nullptr) return;
  std::vector<NodeId> others = neighbours();
  std::erase(others, next->id());
  probe(next->id());
  if (!others.empty()) probe(others[probe_round_++ % others.size()]);
}

void Gossip::ping_absent() {
  for (const NodeId& member : members_) {
    if (!catalog_.is_alive(member)) ping(member);
  }
  for (const auto& [node, known] : contacts_) {
    if (catalog_.status(node).state == State::suspect) ping(node);
  }
  if (const Peer* failed = catalog_.successor(last_failed_, State::failed)) {
    last_failed_ = failed->id();
    ping(last_failed_);
  }
}

void Gossip::probe(const NodeId& node) {
  if (!catalog_.is_alive(node)) return;
  probes_[++last_id_] = {catalog_.status(node), now_};
  contact(node);
  ping(node, last_id_);
}

void Gossip::advance_probes() {
  for (auto& [id, running] : probes_) {
    const NodeId& target = running.target.node;
    if (!catalog_.is_alive(target)) continue;
    if (now_ - running.started >= kProbeTime) {
      catalog_.merge({{target, running.target.version, State::suspect}}, now_, wall_);
      ping(target);
    } else if (now_ - running.started >= kDirectProbeTime && !std::exchange(running.indirect, true)) {
      std::vector<NodeId> helpers = neighbours();
      std::erase(helpers, target);
      helpers.resize(std::min(helpers.size(), kIndirectProbes));
      for (const NodeId& helper : helpers) send(helper, PingRequest{id, target});
    }
  }
  auto over = [this](const auto& one) { return now_ - one.second.started >= kProbeTime; };
  std::erase_if(probes_, over);
  std::erase_if(relayed_, over);
  std::erase_if(relayed_pushes_,
                [this](const auto& one) { return now_ - one.second.started >= kExchangeTime; });
}

void Gossip::handle(const NodeId& from, const Ping& message) {
  correct(from, message.receiver);
  contact(from).listens_until = now_ + kContactTime;
  ack(from, message.id);
}

void Gossip::handle(const NodeId& from, const PingRequest& message) {
  if (relayed_.size() >= kRelayedProbesMax || message.target == self()) return;
  relayed_[++last_id_] = {from, message.id, now_};
  ping(message.target, last_id_);
}

void Gossip::handle(const NodeId& from, const Ack& message) {
  correct(from, message.receiver);
  probes_.erase(message.id);
  check_relayed_pushes(from, message.id);
  if (auto relayed = relayed_.extract(message.id)) ack(relayed.mapped().requester, relayed.mapped().id);
  if (now_ < repair_at_ || message.checksum == catalog_.checksum() || !catalog_.self().live()) return;
  // A sync lists the whole catalog, and in a large mesh some change is nearly always under way.
  repair_at_ = now_ + kRepairPeriod * static_cast<int64_t>(1 + catalog_.size() / kPeersPerRepairPeriod);
  sync(from);
}

}  // namespace aspen::mesh
