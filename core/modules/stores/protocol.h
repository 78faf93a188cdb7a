// The catalog of named stores, what a stream to one begins with, and their part of a backup.
// docs/reference/wire.md specifies the bytes.
#pragma once

#include "core/group/groups.h"
#include "core/module/codec.h"
#include "core/modules/stores/limits.h"

namespace aspen::stores {

inline constexpr codec::Bounds kNameBounds{.max = kStoreNameBytesMax, .text = true};
inline constexpr codec::Bounds kIdBounds{.min = 1, .max = node::kNamedStoreGroups - 1};

struct Entry {
  static constexpr uint64_t kKind = 1;
  std::string name;
  uint64_t id = 0;       // counts the stores of the network
  uint64_t request = 0;  // of the Create that made it
  uint32_t replicas = kStoreReplicasDefault;
  NodeId network = {};  // another one than the node's: it comes from a backup, and has no group yet
  WallNs created = 0;
  Bytes founders = {};  // the group's first raft::Config, with their incarnations in the default store
  // Those of them that have never given up their replica. Only they may start from the first state.
  std::set<NodeId> may_found = {};
  std::vector<NodeId> nodes = {};           // that are to hold it
  std::vector<std::string> addresses = {};  // of those

  raft::GroupId group() const { return node::kNamedStoreGroupsAfter + id; }
  bool places_on(const NodeId& node) const { return std::ranges::count(nodes, node) > 0; }
  bool operator==(const Entry&) const = default;

  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("id", self.id, kIdBounds);
    field("request", self.request);
    field("replicas", self.replicas, {.min = 1, .max = kStoreReplicasMax});
    field("network", self.network);
    field("created", self.created, {.max = INT64_MAX});
    field("founders", self.founders, {.max = 16u << 10});
    field("may_found", self.may_found, {.count = kStoreReplicasMax});
    field("nodes", self.nodes, {.count = 2 * kStoreReplicasMax});
    field("addresses", self.addresses, {.max = 512, .count = 2 * kStoreReplicasMax, .text = true});
  }
};

// The first frame of a stream of kInStore. The rest is as on a stream of `subprotocol`. With the store 0, a
// Request and its Outcome follow.
struct Header {
  static constexpr uint64_t kKind = 2;
  uint64_t store = 0;
  uint64_t subprotocol = 0;

  static void fields(auto& self, auto& field) {
    field("store", self.store, {.max = kIdBounds.max});
    field("subprotocol", self.subprotocol);
  }
};

// These are for the leader of the default store, and may be repeated.
struct Create {
  static constexpr uint64_t kKind = 3;
  std::string name;
  uint32_t replicas = kStoreReplicasDefault;
  uint64_t request = 0;  // random

  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("replicas", self.replicas, {.min = 1, .max = kStoreReplicasMax});
    field("request", self.request);
  }
};

struct Delete {
  static constexpr uint64_t kKind = 4;
  std::string name;
  uint64_t id = 0;

  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("id", self.id, kIdBounds);
  }
};

struct SetReplicas {
  static constexpr uint64_t kKind = 10;
  static constexpr uint32_t kSince = 5;  // the subprotocol's version
  std::string name;
  uint64_t id = 0;
  uint32_t replicas = kStoreReplicasDefault;

  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("id", self.id, kIdBounds);
    field("replicas", self.replicas, {.min = 1, .max = kStoreReplicasMax});
  }
};

using Request = std::variant<Create, Delete, SetReplicas>;

struct Outcome {
  static constexpr uint64_t kKind = 5;
  std::optional<Error> error = {};

  static void fields(auto& self, auto& field) { field("error", self.error); }
};

// In a backup a store is a Begin and its Chunks, the last of them empty. They may break off and begin again.
struct Begin {
  static constexpr uint64_t kKind = 6;
  uint64_t id = 0;
  uint64_t revision = 0;
  uint64_t term = 0;
  WallNs time = 0;

  static void fields(auto& self, auto& field) {
    field("id", self.id, kIdBounds);
    field("revision", self.revision, {.max = raft::kNumberMax / 2});
    field("term", self.term, {.min = 1, .max = raft::kNumberMax / 2});
    field("time", self.time, {.max = INT64_MAX});
  }
};

struct Chunk {
  static constexpr uint64_t kKind = 7;
  Bytes bytes;

  static void fields(auto& self, auto& field) { field("bytes", self.bytes); }
};

using BackupRecord = std::variant<Begin, Chunk>;

}  // namespace aspen::stores
