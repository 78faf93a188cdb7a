#include "core/mesh/catalog.h"

#include "core/base/mutant.h"
#include "core/mesh/record.h"

namespace aspen::mesh {
namespace {

size_t encoded_size_max(const Offer& offer) {
  return offer.name.size() + offer.detail.size() + 6;
}

DurationNs keep_time(State state) {
  return state == State::left ? kKeepLeft : kKeepFailed;
}

// The offers that `a` has in force and `b` has not.
std::vector<Offer> offers_only_in(const Peer& a, const Peer& b) {
  if (!a.live()) return {};
  if (!b.live() || a.record.session != b.record.session)
    return {a.record.offers.begin(), a.record.offers.end()};
  std::vector<Offer> offers;
  std::ranges::set_difference(a.record.offers, b.record.offers, std::back_inserter(offers));
  return offers;
}

}  // namespace

Catalog::Catalog(const crypto::KeyPair& key, const NetworkId& network, Peer self, Listener listener)
    : key_(key), network_(network), listener_(std::move(listener)), self_(&rows_[key.id()]) {
  self_->peer = std::move(self);
}

void Catalog::raise_version() {
  ++self_->peer.record.version;
  self_->signed_record.clear();
  news_.insert(key_.id());
}

Result<> Catalog::offer(const Offer& offer) {
  if (auto known = offer_counts_.find(offer); known != offer_counts_.end()) {
    ++known->second;
    return {};
  }
  if (!offer.name.empty()) {
    ASPEN_CHECK(module::check_name("name", offer.name));
  }
  if (offer.detail.size() > kOfferDetailBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the description of \"{}\" is {} bytes; at most {}", offer.name,
                offer.detail.size(), kOfferDetailBytesMax);
  }
  if (offer_counts_.size() >= kOffersMax || offer_bytes_ + encoded_size_max(offer) > kOffersBytesMax) {
    return fail(
        Code::LIMIT_EXCEEDED,
        "this node has {} subscriptions, services and daemon kinds in {} bytes; at most {} in {} bytes: "
        "close some, or use wildcards",
        offer_counts_.size(), offer_bytes_, kOffersMax, kOffersBytesMax);
  }
  offer_counts_.emplace(offer, 1);
  offer_bytes_ += encoded_size_max(offer);
  self_->peer.record.offers.insert(offer);
  raise_version();
  announce({self(), {}, {offer}}, false);
  return {};
}

void Catalog::withdraw(const Offer& offer) {
  auto known = offer_counts_.find(offer);
  if (known == offer_counts_.end() || --known->second > 0) return;
  const Change change{self(), {offer}, {}};
  offer_counts_.erase(known);
  offer_bytes_ -= encoded_size_max(offer);
  self_->peer.record.offers.erase(offer);
  raise_version();
  announce(change, false);
}

void Catalog::set_addresses(std::vector<std::string> addresses) {
  self_->peer.record.addresses = std::move(addresses);
  raise_version();
  announce({self(), {}, {}}, true);
}

void Catalog::leave() {
  self_->peer.record.left = true;
  self_->peer.record.offers.clear();
  self_->peer.state = State::left;
  raise_version();
}

Catalog::Merge Catalog::merge(const Entry& entry, TimeNs now, WallNs wall) {
  const Status& heard = entry.status;
  if (heard.node == key_.id()) return merge_own(entry, now, wall);
  const uint64_t version = status(heard.node).version;
  if (heard.version > version) return merge_newer(entry, now, wall);
  if (heard.version < version || heard.state == State::alive || !is_alive(heard.node))
    return Merge::unchanged;
  set_state(rows_.at(heard.node), State::suspect, now);
  return Merge::changed;
}

