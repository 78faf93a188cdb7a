// The messages of the fitness subprotocol ("Fitness" in docs/reference/wire.md), and the file of commit
// hints.
#pragma once

#include "core/base/limits.h"
#include "core/module/codec.h"

namespace aspen::fitness {

inline constexpr int64_t kTimeMax = int64_t{1} << 62;
inline constexpr DurationNs kSyncDelayMax = 3600 * kSecond;

// A datagram.
struct Beat {
  static constexpr uint64_t kKind = 1;
  uint64_t circle = 0;  // 0: the members; else a named group's number
  WallNs wall = 0;
  uint64_t epoch = 0;                         // changes when the sender's wall clock steps
  std::optional<DurationNs> sync_delay = {};  // of its latest syncs
  bool idle = false;                          // those were long ago
  bool correcting = false;
  bool wants_reply = false;

  static void fields(auto& self, auto& field) {
    field("circle", self.circle);
    field("wall", self.wall, {.max = kTimeMax});
    field("epoch", self.epoch);
    field("sync_delay", self.sync_delay, {.max = kSyncDelayMax});
    field("idle", self.idle);
    field("correcting", self.correcting);
    field("wants_reply", self.wants_reply);
  }
};

struct Correct {
  static constexpr uint64_t kKind = 2;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

struct Correction {
  static constexpr uint64_t kKind = 3;
  DurationNs shift = 0;

  static void fields(auto& self, auto& field) { field("shift", self.shift); }
};

// An entry that a store's replica had applied.
struct Hint {
  uint64_t group = 0;
  uint64_t peer = 0;
  uint64_t index = 0;
  uint64_t term = 0;

  bool operator==(const Hint&) const = default;
  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("peer", self.peer);
    field("index", self.index);
    field("term", self.term);
  }
};

struct Hints {
  static constexpr uint64_t kKind = 4;  // another format gets another kind
  std::vector<Hint> stores;

  static void fields(auto& self, auto& field) {
    field("stores", self.stores, {.count = limits::kGroupsMax + 1});
  }
};

using Frame = std::variant<Beat, Correct, Correction, Hints>;

}  // namespace aspen::fitness
