#include "core/modules/relay/neighbours.h"

#include <ranges>

#include "core/module/module.h"
#include "core/modules/relay/classify.h"

namespace aspen::relay {

void Neighbours::ask(const NodeId& peer) {
  Observer& observer = observers_[peer];
  net::Connection* connection = host_.direct(peer);
  const TimeNs now = host_.executor.now();
  if (connection == nullptr || now < observer.ask_at) return;
  observer.ask_at = now + (host_.is_silent(peer) ? kUpkeepPeriod : kRetryPeriod);
  const bool home = std::ranges::count(homes_, peer) > 0;
  if (home) connection->needed_until = now + kNeededTime;
  (void)connection->send_datagram(module::kNat, codec::encode(Observe{home}));
}

bool Neighbours::survey() {
  if (observers_.size() < kObserversMax) {
    for (const net::Connection* connection : host_.endpoint.connections()) {
      if (observers_.size() >= kObserversMax) break;
      if (connection->version(module::kNat) && !host_.relayed(connection->peer())) ask(connection->peer());
    }
  }
  for (const auto& [peer, observer] : observers_) ask(peer);
  return std::ranges::all_of(observers_, [](const auto& one) { return one.second.answered; });
}

void Neighbours::receive(net::Connection& from, const Observe& message) {
  if (message.home && host_.settings.relay) from.needed_until = host_.executor.now() + kNeededTime;
  answer(from, std::nullopt);
}

void Neighbours::answer(net::Connection& to, const std::optional<NodeId>& first) const {
  const bool must_be_told = to.version(module::kNat) < kMembersForwardVersion;
  const bool forwards = host_.settings.relay || (must_be_told && host_.settings.forward != Forward::none);
  const Observed observed{to.remote_address(), forwards, hints(first)};
  (void)to.send_datagram(module::kNat, codec::encode(observed));
}

std::vector<RelayHint> Neighbours::hints_of(const NodeId& peer) const {
  const auto found = observers_.find(peer);
  return found != observers_.end() ? found->second.hints : std::vector<RelayHint>();
}

std::vector<RelayHint> Neighbours::hints(const std::optional<NodeId>& first) const {
  std::vector<RelayHint> found;
  auto add = [&](const NodeId& relay) {
    if (found.size() == kHomeRelays || std::ranges::count(found, relay, &RelayHint::node) > 0) return;
    const std::vector<std::string> addresses = host_.directory.addresses(relay);
    if (!addresses.empty()) found.push_back({relay, addresses.front()});
  };
  if (first) add(*first);
  std::ranges::for_each(homes_, add);
  std::ranges::for_each(host_.directory.relays(), add);
  return found;
}

void Neighbours::receive(net::Connection& from, const Observed& message) {
  const auto found = observers_.find(from.peer());
  if (found == observers_.end()) return;
  const Result<net::Address> address = net::Address::parse(message.address);
  const std::optional<net::Address> sees = address ? std::optional(*address) : std::nullopt;
  if (sees != found->second.sees) {
    local_.clear();
    upkeep_.arm(host_.executor.now());
  }
  const bool relay = message.relay && host_.settings.accepts_relay(from.membership());
  found->second = {host_.executor.now() + kObservationTime, true, relay, sees, message.hints};
}

mesh::NatClass Neighbours::nat() const {
  if (host_.settings.nat != mesh::NatClass::unknown) return host_.settings.nat;
  std::vector<net::Address> observed;
  for (const auto& [peer, observer] : observers_) {
    if (observer.sees) observed.push_back(*observer.sees);
  }
  if (local_.empty() && !observed.empty()) local_ = host_.paths.local_addresses();
  return classify(local_, observed);
}

std::vector<std::string> Neighbours::observed_addresses() const {
  std::set<std::string> addresses;
  for (const auto& [peer, observer] : observers_) {
    if (observer.sees) addresses.insert(observer.sees->to_string());
  }
  return {addresses.begin(), addresses.end()};
}

std::vector<NodeId> Neighbours::relays() const {
  std::vector<NodeId> found;
  auto add = [&](const NodeId& relay) {
    if (host_.direct(relay) != nullptr && std::ranges::count(found, relay) == 0) found.push_back(relay);
  };
  std::ranges::for_each(homes_, add);
  std::ranges::for_each(host_.directory.relays(), add);
  // A node outside the mesh knows only these.
  for (const auto& [peer, observer] : observers_) {
    if (observer.relay) add(peer);
    for (const RelayHint& hint : observer.hints) add(hint.node);
  }
  return found;
}

bool Neighbours::knows_relays() const {
  auto knows = [](const auto& one) { return one.second.relay || !one.second.hints.empty(); };
  return !host_.directory.relays().empty() || std::ranges::any_of(observers_, knows);
}

std::vector<NodeId> Neighbours::members_towards(const NodeId& peer) const {
  std::vector<NodeId> members = host_.directory.members();
  const bool is_client = std::ranges::count(members, peer) == 0;
  // The mesh keeps dialing failed nodes.
  if (is_client && !host_.directory.is_live(peer) && host_.endpoint.find_open(peer) == nullptr) return {};
  std::erase_if(members, [&](const NodeId& member) {
    const net::Connection* connection = host_.direct(member);
    return member == peer || connection == nullptr ||
           connection->version(module::kNat) < kMembersForwardVersion || host_.is_silent(member) ||
           (is_client && refuse_clients_.contains(member));
  });
  return members;
}

// A member that was just removed is refused as a client, so a refusal about a member is not kept.
void Neighbours::note_refusal(const NodeId& member, const NodeId& peer) {
  if (host_.direct(member) != nullptr && !host_.is_member(peer)) refuse_clients_.insert(member);
}

void Neighbours::dial_members() {
  if (host_.executor.now() < dial_members_at_) return;
  dial_members_at_ = host_.executor.now() + kUpkeepPeriod;
  for (const NodeId& member : host_.directory.members() | std::views::take(kRoutesMax)) {
    if (host_.endpoint.find_open(member) == nullptr) host_.directory.dial(member);
  }
}

void Neighbours::dial_relays(size_t count) {
  const std::set<NodeId>& known = host_.directory.relays();
  if (count == 0 || host_.executor.now() < dial_at_ || !knows_relays()) return;
  dial_at_ = host_.executor.now() + kUpkeepPeriod;
  if (known.empty()) return dial_hints();
  // Each node starts at its own id, which spreads nodes over the relays.
  for (size_t left = known.size(); left > 0 && count > 0; --left) {
    const auto next = known.upper_bound(last_dialed_);
    last_dialed_ = next != known.end() ? *next : *known.begin();
    if (host_.endpoint.find(last_dialed_) != nullptr) continue;
    host_.directory.dial(last_dialed_);
    --count;
  }
}

void Neighbours::dial_hints() {
  std::vector<RelayHint> all;
  for (const auto& [peer, observer] : observers_) std::ranges::copy(observer.hints, std::back_inserter(all));
  for (const auto& [node, address] : all) (void)host_.endpoint.connect(node, address);
}

void Neighbours::relays_changed() {
  dial_at_ = 0;
  upkeep_.arm(host_.executor.now());
}

void Neighbours::connection_changed(const NodeId& peer) {
  observers_.erase(peer);
  refuse_clients_.erase(peer);
  if (host_.directory.relays().contains(peer)) upkeep_.arm(host_.executor.now());
}

void Neighbours::upkeep() {
  const std::set<NodeId>& known = host_.directory.relays();
  const bool had_homes = !homes_.empty();
  std::erase_if(homes_,
                [&](const NodeId& home) { return !known.contains(home) || host_.direct(home) == nullptr; });
  // Without any relay, records stay as they are and no timer runs.
  if (known.empty() && !host_.settings.relay && !had_homes) return;
  upkeep_.arm(next_multiple(host_.executor.now(), kUpkeepPeriod));
  const size_t wanted = homes_wanted();
  for (const NodeId& relay : relays()) {
    if (homes_.size() >= wanted || !known.contains(relay) || std::ranges::count(homes_, relay) > 0) continue;
    homes_.push_back(relay);
    observers_[relay].ask_at = 0;
  }
  for (const NodeId& home : homes_) ask(home);
  dial_relays(wanted - homes_.size());
  survey();
  // New homes displace other observers.
  for (auto it = observers_.begin(); it != observers_.end() && observers_.size() > kObserversMax;) {
    it = std::ranges::count(homes_, it->first) == 0 ? observers_.erase(it) : std::next(it);
  }
  host_.directory.publish({host_.settings.relay, nat(), homes_});
}

}  // namespace aspen::relay
