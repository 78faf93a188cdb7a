// The part of Gossip that brings this node's record to one other node, directly or through a third.
//
// The third node sends the record, or its version if it is large, and a ping. By the ack, the target has
// asked for what it lacks. A Want then makes it show the version that it has. So the target may be of
// version 1.
#include "core/modules/mesh/gossip.h"

namespace aspen::mesh {

bool Gossip::push(const NodeId& node, uint64_t version) {
  Contact& other = contact(node);
  if (node == self() || other.confirmed >= version) return true;
  if (other.pushed >= version && now_ - other.pushed_at < health_.stretch(kProbePeriod)) return false;
  other.pushed = catalog_.self().record.version;
  other.pushed_at = now_;
  send(node, update({Status{self(), other.confirmed}}, kRecordBytesMax));
  ping(node);
  for (const NodeId& helper : go_betweens(node)) {
    push(helper, version);
    send(helper, PushRequest{node});
  }
  return false;
}

void Gossip::request_dial(const NodeId& node) {
  for (const NodeId& helper : go_betweens(node)) send(helper, DialRequest{node});
}

// Every node connects to the members. Without those, the target's successor is one that it connects to.
std::vector<NodeId> Gossip::go_betweens(const NodeId& target) const {
  std::vector<NodeId> helpers;
  if (link_of_(target).reachable()) return helpers;
  const auto can_help = [this](const NodeId& node) {
    const Link link = link_of_(node);
    return catalog_.is_alive(node) && link.reachable() && link.version >= kScopeVersion;
  };
  for (const NodeId& member : preferred_members()) {
    if (helpers.size() < kIndirectProbes && can_help(member)) helpers.push_back(member);
  }
  const Peer* next = helpers.empty() ? catalog_.successor(target) : nullptr;
  if (next != nullptr && can_help(next->id())) helpers.push_back(next->id());
  return helpers;
}

void Gossip::handle(const NodeId& from, const PushRequest& message) {
  const NodeId& target = message.target;
  if (relayed_pushes_.size() >= kRelayedPushesMax || catalog_.find(from) == nullptr) return;
  if (target == self() || catalog_.find(target) == nullptr) return;
  relayed_pushes_.emplace(target, RelayedPush{catalog_.status(from), ++last_id_, now_});
  send(target, update({Status{from}}, kEagerRecordBytesMax));
  ping(target, last_id_);
}

void Gossip::check_relayed_pushes(const NodeId& target, uint64_t ping_id) {
  for (auto [it, end] = relayed_pushes_.equal_range(target); it != end; ++it) {
    if (it->second.ping_id == ping_id) send(target, Want{{it->second.requester}});
  }
}

void Gossip::confirm_relayed_pushes(const NodeId& target, const Status& known) {
  bool confirmed = false;
  for (auto [it, end] = relayed_pushes_.equal_range(target); it != end;) {
    const Status& wanted = it->second.requester;
    const bool done = wanted.node == known.node && wanted.version <= known.version;
    confirmed |= done;
    it = done ? relayed_pushes_.erase(it) : std::next(it);
  }
  if (confirmed) send(known.node, Pushed{target, known.version});
}

void Gossip::handle(const NodeId& /*from*/, const Pushed& message) {
  const auto found = contacts_.find(message.target);
  if (found == contacts_.end() || message.version > catalog_.self().record.version) return;
  found->second.confirmed = std::max(found->second.confirmed, message.version);
}

void Gossip::handle(const NodeId& from, const DialRequest& message) {
  if (message.target == self() || catalog_.find(message.target) == nullptr) return;
  send(message.target, update({Status{from}}, kEagerRecordBytesMax));
  send(message.target, PingRequest{0, from});
}

}  // namespace aspen::mesh
