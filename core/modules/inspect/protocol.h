// The inspector's messages and limits (docs/reference/wire.md): one Ask and one Listing per stream.
#pragma once

#include "core/module/activity.h"
#include "core/module/codec.h"
#include "core/module/process.h"

namespace aspen::inspect {

inline constexpr size_t kEntriesMax = 4096;           // of one node
inline constexpr size_t kListingBytesMax = 1u << 20;  // of the texts of its entries
inline constexpr size_t kTextBytesMax = 4096;
inline constexpr size_t kNodesMax = 256;  // that one call asks
inline constexpr size_t kRequestsPerPeerMax = 64;
inline constexpr size_t kAskedAtOnceMax = 32;
inline constexpr size_t kClientsMax = 16384;  // that a member names
inline constexpr DurationNs kAnswerTime = 3 * kSecond;
inline constexpr DurationNs kDeadlockAgeMin = kSecond;   // of each wait and hold
inline constexpr DurationNs kHungAgeMin = 30 * kSecond;  // of a step or an actor's method without a timeout
inline constexpr size_t kHangsMax = 16;                  // that are reported
inline constexpr size_t kDeadlocksMax = 16;              // that are reported
inline constexpr size_t kJobsReadMax = 256;

using Kind = module::Activity::Kind;

struct Ask {
  static constexpr uint64_t kKind = 1;
  bool engine = false;
  DurationNs age_min = 0;
  std::optional<NodeId> client = {};  // a member is to pass the question on to it

  static void fields(auto& self, auto& field) {
    field("engine", self.engine);
    field("age_min", self.age_min);
    field("client", self.client);
  }
};

// A module::Activity, as it is at one moment.
struct Entry {
  Kind kind = Kind::unknown;
  std::string name = {};
  std::string object = {};
  std::string store = {};
  DurationNs age = 0;
  DurationNs time_left = 0;  // 0: no deadline
  uint32_t parent = 0;       // 1 + the index of an earlier entry, or 0
  rt::Origin origin = {};
  std::string awaits = {};
  std::optional<NodeId> caller = {};
  uint32_t units = 1;
  uint32_t capacity = 1;
  bool abandoned = false;
  bool on_key = false;

  static void fields(auto& self, auto& field) {
    const codec::Bounds text{.max = kTextBytesMax, .text = true};
    field("activity", self.kind, {.max = std::to_underlying(Kind::unknown)});
    field("name", self.name, text);
    field("object", self.object, {.max = kTextBytesMax});
    field("store", self.store, text);
    field("age", self.age);
    field("time_left", self.time_left);
    field("parent", self.parent);
    field("handler", self.origin.handler);
    field("task", self.origin.task);
    field("awaits", self.awaits, text);
    field("caller", self.caller);
    field("units", self.units);
    field("capacity", self.capacity);
    field("abandoned", self.abandoned);
    field("on_key", self.on_key);
  }
};

struct Listing {
  static constexpr uint64_t kKind = 2;
  std::optional<Error> error = {};
  module::Process process = {};
  std::vector<Entry> entries = {};
  // Of a member: its clients that the asker may inspect. Those that use only stores are not in the mesh.
  std::set<NodeId> clients = {};

  static void fields(auto& self, auto& field) {
    field("error", self.error);
    field("process", self.process);
    field("entries", self.entries, {.count = kEntriesMax});
    field("clients", self.clients, {.count = kClientsMax});
  }
};

using Frame = std::variant<Ask, Listing>;
using Listings = std::map<NodeId, Listing>;

}  // namespace aspen::inspect
