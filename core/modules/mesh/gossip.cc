// The part of Gossip that takes records in, and fetches those that it lacks.
#include "core/modules/mesh/gossip.h"

#include "core/modules/mesh/record.h"
namespace aspen::mesh {
namespace {

std::span<const Entry> entries_of(const Frame& frame) {
  if (const auto* update = std::get_if<Update>(&frame)) return update->entries;
  if (const auto* sync = std::get_if<Sync>(&frame)) return sync->entries;
  if (const auto* reply = std::get_if<SyncReply>(&frame)) return reply->entries;
  return {};
}

bool has_new_record(const Catalog& catalog, const Entry& entry) {
  return !entry.record.empty() && entry.status.version > catalog.status(entry.status.node).version;
}

}  // namespace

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

// The signatures of a large catalog take long enough to make this node miss probes. A Sync waits behind them,
// so that its reply is complete.
void Gossip::receive(const NodeId& from, const std::string& address, Frame frame) {
  heard(from);
  Arrival arrival{from, address, std::move(frame)};
  const std::span<const Entry> entries = entries_of(arrival.frame);
  const auto is_new = std::bind_front(has_new_record, std::cref(catalog_));
  const bool waits = std::cmp_greater(std::ranges::count_if(entries, is_new), kRecordsPerTurn) ||
                     (has_work() && std::holds_alternative<Sync>(arrival.frame));
  if (!waits || backlog_bytes_ > kBacklogBytesMax || undamped()) {
    merge(from, entries);
    return dispatch(arrival);
  }
  arrival.bytes = sizeof arrival;
  for (const Entry& entry : entries) {
    arrival.bytes += sizeof entry + entry_bytes(entry);
    if (is_new(entry) && fetches_.size() < peers_max())
      fetches_[entry.status.node] = {self(), entry.status.version, now_};
  }
  backlog_bytes_ += arrival.bytes;
  backlog_.push_back(std::move(arrival));
}

void Gossip::work() {
  Arrival& first = backlog_.front();
  const std::span<const Entry> rest = entries_of(first.frame).subspan(first.merged);
  size_t count = 0;
  for (size_t records = 0; count < rest.size() && records < kRecordsPerTurn; ++count)
    records += has_new_record(catalog_, rest[count]) ? 1 : 0;
  merge(first.from, rest.first(count));
  first.merged += count;
  if (count < rest.size()) return;
  const Arrival arrival = std::move(first);
  backlog_.pop_front();
  backlog_bytes_ -= arrival.bytes;
  dispatch(arrival);
}

// Its entries are merged by now.
void Gossip::dispatch(const Arrival& arrival) {
  std::visit(
      [&]<typename T>(const T& message) {
        if constexpr (std::is_same_v<T, Sync>) {
          answer_sync(arrival.from, arrival.address, message);
        } else {
          report_address(arrival.from, arrival.address);
          handle(arrival.from, message);
        }
      },
      arrival.frame);
  send_due_syncs();
}

void Gossip::merge(const NodeId& from, std::span<const Entry> entries) {
  Want want;
  for (const Entry& entry : entries) {
    const NodeId& node = entry.status.node;
    const Peer* known = catalog_.find(node);
    if (known != nullptr && entry.status == Status{node, known->record.version, State::alive}) continue;
    const std::optional session = known != nullptr ? std::optional(known->record.session) : std::nullopt;
    const State before = node == self() || known == nullptr ? entry.status.state : known->state;
    const Catalog::Merge outcome = catalog_.merge(entry, now_, wall_);
    if (outcome == Catalog::Merge::record_needed && should_fetch(from, entry))
      want.nodes.push_back(entry.base != 0 || node == self() ? Status{node} : catalog_.status(node));
    if (outcome == Catalog::Merge::refused) ++records_refused_;
    if (outcome != Catalog::Merge::changed) continue;
    const Peer& peer = *catalog_.find(node);
    if (const auto fetch = fetches_.find(node);
        fetch != fetches_.end() && fetch->second.version <= peer.record.version)
      fetches_.erase(fetch);
    if (before == State::suspect && peer.state == State::alive && session == peer.record.session)
      health_.add_sign();
    if (before == State::failed && peer.live() &&
        now_ < (contacts_.contains(node) ? contacts_.at(node).listens_until : 0))
      catch_up({node});
    if (before != peer.state && peer.state != State::left) disputes_.insert(node);
    if (node == self()) {
      ++corrections_;
      eager_until_ = now_ + kExchangeTime;  // a failed node gets no news
    } else {
      note_change(from, peer, session);
    }
  }
  if (!want.nodes.empty()) send(from, want);
}

// The node that was asked may answer without the record, when its message is full. It is then asked again.
bool Gossip::should_fetch(const NodeId& from, const Entry& entry) {
  const auto& [node, version, state] = entry.status;
  const bool may_be_routed = state == State::failed && own_scope() == Scope::routed;
  // News of a visit was held back, so it is older.
  const bool visited = state == State::left && is_large();
  const bool gone = visited ? !watched || entry.age > kVisitTime + (3 * kRepairPeriod) : is_long_gone(entry);
  if (gone && !may_be_routed && catalog_.find(node) == nullptr) return false;
  if (undamped() || ASPEN_MUTANT("mesh-fetches-from-everyone")) return true;
  const auto running = fetches_.find(node);
  if (running != fetches_.end() && running->second.version >= version && running->second.asked != from &&
      entry.base == 0) {
    running->second.other = from;
    return false;
  }
  if (fetches_.size() < peers_max()) fetches_[node] = {from, version, now_};
  return true;
}

void Gossip::repeat_fetches() {
  if (has_work()) return;
  const DurationNs patience = health_.stretch(kFetchTime);
  std::map<NodeId, Want> wants;
  for (auto next = fetches_.begin(); next != fetches_.end();) {
    auto& [node, fetch] = *next;
    const bool overdue = now_ - fetch.started >= patience;
    if (overdue && (!fetch.other || catalog_.status(node).version >= fetch.version)) {
      next = fetches_.erase(next);
      continue;
    }
    if (overdue) {
      fetch = {*fetch.other, fetch.version, now_};
      wants[fetch.asked].nodes.push_back(catalog_.status(node));
    }
    ++next;
  }
  for (const auto& [node, want] : wants) send(node, want);
}

void Gossip::handle(const NodeId& from, const Update& message) {
  for (const Entry& entry : message.entries) confirm_relayed_pushes(from, entry.status);
}

void Gossip::handle(const NodeId& from, const Want& message) {
  send(from, update(message.nodes, kRecordBytesMax));
}

// A node does not notice by itself that its address has changed. Every release takes it from any SyncReply.
void Gossip::report_address(const NodeId& node, const std::string& address) {
  const Peer* peer = is_member_ && !address.empty() ? catalog_.find(node) : nullptr;
  if (peer == nullptr || std::ranges::count(peer->record.addresses, address) > 0) return;
  if (std::exchange(contact(node).seen_at, address) != address && !ASPEN_MUTANT("mesh-keeps-old-address"))
    send(node, SyncReply{.id = UINT64_MAX, .observed = address});
}

void Gossip::observe(const NodeId& member, const std::string& address) {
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
  merge(from, std::array{Entry{belief}});
  const uint64_t version = catalog_.self().record.version;
  if (belief.version <= version) contact(from).confirmed = belief.version;
  if (belief.version < version) send(from, update({Status{self()}}, kEagerRecordBytesMax));
}

void Gossip::lost(const NodeId& node, bool was_connected) {
  if (exchange(node) == Exchange::pending) contact(node).exchange = Exchange::failed;
  due_syncs_.erase(node);
  if (link_of_(node).state != Link::State::unreachable) sent_syncs_.erase(node);
  if (was_connected) disconnected_.insert(node);
}

}  // namespace aspen::mesh
