// The nouns of the mesh: what a node says about itself, and what others believe about it.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "core/crypto/grant.h"

namespace aspen::mesh {

enum class OfferKind : uint8_t { subscription = 1, publication = 2, service = 3, daemon_kind = 4 };

// Something a node provides or wants. The module that owns the kind gives the fields their meaning, and
// checks a peer's offer against Peer::membership before it acts on it.
struct Offer {
  OfferKind kind = OfferKind::subscription;
  std::string name;   // text, at most 255 bytes; may be empty
  Bytes detail = {};  // at most 16 KiB

  auto operator<=>(const Offer&) const = default;
};

// Signed by the node that it describes.
struct Record {
  NodeId node;
  uint64_t version = 0;  // the higher one replaces the lower, also across restarts
  uint64_t session = 0;  // module::Identity::session
  bool left = false;
  crypto::GrantChain chain = {};
  std::vector<std::string> addresses = {};
  std::set<std::string> tags = {};
  std::set<Offer> offers = {};

  bool operator==(const Record&) const = default;
};

enum class State : uint8_t { alive = 0, suspect = 1, failed = 2, left = 3 };
const char* to_string(State state);

struct Peer {
  Record record;
  crypto::Membership membership;  // what record.chain allows
  State state = State::alive;

  const NodeId& id() const { return record.node; }
  bool live() const { return state <= State::suspect; }
};

// A peer as programs see it.
struct PeerInfo {
  NodeId id;
  State state = State::alive;
  std::vector<std::string> addresses;
  std::vector<std::string> tags;

  bool operator==(const PeerInfo&) const = default;
};

}  // namespace aspen::mesh
