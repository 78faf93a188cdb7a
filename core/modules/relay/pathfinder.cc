#include "core/modules/relay/pathfinder.h"

#include <ranges>

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/net/liveness.h"

namespace aspen::relay {

std::vector<Pathfinder::Relays> Pathfinder::candidates(const NodeId& peer, bool two_hops) {
  neighbours_.survey();
  std::vector<NodeId> near = neighbours_.relays();
  std::erase(near, peer);
  if (near.empty()) neighbours_.dial_relays(kHomeRelays);
  std::vector<Relays> paths;
  std::vector<NodeId> far;
  for (const NodeId& home : host_.directory.home_relays(peer)) {
    if (home == peer || !host_.directory.relays().contains(home)) continue;
    if (std::erase(near, home) > 0) {
      paths.push_back({home});
    } else {
      far.push_back(home);
      if (host_.endpoint.find(home) == nullptr) host_.directory.dial(home);
    }
  }
  // These dial the peer if they have to.
  for (size_t i = 0; i < std::min(near.size(), kHomeRelays); ++i) paths.push_back({near[i]});
  const size_t first_hops = two_hops ? std::min(paths.size(), kHomeRelays) : 0;
  for (size_t i = 0; i < first_hops; ++i) {
    for (const NodeId& home : far) paths.push_back({paths[i].front(), home});
    if (!host_.directory.relays().empty()) continue;
    // A node outside the mesh knows nobody's homes. A relay that cannot forward names one in its hints.
    for (const auto& [hint, address] : neighbours_.hints_of(paths[i].front())) {
      const Relays path = host_.direct(hint) != nullptr ? Relays{hint} : Relays{paths[i].front(), hint};
      if (hint != peer && hint != host_.self && std::ranges::count(paths, path) == 0) paths.push_back(path);
    }
  }
  if (paths.empty() || two_hops) add_members(peer, two_hops, paths);
  paths.resize(std::min(paths.size(), kRoutesMax));
  return paths;
}

// Other members at each call. One that reaches the peer only through a second member names that one.
void Pathfinder::add_members(const NodeId& peer, bool two_hops, std::vector<Relays>& paths) {
  const auto add = [&](Relays path) {
    if (std::ranges::count(paths, path) == 0) paths.push_back(std::move(path));
  };
  const std::vector<NodeId> members = neighbours_.members_towards(peer);
  for (size_t left = std::min(members.size(), kHomeRelays); left > 0; --left) {
    const NodeId& member = members[(host_.self.key.back() + search_for(peer).member_turn++) % members.size()];
    // When both this node and the member are slow, the peer probably is too.
    const DurationNs searched = host_.executor.now() - search_for(peer).began;
    if (searched < std::min(4 * allowance(), 16 * host_.direct(member)->round_trip()) - kRetryPeriod)
      continue;
    add({member});
    if (!two_hops) continue;
    neighbours_.ask(member);
    for (const auto& [hint, address] : neighbours_.hints_of(member)) {
      if (hint != peer && hint != host_.self) add({member, hint});
    }
  }
}

// Where CPU time is short, a late answer says little about the path, and a relay adds work.
DurationNs Pathfinder::allowance() const {
  return std::min(12 * host_.executor.lateness(), kAllowanceMax);
}

void Pathfinder::dial_began(const NodeId& peer) {
  Search& search = search_for(peer);
  search.began =
      host_.executor.now() + (gateways_.in_use() ? kBlockedHeadStart : kDirectHeadStart) + allowance();
  search.timer.arm(search.began);
}

void Pathfinder::liveness_changed(const net::Connection& connection) {
  const NodeId& peer = connection.peer();
  if (connection.liveness() == net::Liveness::answering || ASPEN_MUTANT("relay-never-falls-back")) {
    if (searches_.contains(peer)) searches_.at(peer).timer.disarm();
    return;
  }
  Search& search = search_for(peer);
  const bool broken = connection.detector()->broken();
  if (search.timer.armed() && !broken) return;
  search.began = host_.executor.now() + (broken ? 0 : kProbeDelay + allowance());
  search.tunnels_from = host_.executor.now() + (broken ? 0 : kTunnelDelay + allowance());
  search.timer.arm(search.began);
}

void Pathfinder::advance(NodeId peer) {
  Search& search = searches_.at(peer);
  const net::Connection* connection = host_.endpoint.find_open(peer);
  const bool connected = connection != nullptr;
  if (connected && !host_.is_silent(peer)) return;
  const TimeNs now = host_.executor.now();
  const DurationNs pause_min =
      connected && !connection->detector()->urgent() ? kIdleRetryPeriod : kRetryPeriod;
  search.timer.arm(now + std::clamp((now - search.began) / 8, pause_min, kUpkeepPeriod) + allowance());
  if (!connected && host_.paths.dial_is_queued(peer) && now - search.began < kAllowanceMax + allowance())
    return;
  if (connected) {
    ++search.sent;
    puncher_.seek(peer);
    neighbours_.dial_members();
  }
  for (Relays& relays : candidates(peer, now - search.began >= kOneHopHeadStart)) {
    const net::Route route{peer, std::move(relays)};
    if (connected) {
      send_probe(route, false, search.sent);
    } else if (search.attempts.size() < kRoutesMax &&
               std::ranges::count(search.attempts, route.relays, &Attempt::relays) == 0) {
      search.attempts.push_back({route.relays});
      host_.paths.dial_via(route);
    }
  }
  if (now < search.tunnels_from) return;
  const std::vector<NodeId> relays = neighbours_.relays();
  for (const NodeId& relay : relays | std::views::take(kRoutesMax)) host_.direct(relay)->probe();
  gateways_.search(peer, std::ranges::all_of(relays, std::bind_front(&Host::is_silent, &host_)));
}

// Covers the relays, so that none of them can replay a probe on a path of its choice.
Bytes Pathfinder::proof(const net::Route& route, bool outgoing, bool answer, uint64_t round) const {
  Bytes relays;
  for (const NodeId& relay : route.relays) relays.insert(outgoing ? relays.size() : 0, relay.view());
  return prove(host_.paths.secret(route.peer), answer ? "probe answer" : "probe",
               outgoing ? host_.self : route.peer, round, relays);
}

void Pathfinder::send_probe(const net::Route& route, bool answer, uint64_t round) {
  const Bytes own = proof(route, true, answer, round);
  const Probe probe{answer, round, own};
  if (route.relayed()) {
    forwarder_.send(route, probe);
  } else {
    host_.paths.send_raw(codec::encode(TunnelProbe{host_.self, probe}), route.address, {});
  }
  // A peer that has restarted ignores probes.
  if (!answer && host_.endpoint.find(route.peer) == nullptr) host_.paths.ping_via(route);
}

bool Pathfinder::should_move(const net::Route& route, const Probe& probe) {
  if (!route.relayed() || host_.is_silent(route.peer)) return true;
  if (probe.answer) return false;
  Search& search = search_for(route.peer);
  const TimeNs now = host_.executor.now();
  if (now - std::exchange(search.probed_at, now) > 2 * kUpkeepPeriod) search.probed_since = now;
  return now - search.probed_since >= kInsistTime;
}

void Pathfinder::receive(const net::Route& route, const Probe& probe) {
  if (host_.endpoint.find_open(route.peer) == nullptr) return;
  if (!same_proof(probe.proof, proof(route, false, probe.answer, probe.round))) {
    return void(++host_.statistics.invalid_packets);
  }
  Search& search = search_for(route.peer);
  uint64_t& latest = probe.answer ? search.answered : search.received;
  if (probe.round <= latest) return;
  latest = probe.round;
  if (!probe.answer) send_probe(route, true, probe.round);
  // A late answer over a relay must not take this end out of the tunnel again.
  if (!probe.answer && !route.relayed()) search.answered = search.sent;
  if (!should_move(route, probe)) return;
  const net::Route* current = host_.paths.route(route.peer);
  const bool moves = current == nullptr || current->relays != route.relays ||
                     (!route.relayed() && current->address != route.address);
  host_.paths.set_route(route);
  if (!moves) return;
  ++host_.statistics.fallbacks;
  log(LogLevel::info, "the connection to {} moved to {}", route.peer.short_string(), route.to_string());
  moved_(route.peer);
}

void Pathfinder::receive(const net::Route& route, const Refusal& refusal) {
  if (refusal.reason == Refusal::Reason::not_a_relay && !route.relayed())
    neighbours_.note_refusal(route.peer, refusal.target);
  const auto search = searches_.find(refusal.target);
  if (search == searches_.end()) return;
  Relays travelled = route.relays;
  travelled.push_back(route.peer);
  for (Attempt& attempt : search->second.attempts) {
    if (attempt.relays == travelled) attempt.refused = refusal.reason;
  }
}

std::string Pathfinder::describe_dial(const NodeId& peer) const {
  const auto search = searches_.find(peer);
  if (search == searches_.end() || search->second.attempts.empty()) {
    return neighbours_.knows_relays() ? "no relay (none is connected)" : "no relay (none is known)";
  }
  std::string text;
  for (const auto& [relays, refused] : search->second.attempts) {
    const char* outcome = !refused                                     ? "no answer"
                          : *refused == Refusal::Reason::not_connected ? "it cannot reach the node either"
                                                                       : "it does not forward";
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", net::Route{peer, relays}.to_string(), outcome);
  }
  return text;
}

}  // namespace aspen::relay
