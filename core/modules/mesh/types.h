// The nouns of the mesh: what a node says about itself, and what others believe about it.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "core/module/access.h"
#include "core/module/process.h"
#include "core/modules/mesh/limits.h"

namespace aspen::mesh {

enum class OfferKind : uint8_t {
  subscription = 1,
  publication = 2,
  service = 3,
  daemon_kind = 4,
  wasm = 5,
  process = 6,
  actor_kind = 7,
  in_store = 8,  // store_mesh.h
  group = 9,
  reported = 10,
  unreached = 11  // unreached.h
};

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

// The detail of the offer of the kind `process`. Unlike a new field of the record, older releases pass it on.
struct ProcessDetail : module::Process {
  static constexpr uint64_t kKind = 1;
};

// A typed fact that a node states about itself (capabilities.h).
struct Capability {
  enum class Type : uint8_t { boolean = 0, number = 1, text = 2, list = 3 };
  std::string name;
  Type type = Type::boolean;
  uint64_t bits = 0;                    // 0 or 1, or those of a double
  std::vector<std::string> texts = {};  // one, or the items of a list

  bool operator==(const Capability&) const = default;
  static void fields(auto& self, auto& field) {
    field("name", self.name, {.max = module::kNameBytesMax, .text = true});
    field("type", self.type, {.max = static_cast<uint64_t>(Type::list)});
    field("bits", self.bits);
    field("texts", self.texts, {.max = module::kNameBytesMax, .count = kCapabilityItemsMax, .text = true});
  }
};
using Capabilities = std::vector<Capability>;  // by name

enum class NatClass : uint8_t { unknown = 0, open = 1, cone = 2, symmetric = 3 };

// How a node is reached when its addresses do not suffice.
struct Reach {
  bool relay = false;  // it forwards packets for others
  NatClass nat = NatClass::unknown;
  std::vector<NodeId> relays = {};  // that forward packets to it

  bool operator==(const Reach&) const = default;
  static void fields(auto& self, auto& field) {
    field("relay", self.relay);
    field("nat", self.nat, {.max = static_cast<uint64_t>(NatClass::symmetric)});
    field("relays", self.relays, {.count = kRelaysMax});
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
  Capabilities capabilities = {};
  Reach reach = {};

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
    field("capabilities", self.capabilities, {.count = kCapabilitiesMax});
    field("reach", self.reach);
  }
};

enum class State : uint8_t { alive = 0, suspect = 1, failed = 2, left = 3 };
const char* to_string(State state);

struct Peer {
  Record record;
  crypto::Membership membership;  // what record.chain allows
  State state = State::alive;
  std::optional<TimeNs> gone_at = {};  // when it failed or left, which may be before this node started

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
  std::string capabilities = {};  // a JSON object
  bool relay = false;
  NatClass nat = NatClass::unknown;
  DurationNs round_trip = 0;  // 0: not connected
  std::string host = {};
  std::string program = {};
  uint32_t pid = 0;
  std::string path = {};

  bool operator==(const PeerInfo&) const = default;
};

struct ConnectionEvent {
  bool connected = false;
  std::string reason = {};
};

// capi/api/mesh.toml documents the fields of these two.
struct FindOptions {
  std::string where = {};
  std::string tenant = {};
  std::string region = {};
  bool ranked = false;
  uint32_t limit = 0;
  bool cached = false;
};

struct Verdict {
  NodeId id;
  bool matches = false;
  std::string reason = {};
};

}  // namespace aspen::mesh