Catalog::Merge Catalog::merge_own(const Entry& entry, TimeNs now, WallNs wall) {
  Record& own = self_->peer.record;
  if (own.left || entry.status.version < own.version) return Merge::unchanged;
  if (entry.status.version == own.version) {
    if (entry.status.state == State::alive || ASPEN_MUTANT("mesh-suspicion-not-refuted"))
      return Merge::unchanged;
  } else {
    // A record of an earlier run, whose clock was ahead. The rate limit is for two nodes that share a key.
    if (now < overtake_at_) return Merge::unchanged;
    if (entry.record.empty()) return Merge::record_needed;
    const Result<Peer> earlier = verify_record(entry.record, network_, wall, &self());
    if (!earlier || earlier->id() != own.node || earlier->record.version <= own.version)
      return Merge::refused;
    // The leap passes the versions of that run which only other nodes have seen.
    constexpr uint64_t kLeap = uint64_t{1} << 30;
    own.version = earlier->record.version + kLeap + own.session % kLeap;
    overtake_at_ = now + kRepairPeriod;
  }
  raise_version();
  return Merge::changed;
}

Catalog::Merge Catalog::merge_newer(const Entry& entry, TimeNs now, WallNs wall) {
  const Status& heard = entry.status;
  const Peer* known = find(heard.node);
  // The margin keeps catalogs from handing an entry back and forth as it expires.
  if (known == nullptr && entry.age > keep_time(heard.state) - kExchangeTime) return Merge::unchanged;
  if (entry.record.empty()) return Merge::record_needed;
  Result<Peer> peer = verify_record(entry.record, network_, wall, known);
  if (!peer || peer->id() != heard.node || peer->record.version != heard.version ||
      peer->record.left != (heard.state == State::left) || !within_share(*peer, entry.record.size()) ||
      !make_space(heard.node, entry.record.size())) {
    return Merge::refused;
  }
  const bool doubted = heard.state == State::failed && known != nullptr && known->live();
  peer->state = doubted ? State::suspect : heard.state;
  Row& row = rows_[heard.node];
  const Peer before = std::exchange(row.peer, *std::move(peer));
  bytes_ = bytes_ - row.signed_record.size() + entry.record.size();
  row.signed_record = entry.record;
  row.since = row.peer.live() ? now : now - entry.age;
  news_.insert(heard.node);
  announce({row.peer, offers_only_in(before, row.peer), offers_only_in(row.peer, before)},
           describe(before) != describe(row.peer));
  return Merge::changed;
}

void Catalog::set_state(Row& row, State state, TimeNs now) {
  row.peer.state = state;
  row.since = now;
  Change change{row.peer, {}, {}};
  if (state == State::failed) {
    change.removed.assign(row.peer.record.offers.begin(), row.peer.record.offers.end());
  } else {
    news_.insert(row.peer.id());
  }
  announce(change, true);
}

void Catalog::announce(const Change& change, bool visible) {
  const NodeId& node = change.peer.id();
  for (const Offer& offer : change.added) ++providers_[{offer.kind, offer.name}][node];
  for (const Offer& offer : change.removed) {
    auto nodes = providers_.find({offer.kind, offer.name});
    if (--nodes->second.at(node) == 0) nodes->second.erase(node);
    if (nodes->second.empty()) providers_.erase(nodes);
  }
  listener_.changed(change, visible);
}

// Only live nodes count: the others are evicted when space is needed.
bool Catalog::within_share(const Peer& peer, size_t bytes) const {
  const bool ample = rows_.size() < kPeersMax / 4 && bytes_ < kCatalogBytesMax / 4;
  if (ample || !peer.live()) return true;
  const Share share = peer.membership.share;
  ShareUse count{.capacity = kPeersMax};
  ShareUse size{bytes, bytes, kCatalogBytesMax};
  size_t replaced = 0;
  for (const auto& [id, row] : rows_) {
    if (!row.peer.live()) continue;
    const size_t same = row.peer.membership.share == share ? 1 : 0;
    if (id == peer.id()) {
      replaced = same * row.signed_record.size();
      continue;
    }
    ++count.used;
    count.held += same;
    size.used += row.signed_record.size();
    size.held += same * row.signed_record.size();
  }
  // A node that is already here can always refute a suspicion.
  return (replaced > 0 || check_share(share, count, "peers")) &&
         (bytes <= replaced || check_share(share, size, "bytes of records"));
}

