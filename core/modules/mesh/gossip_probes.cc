// The part of Gossip that detects failures: neighbours, probes, and pings to absent nodes.
#include "core/modules/mesh/gossip.h"
namespace aspen::mesh {
namespace {

// When more probes than these fail in a row, the fault is probably this node's.
constexpr size_t kPlausibleFailuresMax = kSmallMeshMax;

// `distance` is in 65,536ths of the ring.
NodeId ahead_of(NodeId node, unsigned distance) {
  const unsigned position = node.key[0] * 256u + node.key[1] + distance;
  node.key[0] = static_cast<uint8_t>(position >> 8);
  node.key[1] = static_cast<uint8_t>(position);
  return node;
}

bool lies_between(const NodeId& first, const NodeId& node, const NodeId& last) {
  return first < last ? first < node && node < last : first < node || node < last;
}

}  // namespace

// Suspects stay, or each suspicion would cause dials.
std::vector<NodeId> Gossip::neighbours() const {
  const Peer* next = catalog_.successor(self());
  if (next == nullptr) return {};
  std::vector<NodeId> nodes;
  if (home_) nodes.push_back(*home_);
  auto add_after = [&](const NodeId& position) {
    const Peer* peer = catalog_.successor(position);
    for (size_t left = undamped() ? catalog_.size() : 0; left > 0 && peer->state != State::alive; --left)
      peer = catalog_.successor(peer->id());
    if (std::ranges::count(nodes, peer->id()) == 0) nodes.push_back(peer->id());
  };
  add_after(self());
  add_after(next->id());
  for (unsigned distance = 1u << 14; distance >= 16; distance /= 4) add_after(ahead_of(self(), distance));
  return nodes;
}

void Gossip::set_time(TimeNs now, WallNs wall, DurationNs lateness) {
  // Silence while this process did not run says nothing about others.
  if (const DurationNs gap = now - now_; gap > kProbeTime / 2) {
    for (auto& [node, running] : probes_) running.started = running.pinged_at = now;
    for (auto& [node, known] : contacts_) {
      known.used_at += gap;
      if (now_ < known.listens_until) known.listens_until += gap;
    }
    if (now_ < hub_until_) hub_until_ += gap;
    catalog_.restart_suspicions(now);
  }
  now_ = now;
  wall_ = wall;
  health_.set_time(now, lateness, catalog_.live_count());
}

// The time of a tick. Each node has its own phase, so that those on one machine do not all act at once.
TimeNs Gossip::after(DurationNs period) const {
  const DurationNs phase = self().key[2] * kTickPeriod;
  return next_multiple(now_ + phase, health_.stretch(period)) - phase;
}

void Gossip::tick() {
  advance_probes();
  judge_suspects();
  for (const NodeId& node : std::exchange(disconnected_, {})) {
    // An overloaded member loses many connections at once. Those nodes have predecessors to probe them.
    if (is_large() && health_.strained() && !probes_.contains(node)) continue;
    if (!probe(node) && catalog_.is_live(node)) ping(node);
  }
  keep_home();
  probe_neighbours();
  repeat_fetches();
  send_due_syncs();
  if (now_ >= ping_absent_at_) {
    ping_absent_at_ = after(kRepairPeriod);
    ping_absent();
    release_visitors();
    std::erase_if(recent_news_,
                  [this](const auto& one) { return now_ - one.second > health_.stretch(kRecentTime); });
    catalog_.forget_old(now_);
    std::erase_if(contacts_, [this](const auto& one) {
      return now_ - one.second.used_at > health_.stretch(kContactTime);
    });
  }
}

// The successor is probed every time, so no node goes unprobed for longer than a period. Each suspect adds
// two more, which finds the end of a run of dead nodes in a few periods.
void Gossip::probe_neighbours() {
  if (now_ < probe_at_) return;
  probe_at_ = after(is_large() ? 2 * kProbePeriod : kProbePeriod);
  const Peer* next = catalog_.successor(self());
  if (next == nullptr) return;
  const Peer* ahead = next;
  for (size_t done = 0, wanted = 1; done < std::min(wanted, kSuccessorProbesMax); ++done) {
    probe(ahead->id());
    if (ahead->state == State::suspect) wanted += health_.strained() ? 1 : 2;
    ahead = catalog_.successor(ahead->id());
  }
  if (now_ < probe_other_at_) return;
  std::vector<NodeId> others = neighbours();
  std::erase_if(others, [&](const NodeId& node) { return node == next->id() || node == home_; });
  // A client that stays for a moment dials nobody for this.
  const bool first = std::exchange(probe_other_at_, after(kNeighbourProbePeriod)) == 0;
  if (!others.empty() && !first) probe(others[probe_round_++ % others.size()]);
}

void Gossip::ping_absent() {
  for (const NodeId& member : members_) {
    if (!link_of_(member).open()) {
      connect(member);
    } else if (!shareable(self()) && exchange(member) != Exchange::pending &&
               !ASPEN_MUTANT("mesh-stays-without-address")) {
      sync(member);  // only a member's reply gives this node an address
    } else if (!catalog_.is_alive(member) && exchange(member) != Exchange::pending) {
      ping(member);
    }
  }
  // In a large mesh, a failed node is left to its predecessor.
  for (const NodeId& position : {last_failed_, self()}) {
    const Peer* failed = catalog_.next_failed(position);
    if (failed == nullptr) return;
    if (is_large() && !lies_between(self(), failed->id(), catalog_.successor(self())->id())) continue;
    last_failed_ = failed->id();
    return ping(last_failed_);
  }
}

std::optional<NodeId> Gossip::recall(OfferKind kind, const std::string& name) {
  if (now_ < recall_at_) return {};
  recall_at_ = now_ + health_.stretch(kProbePeriod);
  const Peer* first = catalog_.next_failed(last_recalled_);
  for (const Peer* peer = first; peer != nullptr;) {
    const auto offer = peer->record.offers.lower_bound({kind, name});
    if (offer != peer->record.offers.end() && offer->kind == kind && offer->name == name) {
      ping(peer->id());
      return last_recalled_ = peer->id();
    }
    peer = catalog_.next_failed(peer->id());
    if (peer == first) break;
  }
  return {};
}

void Gossip::connected(const NodeId& node) {
  const State state = catalog_.status(node).state;
  const bool unknown_member = is_member(node) && catalog_.find(node) == nullptr && !due_syncs_.contains(node);
  if (state == State::suspect || state == State::failed || unknown_member) ping(node);
  send_due_syncs();
}

bool Gossip::probe(const NodeId& node) {
  if (!catalog_.is_live(node) || probes_.contains(node)) return false;
  probes_[node] = {++last_id_, catalog_.status(node).version, now_, now_};
  ping(node, last_id_);
  return true;
}

void Gossip::refused(const NodeId& node) {
  probe(node);
  if (const auto running = probes_.find(node); running != probes_.end())
    running->second.started = std::min(running->second.started, now_ - health_.stretch(kDirectProbeTime));
}

// Any frame answers a probe.
void Gossip::heard(const NodeId& node) {
  contact(node).heard_at = now_;
  failures_in_a_row_ = 0;
  const auto ended = probes_.extract(node);
  if (ended && now_ - ended.mapped().started >= health_.stretch(kProbeTime) * 3 / 4) health_.add_sign();
}

// Members and the target's successor are connected to it already.
void Gossip::probe_through_others(const NodeId& target, uint64_t id) {
  std::vector<NodeId> helpers = preferred_members();
  const auto useless = [&](const NodeId& node) { return node == target || !link_of_(node).reachable(); };
  std::erase_if(helpers, [&](const NodeId& node) { return node == target || !link_of_(node).answering(); });
  helpers.resize(std::min(helpers.size(), kIndirectProbes - 1));
  std::vector<NodeId> others{catalog_.successor(target)->id()};
  if (!is_large() || (!is_served() && !health_.strained()))
    std::ranges::copy(neighbours(), std::back_inserter(others));
  for (const NodeId& node : others) {
    const bool wanted = helpers.size() < kIndirectProbes && std::ranges::count(helpers, node) == 0;
    if (wanted && (is_large() ? !useless(node) : node != target)) helpers.push_back(node);
  }
  for (const NodeId& helper : helpers) send(helper, PingRequest{id, target});
}

// False when the probe is over. One that has failed goes on until its target fails or signs a new record.
bool Gossip::advance(const NodeId& target, Probe& running) {
  if (!catalog_.is_live(target)) return false;
  if (!running.indirect && link_of_(target).state == Link::State::queued) running.started = now_;
  const DurationNs waited = now_ - running.started;
  if (waited < health_.stretch(kDirectProbeTime)) return true;
  const bool alive = catalog_.is_alive(target);
  if (!std::exchange(running.indirect, true) && alive) probe_through_others(target, running.id);
  if (waited < health_.stretch(kProbeTime)) return true;
  if (catalog_.status(target).version > running.version) return false;
  if (alive && ++failures_in_a_row_ > kPlausibleFailuresMax) health_.add_sign();
  if (alive) disputes_.insert(target);
  catalog_.merge({{target, running.version, State::suspect}}, now_, wall_);
  if (now_ - running.pinged_at >= health_.stretch(kProbeTime)) {
    running.pinged_at = now_;
    ping(target);
  }
  return true;
}

void Gossip::advance_probes() {
  for (auto next = probes_.begin(); next != probes_.end();)
    next = advance(next->first, next->second) ? std::next(next) : probes_.erase(next);
  auto over = [this](const auto& one) { return now_ - one.second.started >= health_.stretch(kExchangeTime); };
  std::erase_if(relayed_, over);
  std::erase_if(relayed_pushes_, over);
}

// A node with a connection to the suspect asks it. The others wait for the verdict of such a node.
void Gossip::judge_suspects() {
  for (const auto& [node, suspicion] : std::map(catalog_.suspects())) {
    const DurationNs lasted = now_ - suspicion.since;
    if (undamped() || ASPEN_MUTANT("mesh-believes-hearsay")) {
      if (lasted >= kSuspicionTime) catalog_.mark_failed(node, now_);
      continue;
    }
    const auto known = contacts_.find(node);
    const TimeNs heard_at = known != contacts_.end() ? known->second.heard_at : 0;
    const bool due = heard_at < suspicion.since || now_ - heard_at >= health_.stretch(kProbeTime);
    if (due && link_of_(node).open()) probe(node);
    if (std::min(lasted, now_ - heard_at) < health_.stretch(kSuspicionTime)) continue;
    const auto asked = probes_.find(node);
    const bool failed = asked != probes_.end()
                            ? now_ - asked->second.started >= health_.stretch(kProbeTime)
                            : suspicion.confirmed || lasted >= health_.stretch(kHearsayTime);
    if (failed) catalog_.mark_failed(node, now_);
  }
}

void Gossip::handle(const NodeId& from, const Ping& message) {
  correct(from, message.receiver);
  note_listener(from, message);
  ack(from, message.id);
}

void Gossip::handle(const NodeId& from, const PingRequest& message) {
  if (relayed_.size() >= kRelayedProbesMax || message.target == self()) return;
  relayed_[++last_id_] = {from, message.id, now_};
  ping(message.target, last_id_);
}

void Gossip::handle(const NodeId& from, const Ack& message) {
  correct(from, message.receiver);
  const uint64_t id = message.id & ~(Ping::kWantsNoNews | Ping::kToHome);
  const auto indirect = std::ranges::find(probes_, id, [](const auto& one) { return one.second.id; });
  if (indirect != probes_.end()) heard(NodeId(indirect->first));
  check_relayed_pushes(from, id);
  if (auto relayed = relayed_.extract(id)) ack(relayed.mapped().requester, relayed.mapped().id);
  repair(from, message);
}

}  // namespace aspen::mesh
