// The nouns of the mesh: what a node says about itself, and what others believe about it.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "core/mesh/limits.h"
#include "core/module/access.h"

namespace aspen::mesh {

enum class OfferKind : uint8_t { subscription = 1, publication = 2, service = 3, daemon_kind = 4 };

// Something a node provides or wants. The module that owns the kind gives the fields their meaning, and
// checks a peer's offer against Peer::membership before it acts on it.
struct Offer {
  OfferKind kind = OfferKind::subscription;
  std::string name;   // as module::check_name allows, or empty
  Bytes detail = {};  // at most 16 KiB

  auto operator<=>(const Offer&) const = default;
  // Unknown kinds are kept, so that a node can pass on the records of newer releases.
  static void fields(auto& self, auto& field) {
    field("kind", self.kind, {.max = UINT8_MAX});
    field("name", self.name, {.max = module::kNameBytesMax, .text = true});
    field("detail", self.detail, {.max = kOfferDetailBytesMax});
  }
};

// Signed by the node that it describes.
struct Record {
  static constexpr uint64_t kKind = 1;
  NodeId node;
  uint64_t version = 0;  // the higher one replaces the lower, also across restarts
  uint64_t session = 0;  // module::Identity::session
  bool left = false;
  crypto::GrantChain chain = {};
  std::vector<std::string> addresses = {};
  std::set<std::string> tags = {};
  std::set<Offer> offers = {};

  bool operator==(const Record&) const = default;
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("version", self.version, {.min = 1});
    field("session", self.session);
    field("left", self.left);
    field("chain", self.chain);
    field("addresses", self.addresses, {.max = module::kNameBytesMax, .count = kAddressesMax, .text = true});
    field("tags", self.tags, {.max = module::kNameBytesMax, .count = kTagsMax, .text = true});
    field("offers", self.offers, {.count = kOffersMax});
  }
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

// What changed about one node. A node that is not live offers nothing: its offers are `removed` when it
// fails or leaves, and `added` when it returns. After a restart all old ones are removed and all new added.
struct Change {
  const Peer& peer;
  std::vector<Offer> removed;
  std::vector<Offer> added;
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