bool Catalog::make_space(const NodeId& node, size_t bytes) {
  const auto replaced = rows_.find(node);
  const bool is_new = replaced == rows_.end();
  const size_t freed = is_new ? 0 : replaced->second.signed_record.size();
  while ((is_new && rows_.size() >= kPeersMax) || bytes_ - freed + bytes > kCatalogBytesMax) {
    const Row* oldest = nullptr;
    for (const auto& [id, row] : rows_) {
      if (row.peer.live() || id == node || &row == self_) continue;
      if (oldest == nullptr || row.since < oldest->since) oldest = &row;
    }
    if (oldest == nullptr) return false;
    forget(oldest->peer.id());
  }
  return true;
}

void Catalog::forget(NodeId node) {
  bytes_ -= rows_.extract(node).mapped().signed_record.size();
  news_.erase(node);
  listener_.forgotten(node);
}

void Catalog::expire(TimeNs now) {
  for (auto next = rows_.begin(); next != rows_.end();) {
    Row& row = (next++)->second;
    if (row.peer.state == State::suspect && now - row.since >= kSuspicionTime)
      set_state(row, State::failed, now);
    if (!row.peer.live() && &row != self_ && now - row.since >= keep_time(row.peer.state))
      forget(row.peer.id());
  }
}

void Catalog::restart_suspicions(TimeNs now) {
  for (auto& [id, row] : rows_) {
    if (row.peer.state == State::suspect) row.since = now;
  }
}

const Peer* Catalog::find(const NodeId& node) const {
  const auto row = rows_.find(node);
  return row == rows_.end() ? nullptr : &row->second.peer;
}

bool Catalog::is_alive(const NodeId& node) const {
  const Peer* peer = find(node);
  return peer != nullptr && peer->state == State::alive;
}

std::vector<const Peer*> Catalog::all() const {
  std::vector<const Peer*> peers;
  peers.reserve(rows_.size());
  for (const auto& [id, row] : rows_) peers.push_back(&row.peer);
  return peers;
}

std::vector<const Peer*> Catalog::providers(OfferKind kind, const std::string& name) const {
  std::vector<const Peer*> peers;
  if (const auto nodes = providers_.find({kind, name}); nodes != providers_.end()) {
    for (const auto& [node, count] : nodes->second) peers.push_back(find(node));
  }
  return peers;
}

const Peer* Catalog::successor(const NodeId& from, State state) const {
  auto row = rows_.upper_bound(from);
  for (size_t left = rows_.size(); left > 0; --left, ++row) {
    if (row == rows_.end()) row = rows_.begin();
    if (row->second.peer.state == state && &row->second != self_) return &row->second.peer;
  }
  return nullptr;
}

Status Catalog::status(const NodeId& node) const {
  const Peer* peer = find(node);
  return peer == nullptr ? Status{node} : Status{node, peer->record.version, peer->state};
}

Entry Catalog::entry(const NodeId& node, size_t record_bytes_max, TimeNs now) {
  Row& row = rows_.at(node);
  Entry entry{status(node)};
  if (!row.peer.live() && &row != self_) entry.age = std::min(now - row.since, kKeepFailed);
  if (row.signed_record.empty()) row.signed_record = sign_record(row.peer.record, network_, key_);
  if (row.signed_record.size() <= record_bytes_max) entry.record = row.signed_record;
  return entry;
}

uint64_t Catalog::checksum() const {
  uint64_t sum = 0;
  for (const auto& [id, row] : rows_) {
    if (row.peer.live()) sum += (row.peer.record.session | 1) * row.peer.record.version;
  }
  return sum;
}

}  // namespace aspen::mesh
