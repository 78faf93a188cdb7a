// The connection to one peer whose key and membership have been verified.
//
// There is at most one per peer, whoever dialed. It multiplexes streams and unreliable datagrams of any
// number of subprotocols. connect() hands one out before it is established, so that a second caller finds
// the first one's dial; streams and datagrams are possible from on_connected on.
//
// Invariants: state moves only forward: connecting, connected, closed. Exactly one on_disconnected ends it,
// after the on_close of each of its streams.
// Lifetime: owned by the Endpoint; valid until on_disconnected has returned.
// Thread safety: none; the engine thread only. No callback runs inside a call.
#pragma once

#include <optional>
#include <string>

#include "core/base/share_budget.h"
#include "core/base/time.h"
#include "core/crypto/grant.h"
#include "core/net/stream.h"

namespace aspen::net {

class Endpoint;
class LivenessDetector;

// The code with which a connection without streams is closed. No stream that ends with it was seen.
inline constexpr Code kClosedUnused = Code::SESSION_EXPIRED;

enum class ConnectionPhase : uint8_t { connecting, connected, closed };

// How long a peer has left this node waiting (liveness.h).
enum class Liveness : uint8_t {
  answering,
  silent,       // new work should go elsewhere if it can
  unreachable,  // silent for so long that only patient streams still wait
};

class Connection {
 public:
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  virtual Endpoint& endpoint() = 0;
  virtual const NodeId& peer() const = 0;
  virtual ConnectionPhase phase() const = 0;
  bool connected() const { return phase() == ConnectionPhase::connected; }
  // True when this side dialed it.
  virtual bool dialed() const = 0;
  // What the peer's chain amounts to. Meaningful once connected.
  virtual const crypto::Membership& membership() const = 0;
  // "host:port" of the peer; the address asked for until connected; empty on a relay or in a tunnel.
  virtual std::string remote_address() const = 0;
  // "direct", "tcp" or "relayed". Requires: it is connected.
  virtual const char* path() const { return "direct"; }
  // Smoothed; 0 until connected.
  virtual DurationNs round_trip() const = 0;
  // What a transfer should keep under way to fill the path: a multiple of the bytes that have lately passed
  // in one round trip, in the busier direction. Its owner sets a lower and an upper bound.
  virtual size_t window_bytes() const { return 0; }
  Liveness liveness() const;
  // Pings the peer, so that its silence would show.
  void probe() const;
  // Whether to send work now that could not be sent elsewhere afterwards. Not while an answer is late, and
  // with `after_idling` not before an idle peer has answered a ping. After false, on_liveness or the end
  // follows.
  bool confirm(bool after_idling) const;
  // Null unless it is connected over a network.
  virtual LivenessDetector* detector() const { return nullptr; }

  // The version both ends speak, or none when the peer does not offer the subprotocol.
  virtual std::optional<uint32_t> version(uint64_t subprotocol) const = 0;

  // Errors: UNSUPPORTED (not registered here, or not offered by the peer in a common version),
  // CONNECTION_LOST (not connected), OVERLOADED (limits::kStreamsPerPeerMax are open).
  virtual Result<Stream*> open_stream(uint64_t subprotocol) = 0;
  // Whether a stream is open, whoever opened it.
  virtual bool has_streams() const { return true; }
  // May be lost, reordered or duplicated, never corrupted. Errors: as open_stream; LIMIT_EXCEEDED over
  // datagram_bytes_max(subprotocol); OVERLOADED (limits::kDatagramsQueuedMax wait).
  virtual Result<> send_datagram(uint64_t subprotocol, BytesView datagram) = 0;
  virtual size_t datagram_bytes_max(uint64_t subprotocol) const = 0;

  // True while the connections of the peer's ticket buffer half of its share. Bulk data should then wait:
  // at the full share, the connection that holds most is closed.
  virtual bool short_of_buffers() const { return false; }

  // Tells the peer why and ends the connection. Frames not yet acknowledged may be lost.
  virtual void close(Code code, std::string_view reason) = 0;

  // For the owner of the endpoint; not touched here.
  void* user_data = nullptr;
  // Until then relayed traffic depends on this connection, so it is not idle even without streams.
  TimeNs needed_until = 0;
  // The ticket's share of limits::kRequestsBytesMax, from which to take() what is kept for the peer's
  // requests.
  ShareHold requests;

 protected:
  Connection() = default;
  ~Connection() = default;
};

// For implementations: the version to speak, or why neither stream nor datagram can be sent. Errors:
// CONNECTION_LOST, UNSUPPORTED.
Result<uint32_t> usable_version(const Connection& connection, uint64_t subprotocol);

}  // namespace aspen::net
