// The messages of the mesh subprotocol (docs/reference/wire.md, "The mesh").
#pragma once

#include "core/base/limits.h"
#include "core/module/codec.h"
#include "core/modules/mesh/limits.h"
#include "core/modules/mesh/types.h"

namespace aspen::mesh {

inline constexpr uint32_t kScopeVersion = 2;  // adds Scope, PushRequest, Pushed and DialRequest
inline constexpr uint32_t kHomeVersion = 3;   // adds the flags of Ping
inline constexpr uint32_t kVersion = kHomeVersion;

// What the sender believes about a node. Version 0: it has no record of it.
struct Status {
  NodeId node;
  uint64_t version = 0;
  State state = State::alive;

  bool operator==(const Status&) const = default;
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("version", self.version);
    field("state", self.state, {.max = static_cast<uint64_t>(State::left)});
  }
};

struct Entry {
  Status status;
  DurationNs age = 0;  // since the node failed or left, so that all catalogs forget it at the same time
  Bytes record = {};   // signed; empty: ask for it with Want
  // Not 0: a delta for a node that has this version or a later one. `record` has only the added offers.
  uint64_t base = 0;
  std::set<Offer> removed = {};

  static void fields(auto& self, auto& field) {
    field("status", self.status);
    field("age", self.age, {.max = kKeepFailed});
    field("record", self.record, {.max = kRecordBytesMax});
    field("base", self.base);
    field("removed", self.removed, {.count = kOffersMax});
  }
};

struct Ping {
  static constexpr uint64_t kKind = 1;
  // Flags in the id, which earlier versions only echo.
  static constexpr uint64_t kWantsNoNews = uint64_t{1} << 63;
  static constexpr uint64_t kToHome = uint64_t{1} << 62;
  uint64_t id = 0;  // of a probe, or 0
  Status receiver;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("receiver", self.receiver);
  }
};

struct Ack {
  static constexpr uint64_t kKind = 2;
  uint64_t id = 0;
  Status receiver;
  uint64_t checksum = 0;  // Catalog::checksum

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("receiver", self.receiver);
    field("checksum", self.checksum);
  }
};

// Asks the receiver to ping `target`, and to send an Ack if it answers.
struct PingRequest {
  static constexpr uint64_t kKind = 3;
  uint64_t id = 0;
  NodeId target;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("target", self.target);
  }
};

struct Update {
  static constexpr uint64_t kKind = 4;
  std::vector<Entry> entries;

  static void fields(auto& self, auto& field) { field("entries", self.entries, {.count = kListedPeersMax}); }
};

struct Want {
  static constexpr uint64_t kKind = 5;
  std::vector<Status> nodes;  // version 0: the whole record

  static void fields(auto& self, auto& field) { field("nodes", self.nodes, {.count = kListedPeersMax}); }
};

// Which nodes a SyncReply brings besides those that the Sync lists. `routed`: the live ones, and failed ones
// with subscriptions, for which a publisher keeps messages.
enum class Scope : uint8_t { all = 0, routed = 1, live = 2 };

struct Sync {
  static constexpr uint64_t kKind = 6;
  // The scope is in the id, which version 1 only echoes.
  static constexpr int kScopeShift = 62;
  uint64_t id = 0;
  std::vector<Entry> entries;  // the sender's catalog within the scope; only its own entry may carry a record

  Scope scope() const { return std::min(static_cast<Scope>(id >> kScopeShift), Scope::live); }
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("entries", self.entries, {.count = kListedPeersMax});
  }
};

struct SyncReply {
  static constexpr uint64_t kKind = 7;
  uint64_t id = 0;
  std::string observed;        // the address that the Sync came from
  std::vector<Entry> entries;  // what the requester lacks
  bool more = false;
  uint64_t known = 0;  // the version of the requester's record that the sender now has

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("observed", self.observed, {.max = limits::kAddressBytesMax, .text = true});
    field("entries", self.entries, {.count = kListedPeersMax});
    field("more", self.more);
    field("known", self.known);
  }
};

// Asks the receiver to send the sender's record to `target`, and to answer Pushed once that has it.
struct PushRequest {
  static constexpr uint64_t kKind = 8;
  NodeId target;

  static void fields(auto& self, auto& field) { field("target", self.target); }
};

struct Pushed {
  static constexpr uint64_t kKind = 9;
  NodeId target;
  uint64_t version = 0;  // of the receiver's record, which `target` has

  static void fields(auto& self, auto& field) {
    field("target", self.target);
    field("version", self.version);
  }
};

// Asks the receiver to make `target` ping the sender, and so connect to it.
struct DialRequest {
  static constexpr uint64_t kKind = 10;
  NodeId target;

  static void fields(auto& self, auto& field) { field("target", self.target); }
};

using Frame =
    std::variant<Ping, Ack, PingRequest, Update, Want, Sync, SyncReply, PushRequest, Pushed, DialRequest>;

}  // namespace aspen::mesh
