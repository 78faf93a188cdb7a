// A Connection over QUIC: one peer, and the link that carries it or will.
//
// While connecting, the link may change: two nodes that dial each other at once settle on one of the two
// links (see EndpointImpl::claim), and for a moment there may be none.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "core/net/connection.h"
#include "core/net/hello.h"
#include "core/net/link.h"

namespace aspen::net {

class EndpointImpl;

// The handshakes of a dial until one has proved the peer's key.
struct DialRace {
  // `awaited`: every address has failed, and the first handshake over a relay is yet to begin.
  enum class Relays : uint8_t { untried, awaited, tried };

  bool open() const { return !links.empty() || !resolving.empty() || relays == Relays::awaited; }
  // For an address that could not be dialed. The error of a handshake says more, and is kept.
  void note(const Error& why) {
    if (!failure) failure = why;
  }
  // Closes all handshakes but `winner`, which may be null.
  void finish(const Link* winner);

  std::set<std::string> asked;      // as given to connect()
  std::set<std::string> resolving;  // the names among them whose lookup is running
  std::set<std::string> dialed;     // numeric addresses
  std::vector<Link*> links;
  std::optional<Error> failure;
  std::string send_problem;  // of a handshake that has failed
  Relays relays = Relays::untried;
};

struct ConnectionState final : Connection {
  ConnectionState(EndpointImpl& endpoint, const NodeId& peer, rt::Executor& executor);

  // Connection.
  Endpoint& endpoint() override;
  const NodeId& peer() const override { return peer_id; }
  ConnectionPhase phase() const override { return current_phase; }
  bool dialed() const override { return was_dialed; }
  const crypto::Membership& membership() const override { return acceptance.membership; }
  std::string remote_address() const override;
  const char* path() const override;
  DurationNs round_trip() const override { return connected() ? link->round_trip() : 0; }
  size_t window_bytes() const override { return connected() ? link->path().window_bytes() : 0; }
  LivenessDetector* detector() const override { return connected() ? &link->liveness() : nullptr; }
  std::optional<uint32_t> version(uint64_t subprotocol) const override;
  Result<Stream*> open_stream(uint64_t subprotocol) override;
  bool has_streams() const override { return connected() && link->has_streams(); }
  Result<> send_datagram(uint64_t subprotocol, BytesView datagram) override;
  size_t datagram_bytes_max(uint64_t subprotocol) const override;
  bool short_of_buffers() const override { return connected() && link->short_of_buffers(); }
  void close(Code code, std::string_view reason) override;

  EndpointImpl& owner;
  const NodeId peer_id;
  std::string address;  // asked for
  std::vector<Address> dialed_addresses;
  ConnectionPhase current_phase = ConnectionPhase::connecting;
  // The user knows of it: its end must be told.
  bool announced = false;
  DialRace race;
  Link* link = nullptr;
  bool was_dialed = false;  // the link it was connected by
  TimeNs dialed_at = 0;
  TimeNs connected_at = 0;
  Acceptance acceptance;
  std::optional<Error> why;
  // Gives up a dial that has no link: no address answered, or the other side's dial never came.
  rt::Timer wait;
  rt::Timer unanswered;  // until a dial tries a spare port, and then until it takes it
};

}  // namespace aspen::net
