// The pins of a group, and the frames of the placement subprotocol. docs/reference/wire.md specifies the
// bytes.
#pragma once

#include "core/base/limits.h"
#include "core/module/access.h"
#include "core/module/area.h"
#include "core/module/codec.h"
#include "core/modules/placement/limits.h"
#include "core/modules/placement/placement.h"

namespace aspen::placement {

inline constexpr uint32_t kVersionWithLag = 2;  // of the subprotocol

inline constexpr codec::Bounds kNodesBounds{.count = limits::kMembersMax};
inline constexpr codec::Bounds kKindBounds{.max = 32, .text = true};
inline constexpr codec::Bounds kNameBounds{.max = module::kNameBytesMax, .text = true};
inline constexpr codec::Bounds kDigestBounds{.max = 32};

// A row of Area::group_placement.
struct Pins {
  static constexpr uint64_t kKind = 1;
  uint64_t group = 0;  // a later group of the same name is not pinned
  std::vector<NodeId> nodes = {};
  std::optional<NodeId> leader = {};
  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("nodes", self.nodes, kNodesBounds);
    field("leader", self.leader);
  }
};

inline Bytes pins_key(std::string_view kind, std::string_view name) {
  return module::system_key(module::Area::group_placement, kind).append("/").append(name);
}

// Asks a member for its Report. Answering wakes no Raft group.
struct Survey {
  static constexpr uint64_t kKind = 1;
  Bytes digest = {};           // of the holdings that the caller has
  std::set<NodeId> full = {};  // members without free space, for the choice of new groups' nodes
  static void fields(auto& self, auto& field) {
    field("digest", self.digest, kDigestBounds);
    field("full", self.full, kNodesBounds);
  }
};

// Asks a member to begin handing over the leadership of groups.
struct HandOver {
  static constexpr uint64_t kKind = 2;
  struct Order {
    uint64_t group = 0;
    NodeId to = {};
    static void fields(auto& self, auto& field) {
      field("group", self.group);
      field("to", self.to);
    }
  };
  std::vector<Order> orders = {};
  static void fields(auto& self, auto& field) { field("orders", self.orders, {.count = limits::kGroupsMax}); }
};

struct List {
  static constexpr uint64_t kKind = 3;
  std::string kind;
  std::string after = {};
  static void fields(auto& self, auto& field) {
    field("kind", self.kind, kKindBounds);
    field("after", self.after, kNameBounds);
  }
};

// As MoveOptions.
struct Pin {
  static constexpr uint64_t kKind = 4;
  std::string kind;
  std::string name;
  std::vector<NodeId> nodes = {};
  std::optional<NodeId> leader = {};
  bool unpin = false;
  static void fields(auto& self, auto& field) {
    field("kind", self.kind, kKindBounds);
    field("name", self.name, kNameBounds);
    field("nodes", self.nodes, kNodesBounds);
    field("leader", self.leader);
    field("unpin", self.unpin);
  }
};

using Request = std::variant<Survey, HandOver, List, Pin>;

struct Done {
  static constexpr uint64_t kKind = 16;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

struct Failed {
  static constexpr uint64_t kKind = 17;
  Error error = {Code::INTERNAL, ""};
  static void fields(auto& self, auto& field) { field("error", self.error); }
};

// A group, as its leader sees it.
struct Led {
  uint64_t group = 0;
  uint64_t term = 0;
  std::vector<NodeId> voters = {};
  bool changing = false;
  uint64_t bytes = 0;  // rounded up, so that few writes change the digest
  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("term", self.term);
    field("voters", self.voters, kNodesBounds);
    field("changing", self.changing);
    field("bytes", self.bytes);
  }
};

struct Holdings {
  static constexpr uint64_t kKind = 1;
  std::vector<uint64_t> ready = {};  // the groups that the member could lead
  std::vector<Led> led = {};
  static void fields(auto& self, auto& field) {
    field("ready", self.ready, {.count = limits::kGroupsMax});
    field("led", self.led, {.count = limits::kGroupsMax});
  }
};

// The entries that a group's slowest replica lacks.
struct Lag {
  uint64_t group = 0;
  uint64_t entries = 0;
  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("entries", self.entries);
  }
};

struct Report {
  static constexpr uint64_t kKind = 18;
  uint64_t session = 0;          // differs after a restart
  uint64_t available_bytes = 0;  // rounded down
  Bytes digest = {};
  std::optional<Holdings> holdings = {};     // none: the caller has them
  codec::Added<std::vector<Lag>> lags = {};  // of the groups that it leads, unless 0
  static void fields(auto& self, auto& field) {
    field("session", self.session);
    field("available_bytes", self.available_bytes);
    field("digest", self.digest, kDigestBounds);
    field("holdings", self.holdings);
    field("lags", self.lags, {.count = limits::kGroupsMax});
  }
};

struct Listed : Info {
  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameBounds);
    field("replicas", self.replicas);
    field("nodes", self.nodes, kNodesBounds);
    field("leader", self.leader);
    field("adding", self.adding, kNodesBounds);
    field("removing", self.removing, kNodesBounds);
    field("pinned_nodes", self.pinned_nodes, kNodesBounds);
    field("pinned_leader", self.pinned_leader);
  }
};

struct Measure {
  uint64_t bytes = 0;
  uint64_t lag = 0;
  static void fields(auto& self, auto& field) {
    field("bytes", self.bytes);
    field("lag", self.lag);
  }
};

struct Page {
  static constexpr uint64_t kKind = 19;
  std::vector<Listed> groups = {};
  codec::Added<std::vector<Measure>> measures = {};  // of each
  static void fields(auto& self, auto& field) {
    field("groups", self.groups, {.count = kListPage});
    field("measures", self.measures, {.count = kListPage});
  }
};

using Reply = std::variant<Done, Failed, Report, Page>;

}  // namespace aspen::placement
