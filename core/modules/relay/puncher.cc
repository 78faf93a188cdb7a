#include "core/modules/relay/puncher.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/module/module.h"
#include "core/modules/relay/classify.h"

namespace aspen::relay {
namespace {

const char* knock_purpose(bool answer) {
  return answer ? "knock answer" : "knock";
}

}  // namespace

Puncher::Target::Target(Puncher& owner, const NodeId& node)
    : peer(node),
      secret(owner.host_.paths.secret(node)),
      token(prove(secret, "token", {}, 0)),
      timer(owner.host_.executor, [&owner, this] { owner.advance(*this); }) {
  if (const auto address = net::Address::parse(owner.host_.endpoint.find_open(node)->remote_address()))
    began_at = *address;
}

Puncher::Target& Puncher::target_for(const NodeId& peer) {
  Target& target = targets_.try_emplace(peer, *this, peer).first->second;
  by_token_[target.token] = &target;
  return target;
}

void Puncher::forget(const NodeId& peer) {
  if (const auto gone = targets_.extract(peer)) by_token_.erase(gone.mapped().token);
}

// A connection leaves a tunnel, and a member that is no relay, even if hole punching is off.
bool Puncher::wants_udp(const NodeId& peer) const {
  if (host_.tunnel_to(peer)) return !ASPEN_MUTANT("relay-stays-in-tunnel");
  if (!host_.relayed(peer)) return false;
  return host_.settings.punch ||
         std::ranges::count(neighbours_.relays(), host_.paths.route(peer)->relays.front()) == 0;
}

void Puncher::seek(const NodeId& peer) {
  const bool unreachable = host_.endpoint.find(peer) == nullptr;
  // Its direct path has failed before, and may carry nothing larger than a knock.
  if (!unreachable && (host_.relayed(peer) || host_.tunnel_to(peer))) return;
  if (ASPEN_MUTANT("relay-keeps-old-address")) return;
  Target& target = target_for(peer);
  if (target.seek_nonce == 0) target.seek_nonce = host_.executor.env().random_u64();
  std::vector<net::Address> addresses = host_.paths.dialed_addresses(peer);
  const auto add = [&](const auto& address) {
    if (address && std::ranges::count(addresses, *address) == 0) addresses.push_back(*address);
  };
  add(target.began_at);
  add(target.knocked_from);
  for (const std::string& text : host_.directory.addresses(peer)) add(net::Address::parse(text));
  for (const net::Address& address : addresses) {
    knock(target, false, target.seek_nonce, address);
    if (unreachable && address != target.began_at) host_.paths.ping_via({.peer = peer, .address = address});
  }
}

void Puncher::relayed(const NodeId& peer) {
  if (!wants_udp(peer)) return;
  Target& target = target_for(peer);
  // A path that carries knocks but soon fails is tried ever more rarely.
  if (host_.executor.now() - std::exchange(target.direct_since, kNever) >= kStablePathTime) {
    target.pause.reset();
    if (host_.executor.now() >= target.ends_at) target.attempts = 0;
    target.next_at = 0;
  }
  target.timer.arm(host_.executor.now());
}

void Puncher::begin(Target& target) {
  ++host_.statistics.punch_attempts;
  ++target.attempts;
  target.ends_at = host_.executor.now() + kPunchTime;
  target.next_at = target.ends_at + target.pause.next();
  target.nonce = host_.executor.env().random_u64();
  target.has_offer = false;
  // The peer cannot offer what its host name resolves to.
  target.addresses = host_.paths.dialed_addresses(target.peer);
  target.addresses.resize(std::min(target.addresses.size(), kCandidatesMax / 2));
  if (target.addresses.empty() && target.began_at) target.addresses.push_back(*target.began_at);
}

void Puncher::advance(Target& target) {
  const TimeNs now = host_.executor.now();
  if (now >= target.ends_at) {
    if (!wants_udp(target.peer)) return;
    if (now < target.next_at) return target.timer.arm(target.next_at);
    begin(target);
  }
  target.timer.arm(now + kRetryPeriod);
  if (!target.has_offer) offer(target, false);
  for (const net::Address& address : target.addresses) knock(target, false, target.nonce, address);
}

void Puncher::offer(const Target& target, bool answer) {
  neighbours_.survey();
  Punch message{answer, {}};
  auto add = [&](const std::string& address) {
    const bool fits = message.addresses.size() < kCandidatesMax && net::Address::parse(address);
    if (fits && std::ranges::count(message.addresses, address) == 0) message.addresses.push_back(address);
  };
  // A symmetric NAT's ports are of no use to anybody but their observers.
  if (neighbours_.nat() != mesh::NatClass::symmetric)
    std::ranges::for_each(neighbours_.observed_addresses(), add);
  std::ranges::for_each(host_.directory.addresses(host_.self), add);
  // The best come first. If they are too many, each further attempt offers the next ones.
  std::vector<net::Address> local = host_.paths.local_addresses();
  std::erase_if(local, std::not_fn(is_external));
  const size_t places = kCandidatesMax - message.addresses.size();
  const size_t first = local.size() > places ? (target.attempts - 1) * places : 0;
  for (size_t i = 0; i < local.size(); ++i) add(local[(first + i) % local.size()].to_string());
  (void)host_.endpoint.find_open(target.peer)->send_datagram(module::kNat, codec::encode(message));
}

void Puncher::receive(net::Connection& from, const Punch& message) {
  if (!host_.settings.punch && !wants_udp(from.peer())) return;
  Target& target = target_for(from.peer());
  const TimeNs now = host_.executor.now();
  if (now >= target.ends_at) {
    if (message.answer) return;
    begin(target);
    target.timer.arm(now + kRetryPeriod);
  }
  target.has_offer = true;
  if (!message.answer) offer(target, true);
  for (const std::string& text : message.addresses) {
    const Result<net::Address> address = net::Address::parse(text);
    if (address && address->port() != 0 && !address->is_wildcard()) add_address(target, *address);
  }
}

void Puncher::add_address(Target& target, const net::Address& address) {
  if (target.addresses.size() >= 2 * kCandidatesMax || std::ranges::count(target.addresses, address) > 0)
    return;
  target.addresses.push_back(address);
  knock(target, false, target.nonce, address);
}

void Puncher::knock(const Target& target, bool answer, uint64_t nonce, const net::Address& to,
                    const net::Address& source) {
  const Bytes proof = prove(target.secret, knock_purpose(answer), host_.self, nonce);
  host_.paths.send_raw(codec::encode(Knock{target.token, answer, nonce, proof}), to, source);
}

void Puncher::receive_knock(BytesView packet, const net::Address& from, const net::Address& arrived_at) {
  const Result<Knock> message = codec::decode<Knock>(packet, "knock");
  if (!message) return void(++host_.statistics.invalid_packets);
  // Private addresses repeat, so knocks meant for other nodes do arrive.
  const auto found = by_token_.find(message->token);
  if (found == by_token_.end()) return;
  Target& target = *found->second;
  const Bytes expected = prove(target.secret, knock_purpose(message->answer), target.peer, message->nonce);
  if (!same_proof(message->proof, expected) && !ASPEN_MUTANT("relay-trusts-any-knock")) {
    return void(++host_.statistics.invalid_packets);
  }
  const TimeNs now = host_.executor.now();
  if (!message->answer) {
    knock(target, true, message->nonce, from, arrived_at);
    target.knocked_from = from;
    host_.endpoint.find_open(target.peer)->probe();  // one of the two may have a new address
  } else if (message->nonce == target.seek_nonce) {
    target.seek_nonce = 0;
    if (host_.is_silent(target.peer)) move_to(target, from, arrived_at);
    return;
  }
  if (now >= target.ends_at) return;
  if (!message->answer) return add_address(target, from);
  if (message->nonce != target.nonce) return;
  target.ends_at = 0;
  if (!wants_udp(target.peer)) return;
  ++host_.statistics.punch_successes;
  move_to(target, from, arrived_at);
}

void Puncher::move_to(Target& target, const net::Address& address, const net::Address& source) {
  const bool moves = host_.endpoint.find_open(target.peer)->remote_address() != address.to_string();
  host_.paths.set_route({target.peer, {}, address, source});
  if (!moves) return;
  target.direct_since = host_.executor.now();
  neighbours_.connection_changed(target.peer);
  log(LogLevel::info, "the connection to {} is direct, to {}", target.peer.short_string(),
      address.to_string());
}

}  // namespace aspen::relay
