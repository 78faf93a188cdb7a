#include "core/modules/discovery/hints.h"

namespace aspen::discovery {

void Hints::keep(const crypto::TicketPeer& peer, bool member) {
  if (nodes_.size() >= kHintsMax / 2 && !nodes_.contains(peer.node)) return;
  Entry& entry = nodes_[peer.node];
  entry.kept_as_member |= member;
  if (entry.kept.size() < kAddressesMax && std::ranges::count(entry.kept, peer.address) == 0) {
    entry.kept.push_back(peer.address);
  }
}

void Hints::expire(TimeNs now) {
  for (auto& [node, entry] : nodes_) {
    if (now - entry.heard_at >= kHintTime) entry.announced.reset();
  }
  std::erase_if(nodes_, [](const auto& one) { return one.second.kept.empty() && !one.second.announced; });
}

Hints::Outcome Hints::hear(const Announcement& announcement, TimeNs now, const Filter& known) {
  expire(now);
  if (nodes_.size() >= kHintsMax && !nodes_.contains(announcement.node)) {
    if (!known(announcement.node)) return Outcome::full;
    const auto stranger = std::ranges::find_if(
        nodes_, [&](const auto& one) { return one.second.kept.empty() && !known(one.first); });
    if (stranger == nodes_.end()) return Outcome::full;
    nodes_.erase(stranger);
  }
  Entry& entry = nodes_[announcement.node];
  if (entry.announced && announcement.time_unix_ms < entry.announced->time_unix_ms) return Outcome::outdated;
  entry.heard_at = now;
  if (entry.announced && announcement.time_unix_ms == entry.announced->time_unix_ms) return Outcome::repeated;
  entry.announced = announcement;
  entry.retry = {};
  return Outcome::taken;
}

std::vector<crypto::TicketPeer> Hints::take_dials(TimeNs now, const Filter& wanted) {
  expire(now);
  std::multimap<TimeNs, NodeId> waiting;
  for (const auto& [node, entry] : nodes_) {
    if (wanted(node)) waiting.emplace(entry.dialed_at, node);
  }
  std::vector<crypto::TicketPeer> dials;
  size_t count = 0;
  for (const auto& [since, node] : waiting) {
    Entry& entry = nodes_.at(node);
    if (count == kDialsMax || !entry.retry.take(now)) continue;
    ++count;
    entry.dialed_at = now;
    if (entry.announced) {
      for (const std::string& address : entry.announced->addresses) dials.push_back({node, address});
    }
    for (const std::string& address : entry.kept) dials.push_back({node, address});
  }
  return dials;
}

void Hints::reached(const NodeId& node) {
  if (const auto found = nodes_.find(node); found != nodes_.end()) found->second.retry = {};
}

bool Hints::names_member(const NodeId& node) const {
  const auto found = nodes_.find(node);
  return found != nodes_.end() && (found->second.kept_as_member || found->second.announced);
}

}  // namespace aspen::discovery
