// The messages of relays (subprotocol 17) and of NAT traversal (18). docs/reference/wire.md specifies them.
#pragma once

#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/module/codec.h"
#include "core/modules/relay/limits.h"
#include "core/net/paths.h"

namespace aspen::relay {

inline constexpr size_t kProofBytes = 16;
// Of subprotocol 18. From this version on, a node asks members to forward without being told that they do.
inline constexpr uint32_t kMembersForwardVersion = 2;

// Shows that `sender` wrote the other arguments for the connection that has `secret`.
Bytes prove(const Hash& secret, std::string_view purpose, const NodeId& sender, uint64_t number,
            BytesView more = {});
// In constant time.
bool same_proof(BytesView given, BytesView expected);

// A QUIC packet of the connection between the two ends of the path, or half of one.
struct Packet {
  static constexpr uint64_t kKind = 1;
  enum class Part : uint8_t { whole = 0, first = 1, second = 2 };
  Part part = Part::whole;
  uint16_t number = 0;  // pairs the halves
  BytesView bytes;

  static void fields(auto& self, auto& field) {
    field("part", self.part, {.max = static_cast<uint64_t>(Part::second)});
    field("number", self.number);
    field("bytes", self.bytes, {.max = net::kRelayedPacketBytes});
  }
};

// Asks the other end to move an established connection to this path, or confirms that it has.
struct Probe {
  static constexpr uint64_t kKind = 2;
  bool answer = false;
  uint64_t round = 0;
  BytesView proof;

  static void fields(auto& self, auto& field) {
    field("answer", self.answer);
    field("round", self.round, {.min = 1});
    field("proof", self.proof, {.max = kProofBytes});
  }
};

// From the first node of the path: it did not forward something towards `target`.
struct Refusal {
  static constexpr uint64_t kKind = 3;
  enum class Reason : uint8_t { not_a_relay = 0, not_connected = 1 };
  NodeId target;
  Reason reason = Reason::not_a_relay;

  static void fields(auto& self, auto& field) {
    field("target", self.target);
    field("reason", self.reason, {.max = static_cast<uint64_t>(Reason::not_connected)});
  }
};

using Body = std::variant<Packet, Probe, Refusal>;

// Relays pass it on unchanged.
struct Envelope {
  static constexpr uint64_t kKind = 1;
  std::vector<NodeId> path;  // the sender, the relays, the receiver
  bool may_dial = false;     // a relay without a connection to the next node should make one
  Body body;

  static void fields(auto& self, auto& field) {
    field("path", self.path, {.count = kHopsMax + 2});
    field("may_dial", self.may_dial);
    field("body", self.body);
  }
};

struct Observe {
  static constexpr uint64_t kKind = 1;
  bool home = false;  // the receiver is one of the sender's home relays

  static void fields(auto& self, auto& field) { field("home", self.home); }
};

struct RelayHint {
  NodeId node;
  std::string address;

  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("address", self.address, {.max = limits::kAddressBytesMax, .text = true});
  }
};

struct Observed {
  static constexpr uint64_t kKind = 2;
  std::string address;  // where the Observe came from; empty if it was relayed
  bool relay = false;
  std::vector<RelayHint> hints = {};  // other relays, for a node outside the mesh

  static void fields(auto& self, auto& field) {
    field("address", self.address, {.max = limits::kAddressBytesMax, .text = true});
    field("relay", self.relay);
    field("hints", self.hints, {.count = kHomeRelays});
  }
};

// Both ends knock at the other's addresses from now on.
struct Punch {
  static constexpr uint64_t kKind = 3;
  bool answer = false;
  std::vector<std::string> addresses;

  static void fields(auto& self, auto& field) {
    field("answer", self.answer);
    field("addresses", self.addresses,
          {.max = limits::kAddressBytesMax, .count = kCandidatesMax, .text = true});
  }
};

using NatMessage = std::variant<Observe, Observed, Punch>;

// Travels outside QUIC, after net::kRawPrefix.
struct Knock {
  static constexpr uint64_t kKind = 1;
  BytesView token;  // names the connection
  bool answer = false;
  uint64_t nonce = 0;
  BytesView proof;

  static void fields(auto& self, auto& field) {
    field("token", self.token, {.max = kProofBytes});
    field("answer", self.answer);
    field("nonce", self.nonce);
    field("proof", self.proof, {.max = kProofBytes});
  }
};

// Travels outside QUIC in a tunnel, after net::kRawPrefix. It moves a connection into that tunnel.
struct TunnelProbe {
  static constexpr uint64_t kKind = 2;
  NodeId sender;
  Probe probe;

  static void fields(auto& self, auto& field) {
    field("sender", self.sender);
    field("probe", self.probe);
  }
};

struct GatewayUrl {
  NodeId node;
  std::string url;

  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("url", self.url, {.max = limits::kAddressBytesMax, .text = true});
  }
};

// The answer to a ping, unless it would be empty.
struct GatewayUrls {
  static constexpr uint64_t kKind = 1;
  std::vector<GatewayUrl> gateways;

  static void fields(auto& self, auto& field) { field("gateways", self.gateways, {.count = kGatewaysMax}); }
};

}  // namespace aspen::relay
