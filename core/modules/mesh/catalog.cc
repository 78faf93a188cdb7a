#include "core/modules/mesh/catalog.h"

#include "core/base/assert.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/modules/mesh/record.h"
namespace aspen::mesh {
namespace {

size_t signed_size_max(const Record& record, const OfferDigest& digest) {
  constexpr size_t kLengthBytes = 4;  // by which two prefixes can grow
  return codec::encode(without_offers(record)).size() + kLengthBytes + digest.offer_bytes() +
         crypto::kSignatureBytes;
}

// Whether their PeerInfo differs.
bool looks_different(const Peer& a, const Peer& b) {
  const auto shown = [](const Peer& peer) {
    const Record& record = peer.record;
    return std::tie(record.node, record.session, peer.state, record.addresses, record.tags,
                    record.capabilities, record.reach);
  };
  return shown(a) != shown(b);
}

DurationNs keep_time(State state) {
  return state == State::left ? kKeepLeft : kKeepFailed;
}

uint64_t checksum_of(const Peer& peer) {
  return peer.live() ? (peer.record.session | 1) * peer.record.version : 0;
}

const NodeId& next_in(const std::set<NodeId>& ring, const NodeId& from) {
  const auto next = ring.upper_bound(from);
  return next != ring.end() ? *next : *ring.begin();
}

// The offers that `entry`, whose record lists `given`, adds to `present` or removes from it.
std::vector<Offer> changed_offers(const std::set<Offer>& present, const std::set<Offer>& given,
                                  const Entry& entry) {
  std::vector<Offer> changed;
  auto out = std::back_inserter(changed);
  if (entry.base == 0) {
    std::ranges::set_symmetric_difference(present, given, out);
  } else {
    std::ranges::copy_if(entry.removed, out, [&](const Offer& one) { return present.contains(one); });
    std::ranges::copy_if(given, out, [&](const Offer& one) { return !present.contains(one); });
  }
  return changed;
}

}  // namespace

Catalog::Catalog(const crypto::KeyPair& key, const NetworkId& network, Peer self, Listener listener)
    : key_(key), network_(network), listener_(std::move(listener)), self_(&rows_[key.id()]) {
  self_->peer = std::move(self);
  self_->digest = OfferDigest(self_->peer.record.offers);
  self_->log = OfferLog(self_->peer.record.version);
}

void Catalog::raise_version() {
  ++self_->peer.record.version;
  self_->signature.clear();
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
  if (self().record.offers.size() >= kOffersMax ||
      self_->digest.offer_bytes() + encoded_size_max(offer) > kOffersBytesMax) {
    return fail(
        Code::LIMIT_EXCEEDED,
        "this node has {} subscriptions, services and daemon kinds in {} bytes; at most {} in {} bytes: "
        "close some, or use wildcards",
        offer_counts_.size(), self_->digest.offer_bytes(), kOffersMax, kOffersBytesMax);
  }
  offer_counts_.emplace(offer, 1);
  self_->digest.toggle(offer);
  self_->peer.record.offers.insert(offer);
  raise_version();
  self_->log_change(offer);
  announce({self(), {}, {offer}}, false);
  return {};
}

void Catalog::withdraw(const Offer& offer) {
  auto known = offer_counts_.find(offer);
  if (known == offer_counts_.end() || --known->second > 0) return;
  const Change change{self(), {offer}, {}};
  offer_counts_.erase(known);
  self_->digest.toggle(offer);
  self_->peer.record.offers.erase(offer);
  raise_version();
  self_->log_change(change.removed.front());
  announce(change, false);
}

bool Catalog::set_addresses(std::vector<std::string> addresses, const std::string& source) {
  addresses_[source] = std::move(addresses);
  std::vector<std::string> all;
  for (const auto& [name, some] : addresses_) {
    for (const std::string& address : some) {
      const bool fresh = all.size() < kAddressesMax && std::ranges::count(all, address) == 0;
      if (fresh && module::check_name("address", address)) all.push_back(address);
    }
  }
  if (all == self().record.addresses || self().record.left) return false;
  self_->peer.record.addresses = std::move(all);
  raise_version();
  announce({self(), {}, {}}, true);
  return true;
}

bool Catalog::set_reach(Reach reach) {
  if (reach.relays.size() > kRelaysMax) reach.relays.resize(kRelaysMax);
  if (reach == self().record.reach || self().record.left) return false;
  self_->peer.record.reach = std::move(reach);
  raise_version();
  announce({self(), {}, {}}, true);
  return true;
}

bool Catalog::set_capabilities(Capabilities capabilities) {
  if (capabilities == self().record.capabilities || self().record.left) return false;
  self_->peer.record.capabilities = std::move(capabilities);
  raise_version();
  announce({self(), {}, {}}, true);
  return true;
}

void Catalog::set_chain(crypto::GrantChain chain, crypto::Membership membership) {
  self_->peer.record.chain = std::move(chain);
  self_->peer.membership = std::move(membership);
  raise_version();
}

void Catalog::leave() {
  self_->peer.record.left = true;
  std::erase_if(self_->peer.record.offers,
                [](const Offer& offer) { return offer.kind != OfferKind::process; });
  self_->digest = OfferDigest(self_->peer.record.offers);
  offer_counts_.clear();
  self_->peer.state = State::left;
  raise_version();
}

Catalog::Merge Catalog::merge(const Entry& entry, TimeNs now, WallNs wall) {
  const Status& heard = entry.status;
  if (heard.node == key_.id()) return merge_own(entry, now, wall);
  const uint64_t version = status(heard.node).version;
  if (heard.version > version) return merge_newer(entry, now, wall);
  if (heard.version < version && !entry.record.empty()) ++records_replayed_;
  if (heard.version < version || heard.state == State::alive || !is_live(heard.node)) return Merge::unchanged;
  const bool was_alive = is_alive(heard.node);
  if (was_alive) set_state(rows_.at(heard.node), State::suspect, now);
  suspects_.at(heard.node).confirmed |= heard.state != State::suspect;
  return was_alive ? Merge::changed : Merge::unchanged;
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
    if (entry.record.empty() || entry.base != 0) return Merge::record_needed;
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
  Result<SignedRecord> given = decode_record(entry.record);
  if (!given || given->record.node != heard.node || given->record.version != heard.version ||
      given->record.left != (heard.state == State::left))
    return Merge::refused;

  Row fresh;
  Row& old = known != nullptr ? rows_.at(heard.node) : fresh;
  const std::set<Offer>& offers = old.peer.record.offers;
  const std::vector<Offer> changed = changed_offers(offers, given->record.offers, entry);
  size_t count = offers.size();
  for (const Offer& offer : changed) {
    old.digest.toggle(offer);
    count = offers.contains(offer) ? count - 1 : count + 1;
  }
  const size_t bytes = signed_size_max(given->record, old.digest);
  Bytes signature = given->signature;
  Result<Peer> peer = verify_record(*std::move(given), old.digest.root(), network_, wall, known, &chains_);
  if (!peer || count > kOffersMax || bytes > kRecordBytesMax || !within_share(*peer, bytes) ||
      !make_space(heard.node, bytes)) {
    for (const Offer& offer : changed) old.digest.toggle(offer);
    // The signature also fails when a delta does not fit the version that is here.
    return !peer && entry.base != 0 ? Merge::record_needed : Merge::refused;
  }
  const bool doubted = heard.state == State::failed && known != nullptr && known->live();
  peer->state = doubted ? State::suspect : heard.state;
  Row& row = rows_.try_emplace(heard.node, std::move(fresh)).first->second;
  bytes_ = bytes_ - std::exchange(row.bytes, bytes) + bytes;
  row.signature = std::move(signature);
  row.since = peer->live() ? now : now - entry.age;
  if (!peer->live()) peer->gone_at = row.since;
  replace(row, *std::move(peer), changed);
  if (doubted) suspects_.at(heard.node).confirmed = true;
  if (known == nullptr && is_long_gone(entry)) news_.erase(heard.node);
  return Merge::changed;
}

// Takes all but the offers from `peer`.
void Catalog::replace(Row& row, Peer peer, const std::vector<Offer>& changed) {
  const bool continues = row.peer.id() == peer.id() && row.peer.record.session == peer.record.session &&
                         row.peer.live() && peer.live();
  const bool visible = looks_different(row.peer, peer);
  std::set<Offer> offers = std::move(row.peer.record.offers);
  Change change{row.peer, {}, {}};
  if (!continues && row.peer.live()) change.removed.assign(offers.begin(), offers.end());
  others_checksum_ += checksum_of(peer) - checksum_of(row.peer);
  row.peer = std::move(peer);
  file_by_state(row);
  if (!continues) row.log = OfferLog(row.peer.record.version);
  for (const Offer& offer : changed) {
    const bool added = offers.insert(offer).second;
    if (!added) offers.erase(offer);
    if (!continues) continue;
    (added ? change.added : change.removed).push_back(offer);
    row.log_change(offer);
  }
  if (!continues && row.peer.live()) change.added.assign(offers.begin(), offers.end());
  row.peer.record.offers = std::move(offers);
  news_.insert(row.peer.id());
  announce(change, visible);
}

void Catalog::set_state(Row& row, State state, TimeNs now) {
  others_checksum_ -= checksum_of(row.peer);
  row.peer.state = state;
  others_checksum_ += checksum_of(row.peer);
  row.since = now;
  file_by_state(row);
  Change change{row.peer, {}, {}};
  if (state == State::failed) {
    row.peer.gone_at = now;
    change.removed.assign(row.peer.record.offers.begin(), row.peer.record.offers.end());
  }
  news_.insert(row.peer.id());
  announce(change, true);
}

void Catalog::file_by_state(const Row& row) {
  const NodeId& node = row.peer.id();
  suspects_.erase(node);
  failed_.erase(node);
  if (row.peer.state == State::suspect) suspects_[node] = {row.since};
  if (row.peer.state == State::failed) failed_.insert(node);
  if (row.peer.live()) {
    live_.insert(node);
  } else {
    live_.erase(node);
    forget_at_ = std::min(forget_at_, row.since + keep_time(row.peer.state));
  }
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

static bool ignored(const NodeId& node) {
  report_loss(
      "the mesh, or the ticket's share of it, is full, so the record of node {} is ignored; raise mesh_nodes "
      "in ASPEN_LIMITS",
      node.short_string());
  return false;
}

// Only live nodes count: the others are evicted when space is needed.
bool Catalog::within_share(const Peer& peer, size_t bytes) const {
  const bool ample = rows_.size() < peers_max() / 4 && bytes_ < catalog_bytes_max() / 4;
  if (ample || !peer.live()) return true;
  const Share share = peer.membership.share;
  ShareUse count{.capacity = peers_max()};
  ShareUse size{bytes, bytes, catalog_bytes_max()};
  size_t replaced = 0;
  for (const auto& [id, row] : rows_) {
    if (!row.peer.live()) continue;
    const size_t same = row.peer.membership.share == share ? 1 : 0;
    if (id == peer.id()) {
      replaced = same * row.bytes;
      continue;
    }
    ++count.used;
    count.held += same;
    size.used += row.bytes;
    size.held += same * row.bytes;
  }
  // A node that is already here can always refute a suspicion.
  const bool fits = (replaced > 0 || check_share(share, count, "peers")) &&
                    (bytes <= replaced || check_share(share, size, "bytes of records"));
  return fits || ignored(peer.id());
}

bool Catalog::make_space(const NodeId& node, size_t bytes) {
  const auto replaced = rows_.find(node);
  const bool is_new = replaced == rows_.end();
  const size_t freed = is_new ? 0 : replaced->second.bytes;
  while ((is_new && rows_.size() >= peers_max()) || bytes_ - freed + bytes > catalog_bytes_max()) {
    const Row* oldest = nullptr;
    for (const auto& [id, row] : rows_) {
      if (row.peer.live() || id == node || &row == self_) continue;
      if (oldest == nullptr || row.since < oldest->since) oldest = &row;
    }
    if (oldest == nullptr) return ignored(node);
    forget(oldest->peer.id());
  }
  return true;
}

void Catalog::forget(NodeId node) {
  ASPEN_ASSERT(!live_.contains(node) && !suspects_.contains(node));
  bytes_ -= rows_.extract(node).mapped().bytes;
  news_.erase(node);
  failed_.erase(node);
  listener_.forgotten(node);
}

void Catalog::forget_old(TimeNs now) {
  if (now < forget_at_) return;
  forget_at_ = kNever;
  for (auto next = rows_.begin(); next != rows_.end();) {
    const Row& row = next++->second;
    if (row.peer.live() || &row == self_) continue;
    if (const TimeNs due = row.since + keep_time(row.peer.state); now < due) {
      forget_at_ = std::min(forget_at_, due);
    } else {
      forget(row.peer.id());
    }
  }
}

void Catalog::restart_suspicions(TimeNs now) {
  for (auto& [node, suspicion] : suspects_) suspicion.since = now;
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

const Peer* Catalog::successor(const NodeId& from) const {
  return live_.empty() ? nullptr : find(next_in(live_, from));
}

const Peer* Catalog::next_failed(const NodeId& from) const {
  return failed_.empty() ? nullptr : find(next_in(failed_, from));
}

Status Catalog::status(const NodeId& node) const {
  const Peer* peer = find(node);
  return peer == nullptr ? Status{node} : Status{node, peer->record.version, peer->state};
}

Entry Catalog::entry(const NodeId& node, size_t record_bytes_max, TimeNs now, uint64_t base) {
  Row& row = rows_.at(node);
  Entry entry{status(node)};
  if (!row.peer.live() && &row != self_) entry.age = std::min(now - row.since, kKeepFailed);
  if (record_bytes_max == 0) return entry;
  const Record& record = row.peer.record;
  const size_t bytes = signed_size_max(record, row.digest);
  if (bytes > record_bytes_max) return entry;
  if (row.signature.empty()) row.signature = record_signature(record, row.digest.root(), network_, key_);
  const bool worthwhile =
      base != 0 && base <= record.version && row.digest.offer_bytes() > kEagerRecordBytesMax;
  if (const auto changed = worthwhile ? row.log.since(base) : std::nullopt) {
    Record delta = without_offers(record);
    for (const Offer& offer : *changed)
      (record.offers.contains(offer) ? delta.offers : entry.removed).insert(offer);
    entry.base = base;
    entry.record = codec::encode(delta) + row.signature;
  } else {
    entry.record = codec::encode(record) + row.signature;
  }
  return entry;
}

uint64_t Catalog::checksum() const {
  return others_checksum_ + checksum_of(self());
}

}  // namespace aspen::mesh
