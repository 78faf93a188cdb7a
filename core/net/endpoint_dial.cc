// The part of EndpointImpl that dials. A dial races one handshake per address of the peer. The first to prove
// the peer's key wins and alone sends a hello, so the peer sees one connection.
//
// A NAT keeps an entry that leads nowhere for as long as packets match it. So a dial without an answer also
// starts handshakes from a spare port. When one succeeds, the usual port gets a last chance, so that it
// stays in use if both work.
#include <algorithm>

#include "core/base/mutant.h"
#include "core/net/endpoint_impl.h"
#include "core/net/limits.h"

namespace aspen::net {

Result<Connection*> EndpointImpl::connect(const NodeId& peer, const std::string& address) {
  if (closing_ || stopped_) return fail(Code::SHUTDOWN, "the endpoint is closing");
  if (peer == tls_->id()) return fail(Code::INVALID_ARGUMENT, "a node does not connect to itself");
  if (auto known = peers_.find(peer); known != peers_.end()) {
    ConnectionState& state = *known->second;
    state.announced = true;
    if (state.liveness() == Liveness::unreachable) {
      redial(state, address);
    } else if (state.race.open()) {
      if (const Result<> added = add_to_race(state, address); !added) state.race.note(added.error());
    }
    return &state;
  }
  if (peers_.size() >= options_.connections_max) {
    return fail(Code::OVERLOADED, "{} peers are connected; at most {}, so raise connections in ASPEN_LIMITS",
                peers_.size(), options_.connections_max);
  }
  ConnectionState& state = add_peer(peer);
  state.address = address;
  state.announced = true;
  state.was_dialed = true;
  state.dialed_at = executor_.env().now();
  state.wait.arm(state.dialed_at + options_.handshake_timeout);
  if (Result<> added = add_to_race(state, address); !added) {
    // A relay may speak the address family that this socket does not.
    const Result<Address> numeric = Address::parse(address);
    if (!numeric || socket_->reaches(*numeric) || !waits_for_relays(state)) {
      peers_.erase(peer);
      return forward_error(std::move(added));
    }
    state.race.note(added.error());
  }
  await_answer(state);
  unconnected_.dial_began(peer, executor_.now());
  if (path_owner_ != nullptr) path_owner_->dial_began(peer);
  return &state;
}

// These handshakes send no hello, which would replace the connection. They only find out who is at an
// address.
void EndpointImpl::redial(ConnectionState& state, const std::string& address) {
  if (!state.detector()->dialing()) {
    state.race.finish(nullptr);
    await_answer(state);
  }
  state.detector()->begin_dial();
  if (!is_tunnel_url(address)) std::ignore = add_to_race(state, address);
}

Result<> EndpointImpl::add_to_race(ConnectionState& state, const std::string& address) {
  DialRace& race = state.race;
  if (race.asked.size() >= kDialAddressesMax || !race.asked.insert(address).second) return {};
  if (is_tunnel_url(address)) {
    if (!race.open()) race.relays = DialRace::Relays::awaited;
    return {};
  }
  ASPEN_CHECK(split_host_port(address));
  Result<Address> numeric = Address::parse(address);
  if (numeric) return dial(state, *numeric);
  if (loop_ == nullptr) return forward_error(std::move(numeric));
  if (!resolver_) {
    resolver_ = std::make_unique<Resolver>(*loop_, look_up, std::bind_front(&EndpointImpl::resolved, this));
  }
  ASPEN_TRY(const std::vector<Address> remembered, resolver_->start(address));
  race.resolving.insert(address);
  dial_all(state, remembered);
  return {};
}

Result<> EndpointImpl::dial(ConnectionState& state, const Address& address) {
  const std::string text = address.to_string();
  if (!socket_->reaches(address)) {
    return fail(Code::INVALID_ARGUMENT, "address {} cannot be reached from {}", text, local_address());
  }
  if (address.port() == 0) return fail(Code::INVALID_ARGUMENT, "address {} has no port to connect to", text);
  DialRace& race = state.race;
  if (race.dialed.size() >= kDialAddressesMax || !race.dialed.insert(text).second) return {};
  // The connection's pings go there anyway, and another node would have answered them with a reset.
  if (state.connected() && state.link->path().goes_to(address) && std::erase(strangers_, address) == 0)
    return {};
  ASPEN_TRY(std::unique_ptr<Link> link, Link::dial(context_, address, state.peer_id));
  link->connection = &state;
  std::erase(state.dialed_addresses, address);
  if (state.dialed_addresses.size() == kDialAddressesMax) state.dialed_addresses.pop_back();
  state.dialed_addresses.push_back(address);
  race.links.push_back(&adopt(std::move(link)));
  return {};
}

void EndpointImpl::dial_all(ConnectionState& state, const std::vector<Address>& addresses) {
  for (const Address& address : addresses) {
    if (const Result<> dialed = dial(state, address); !dialed) state.race.note(dialed.error());
  }
}

void EndpointImpl::resolved(const std::string& name, const Resolver::Addresses& addresses) {
  for (auto next = peers_.begin(); next != peers_.end() && !stopped_;) {
    ConnectionState& state = *(next++)->second;  // end_if_lost() may erase it
    if (state.race.resolving.erase(name) == 0) continue;
    if (addresses) {
      dial_all(state, *addresses);
    } else {
      state.race.note(addresses.error());
    }
    end_if_lost(state);
  }
}

// A dialer that the peer slows down waits for one period.
void EndpointImpl::await_answer(ConnectionState& state) {
  if (!options_.spare_ports || ASPEN_MUTANT("net-keeps-its-port")) return;
  state.unanswered.arm(executor_.env().now() + (2 * FailedAttempts::kPeriod) +
                       handshake_allowance(executor_));
}

void EndpointImpl::try_spare_port(ConnectionState& state) {
  const auto secured = std::ranges::find(state.race.links, LinkPhase::secured, &Link::phase);
  if (secured != state.race.links.end()) return take(**secured);
  std::vector<Address> silent;
  if (state.connected() && state.detector()->dialing() && state.link->path().is_udp())
    silent.push_back(state.link->path().route().address);
  for (const Link* link : state.race.links) {
    if (link->route() == nullptr && !link->was_heard() && std::ranges::count(silent, link->remote()) == 0)
      silent.push_back(link->remote());
  }
  const uint16_t port = silent.empty() ? 0 : socket_->spare_port();
  if (port == 0) return;
  for (const Address& address : silent) {
    Result<std::unique_ptr<Link>> link = Link::dial(context_, address, state.peer_id);
    if (!link) return;
    (*link)->use_port(port);
    (*link)->connection = &state;
    state.race.links.push_back(&adopt(*std::move(link)));
  }
}

void EndpointImpl::give_last_chance(const Link& spare) {
  constexpr DurationNs kLastChanceTime = 200 * kMillisecond;
  ConnectionState& state = *spare.connection;
  if (state.connected()) state.link->ping_via(state.link->path().route());
  for (Link* link : state.race.links) link->repeat_first_packet();
  state.unanswered.arm(executor_.env().now() + kLastChanceTime + spare.round_trip());
}

void EndpointImpl::handshake_failed(ConnectionState& state, Link& link) {
  link.connection = nullptr;
  std::erase(state.race.links, &link);
  // A spare port does not prolong the dial.
  const auto only_tries = [](const Link* one) { return one->path().spare_port() != 0 && !one->was_heard(); };
  if (!state.connected() && std::ranges::all_of(state.race.links, only_tries))
    DialRace{.links = std::exchange(state.race.links, {})}.finish(nullptr);
  state.race.failure = link.why();
  if (state.race.send_problem.empty()) state.race.send_problem = link.send_problem();
  if (state.connected() && link.why().code == Code::WRONG_PEER && !state.link->closed()) {
    if (state.link->path().goes_to(link.remote())) state.detector()->refused();
    if (!state.race.open()) state.detector()->fail_dial(link.why());
  }
  end_if_lost(state);
}

bool EndpointImpl::waits_for_relays(ConnectionState& state) {
  if (state.race.relays != DialRace::Relays::untried || path_owner_ == nullptr) return false;
  const Code code = state.race.failure ? state.race.failure->code : Code::UNAVAILABLE;
  const bool answered =
      code != Code::UNAVAILABLE && code != Code::CONNECTION_LOST && code != Code::INVALID_ARGUMENT;
  if (path_owner_->can_relay(state.peer_id, answered)) state.race.relays = DialRace::Relays::awaited;
  return state.race.open();
}

void EndpointImpl::end_if_lost(ConnectionState& state) {
  if (state.connected() || state.race.open() || waits_for_relays(state)) return;
  Error why = state.race.failure.value_or(Error(Code::UNAVAILABLE, "the host name has no address"));
  const bool relayed = state.race.relays == DialRace::Relays::tried;
  if (why.code == Code::UNAVAILABLE || why.code == Code::CONNECTION_LOST) {
    if (relayed) why.message = fmt::format("node {} did not answer", state.peer_id.short_string());
    if (relayed || !state.race.dialed.empty()) why.message += describe_paths(state);
  }
  end_state(state, std::move(why));
}

void EndpointImpl::dial_timed_out(ConnectionState& state) {
  if (!state.race.links.empty()) {
    const TimeNs later = state.dialed_at + options_.handshake_timeout + handshake_allowance(executor_);
    if (later > executor_.now()) return state.wait.arm(later);
  }
  std::string message = fmt::format("node {} at {} did not answer within {} ms", state.peer_id.short_string(),
                                    state.address, options_.handshake_timeout / kMillisecond);
  if (!state.race.resolving.empty()) message += "; its host name is still being resolved";
  if (state.race.failure) message += "; " + state.race.failure->message;
  end_state(state, Error(Code::UNAVAILABLE, message + describe_paths(state)));
}

}  // namespace aspen::net
