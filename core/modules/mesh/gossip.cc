// The part of Gossip that moves records: flooding and sync.
#include "core/modules/mesh/gossip.h"

#include "core/base/mutant.h"

namespace aspen::mesh {
namespace {

size_t entry_bytes(const Entry& entry) {
  size_t bytes = entry.record.size();
  for (const Offer& offer : entry.removed) bytes += encoded_size_max(offer);
  return bytes;
}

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

void Gossip::send(const NodeId& to, const Frame& frame) {
  sends_.push_back({to, codec::encode(frame)});
}

Gossip::Contact& Gossip::contact(const NodeId& node) {
  Contact& found = contacts_[node];
  found.used_at = now_;
  return found;
}

// This node's record stays here until it has an address.
bool Gossip::shareable(const NodeId& node) const {
  return node == self() ? !catalog_.self().record.addresses.empty() : catalog_.find(node) != nullptr;
}

Update Gossip::update(const std::vector<Status>& known, size_t record_bytes_max) {
  Update message;
  size_t bytes = 0;
  for (const auto& [node, version, state] : known) {
    if (!shareable(node)) continue;
    message.entries.push_back(
        catalog_.entry(node, bytes < kUpdateBytes ? record_bytes_max : 0, now_, version));
    bytes += entry_bytes(message.entries.back());
  }
  return message;
}

void Gossip::receive(const NodeId& from, const std::string& address, const Frame& frame) {
  std::visit(
      [&]<typename T>(const T& message) {
        if constexpr (std::is_same_v<T, Sync>) {
          answer_sync(from, address, message);
        } else {
          report_address(from, address);
          handle(from, message);
        }
      },
      frame);
}

void Gossip::merge(const NodeId& from, const std::vector<Entry>& entries) {
  Want want;
  for (const Entry& entry : entries) {
    const Catalog::Merge outcome = catalog_.merge(entry, now_, wall_);
    if (outcome == Catalog::Merge::record_needed) {
      const bool may_be_routed = entry.status.state == State::failed && own_scope() == Scope::routed;
      if (is_long_gone(entry) && !may_be_routed && catalog_.find(entry.status.node) == nullptr) continue;
      const bool whole = entry.base != 0 || entry.status.node == self();
      want.nodes.push_back(whole ? Status{entry.status.node} : catalog_.status(entry.status.node));
    }
    if (outcome == Catalog::Merge::refused) ++records_refused_;
    if (outcome == Catalog::Merge::changed && entry.status.node == self()) ++corrections_;
  }
  if (!want.nodes.empty()) send(from, want);
}

void Gossip::handle(const NodeId& from, const Update& message) {
  merge(from, message.entries);
  for (const Entry& entry : message.entries) confirm_relayed_pushes(from, entry.status);
}

void Gossip::handle(const NodeId& from, const Want& message) {
  send(from, update(message.nodes, kRecordBytesMax));
}

void Gossip::spread() {
  std::vector<Status> changed;
  for (const NodeId& node : catalog_.take_news()) changed.push_back({node});
  const Update news = update(changed, changed.size() > kEagerRecordsMax ? 0 : kEagerRecordBytesMax);
  if (news.entries.empty()) return;
  const std::vector<NodeId> near = neighbours();
  std::set<NodeId> targets(near.begin(), near.end());
  for (const auto& [node, known] : contacts_) {
    const Peer* peer = catalog_.find(node);
    if (now_ < known.listens_until && peer != nullptr && peer->live()) targets.insert(node);
  }
  const Bytes frame = codec::encode(news);
  for (const NodeId& node : targets) sends_.push_back({node, frame});
}

void Gossip::sync(const NodeId& node, bool whole) {
  Contact& other = contact(node);
  other.whole = whole || (other.whole && other.exchange == Exchange::pending);
  other.disputed.clear();
  send_sync(node);
}

void Gossip::send_sync(const NodeId& node) {
  Contact& other = contact(node);
  const Scope scope = other.whole ? Scope::all : own_scope();
  // Version 1 would answer with the record of every node that is not listed.
  const Scope listed = version_of_(node) >= kVersion ? scope : Scope::all;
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
  merge(from, message.entries);
  std::map<NodeId, Status> theirs;
  for (const Entry& entry : message.entries) theirs[entry.status.node] = entry.status;
  SyncReply reply{.id = message.id, .observed = address, .known = catalog_.status(from).version};
  size_t bytes = 0;
  for (const Peer* peer : catalog_.all()) {
    if (!in_scope(*peer, message.scope()) && peer->id() != from && !theirs.contains(peer->id())) continue;
    const Status& known = theirs[peer->id()];
    const bool newer = peer->record.version > known.version;
    const bool worse = peer->record.version == known.version && peer->state > known.state;
    if (!shareable(peer->id()) || (!newer && !worse)) continue;
    reply.more = bytes >= kUpdateBytes;
    if (reply.more) break;
    reply.entries.push_back(catalog_.entry(peer->id(), newer ? kRecordBytesMax : 0, now_,
                                           peer->id() == from ? 0 : known.version));
    bytes += entry_bytes(reply.entries.back());
  }
  send(from, std::move(reply));
}

void Gossip::handle(const NodeId& from, const SyncReply& message) {
  merge(from, message.entries);
  observe(from, message.observed);
  Contact& other = contact(from);
  if (message.id != other.sync_id) return;
  other.exchange = Exchange::done;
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
    send_sync(from);
}

// A node does not notice by itself that its address has changed. Every release takes it from any SyncReply.
void Gossip::report_address(const NodeId& node, const std::string& address) {
  const Peer* peer = is_member_ && !address.empty() ? catalog_.find(node) : nullptr;
  if (peer == nullptr || std::ranges::count(peer->record.addresses, address) > 0) return;
  if (std::exchange(contact(node).seen_at, address) != address && !ASPEN_MUTANT("mesh-keeps-old-address"))
    send(node, SyncReply{.id = UINT64_MAX, .observed = address});
}

void Gossip::observe(const NodeId& member, const std::string& address) {
  auto is_member = [this](const NodeId& node) { return std::ranges::count(members_, node) > 0; };
  if (!observes_ || !is_member(member) || !module::check_name("address", address)) return;
  observed_[member] = address;
  std::erase_if(observed_, [&](const auto& one) { return !is_member(one.first); });
  std::vector<std::string> addresses;
  for (const auto& [node, seen] : observed_) {
    if (addresses.size() < kAddressesMax / 2 && std::ranges::count(addresses, seen) == 0)
      addresses.push_back(seen);
  }
  if (catalog_.set_addresses(std::move(addresses))) ++corrections_;
}

// `belief` is what `from` believes about this node.
void Gossip::correct(const NodeId& from, const Status& belief) {
  if (belief.node != self()) return;
  merge(from, {{belief}});
  const uint64_t version = catalog_.self().record.version;
  if (belief.version <= version) contact(from).confirmed = belief.version;
  if (belief.version < version) send(from, update({Status{self()}}, kEagerRecordBytesMax));
}

void Gossip::lost(const NodeId& node, bool was_connected) {
  if (exchange(node) == Exchange::pending) contact(node).exchange = Exchange::failed;
  if (was_connected) disconnected_.insert(node);
}

}  // namespace aspen::mesh
