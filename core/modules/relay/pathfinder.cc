#include "core/modules/relay/pathfinder.h"

#include "core/base/log.h"
#include "core/base/mutant.h"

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
  paths.resize(std::min(paths.size(), kRoutesMax));
  return paths;
}

void Pathfinder::dial_began(const NodeId& peer) {
  Search& search = search_for(peer);
  search.began = host_.executor.now() + (gateways_.in_use() ? kBlockedHeadStart : kDirectHeadStart);
  search.timer.arm(search.began);
}

void Pathfinder::path_failed(const NodeId& peer) {
  Search& search = search_for(peer);
  if (ASPEN_MUTANT("relay-never-falls-back")) return;
  search.began = host_.executor.env().now();
  search.timer.arm(search.began);
}

bool Pathfinder::is_silent(const NodeId& peer) const {
  const auto search = searches_.find(peer);
  return search != searches_.end() && host_.paths.heard_at(peer) <= search->second.began;
}

void Pathfinder::advance(NodeId peer) {
  Search& search = searches_.at(peer);
  const bool connected = host_.endpoint.find(peer) != nullptr;
  if (connected && host_.paths.heard_at(peer) > search.began) return;
  const TimeNs now = host_.executor.now();
  search.timer.arm(now + kRetryPeriod);
  if (connected) ++search.sent;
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
  gateways_.search(peer,
                   std::ranges::all_of(neighbours_.relays(), std::bind_front(&Pathfinder::is_silent, this)));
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
  if (route.relayed()) return forwarder_.send(route, probe);
  host_.paths.send_raw(codec::encode(TunnelProbe{host_.self, probe}), route.address, {});
}

void Pathfinder::receive(const net::Route& route, const Probe& probe) {
  if (host_.endpoint.find(route.peer) == nullptr) return;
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
