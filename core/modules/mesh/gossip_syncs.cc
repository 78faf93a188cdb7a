// The part of Gossip that compares two catalogs.
#include "core/base/buggify.h"
#include "core/modules/mesh/gossip.h"
#include "core/modules/mesh/record.h"

namespace aspen::mesh {
namespace {

bool has_offer(const Peer& peer, OfferKind kind) {
  const auto first = peer.record.offers.lower_bound({kind, ""});
  return first != peer.record.offers.end() && first->kind == kind;
}

bool in_scope(const Peer& peer, Scope scope) {
  if (peer.live() || scope == Scope::all) return true;
  return scope == Scope::routed && has_offer(peer, OfferKind::subscription);
}

}  // namespace

// A member keeps failed subscribers for the publishers that ask it.
Scope Gossip::own_scope() const {
  return is_member_ || has_offer(catalog_.self(), OfferKind::publication) ? Scope::routed : Scope::live;
}

void Gossip::sync(const NodeId& node, bool whole) {
  Contact& other = contact(node);
  other.whole = whole || (other.whole && other.exchange == Exchange::pending);
  other.disputed.clear();
  other.exchange = Exchange::pending;
  due_syncs_.insert(node);
  if (!link_of_(node).reachable()) connect(node);
  send_due_syncs();
}

// A node that is far behind asks one peer at a time, or each would send it the same records.
void Gossip::send_due_syncs() {
  if (has_work()) return;
  std::erase_if(sent_syncs_,
                [this](const auto& one) { return now_ - one.second >= health_.stretch(kFetchTime); });
  if (due_syncs_.empty()) return;
  const auto is_answering = [this](const auto& one) { return link_of_(one.first).answering(); };
  std::vector<NodeId> nodes = preferred_members();
  nodes.insert(nodes.end(), due_syncs_.begin(), due_syncs_.end());
  for (const NodeId& node : nodes) {
    const bool waits =
        sent_syncs_.contains(node) || (far_behind_ && std::ranges::any_of(sent_syncs_, is_answering));
    if ((!waits || undamped()) && link_of_(node).reachable() && due_syncs_.erase(node) > 0) send_sync(node);
  }
}

void Gossip::send_sync(const NodeId& node) {
  Contact& other = contact(node);
  const Scope scope = other.whole ? Scope::all : own_scope();
  // Version 1 would answer with the record of every node that is not listed.
  const Scope listed = link_of_(node).version >= kScopeVersion ? scope : Scope::all;
  sent_syncs_[node] = now_;
  other.exchange = Exchange::pending;
  other.sync_id = ++last_id_ | static_cast<uint64_t>(scope) << Sync::kScopeShift;
  other.corrections = corrections_;
  other.delta_version = 0;
  Sync message{.id = other.sync_id};
  for (const Peer* peer : catalog_.all()) {
    const bool due =
        in_scope(*peer, listed) || peer == &catalog_.self() || other.disputed.contains(peer->id());
    if (!due || !shareable(peer->id())) continue;
    const size_t bytes_max = peer->id() == self() ? kRecordBytesMax : 0;
    message.entries.push_back(catalog_.entry(peer->id(), bytes_max, now_, other.confirmed));
    if (message.entries.back().base != 0) other.delta_version = peer->record.version;
  }
  send(node, std::move(message));
}

Gossip::Exchange Gossip::exchange(const NodeId& node) const {
  const auto found = contacts_.find(node);
  return found == contacts_.end() ? Exchange::failed : found->second.exchange;
}

void Gossip::answer_sync(const NodeId& from, const std::string& address, const Sync& message) {
  std::map<NodeId, Status> theirs;
  for (const Entry& entry : message.entries)
    theirs.emplace_hint(theirs.end(), entry.status.node, entry.status);
  SyncReply reply{.id = message.id, .observed = address, .known = catalog_.status(from).version};
  size_t bytes = 0;
  for (const Peer* peer : catalog_.all()) {
    if (!in_scope(*peer, message.scope()) && peer->id() != from && !theirs.contains(peer->id())) continue;
    const Status& known = theirs[peer->id()];
    const bool newer = peer->record.version > known.version;
    const bool worse = peer->record.version == known.version && peer->state > known.state;
    if (!shareable(peer->id()) || (!newer && !worse)) continue;
    reply.more = bytes >= lab_limit("mesh-sync-page", kUpdateBytes, 1024);
    if (reply.more) break;
    reply.entries.push_back(catalog_.entry(peer->id(), newer ? kRecordBytesMax : 0, now_,
                                           peer->id() == from ? 0 : known.version));
    bytes += entry_bytes(reply.entries.back());
  }
  send(from, std::move(reply));
}

void Gossip::handle(const NodeId& from, const SyncReply& message) {
  observe(from, message.observed);
  Contact& other = contact(from);
  if (message.id != other.sync_id) return;
  sent_syncs_.erase(from);
  far_behind_ = message.entries.size() > kEagerRecordsMax;
  const bool delta_failed = message.known < other.delta_version;
  if (message.known <= catalog_.self().record.version) other.confirmed = delta_failed ? 0 : message.known;
  // Asking again after a page of which nothing was accepted would bring the same page.
  const bool more =
      message.more && std::ranges::any_of(message.entries, [this](const Entry& entry) {
        return !entry.record.empty() && catalog_.status(entry.status.node).version >= entry.status.version;
      });
  const size_t disputed = other.disputed.size();
  for (const Entry& entry : message.entries) {
    const Status here = catalog_.status(entry.status.node);
    if (entry.status.state < State::failed && here.state >= State::failed) other.disputed.insert(here.node);
  }
  if (more || delta_failed || other.corrections != corrections_ || other.disputed.size() > disputed)
    due_syncs_.insert(from);
  other.exchange = due_syncs_.contains(from) ? Exchange::pending : Exchange::done;
  keep_home();
}

// A sync lists the whole catalog, and in a large mesh some change is nearly always under way. Checksums are
// sums, so a difference that needs repair stays the same while other changes pass.
void Gossip::repair(const NodeId& from, const Ack& message) {
  std::optional<Difference>& difference = contact(from).difference;
  const uint64_t amount = message.checksum - catalog_.checksum();
  if (amount == 0 || !catalog_.self().live()) return difference.reset();
  if (!difference || difference->amount != amount)
    difference = {amount, now_, difference ? difference->since : now_};
  const bool lasts = now_ - difference->steady_since >= health_.stretch(kSteadyDifferenceTime) ||
                     now_ - difference->since >= health_.stretch(kAnyDifferenceTime);
  if (is_served()) doubt_home();
  const bool urgent =
      (is_member(from) && message.receiver.version == 0) || (now_ < eager_until_ && !health_.strained());
  if (now_ < repair_at_ || (is_large() && !lasts && !urgent)) return;
  if (due_syncs_.contains(from) || sent_syncs_.contains(from)) return;
  repair_at_ = now_ + (health_.stretch(kRepairPeriod) *
                       static_cast<int64_t>(1 + (catalog_.size() / kPeersPerRepairPeriod)));
  difference.reset();
  sync(from);
}

}  // namespace aspen::mesh
