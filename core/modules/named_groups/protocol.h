// The messages and limits of programs' groups that have a name and a key ("Named groups" in
// docs/reference/wire.md).
#pragma once

#include "core/base/limits.h"
#include "core/module/codec.h"
#include "core/module/module.h"
#include "core/replicas/census.h"

namespace aspen::named_groups {

inline constexpr size_t kKeyBytesMin = 16;  // a node that is sent a proof can try keys against it
inline constexpr size_t kKeyBytesMax = 1024;
inline constexpr size_t kGroupsMax = 64;  // that a node opens while it runs; each has two worker threads
inline constexpr size_t kCallsMax = 256;  // of a node at a time; further ones wait
inline constexpr size_t kFoundersMax = 16'384;  // groups of a network

inline constexpr codec::Bounds kProofBounds{.max = 32};

struct Call {
  static constexpr uint64_t kKind = 1;
  uint64_t group = 0;
  Bytes proof;
  Bytes request = {};  // a node::Request about the group; empty: only whether the node holds it

  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("proof", self.proof, kProofBounds);
    field("request", self.request, {.max = limits::kFrameBytesMax});
  }
};

struct Answer {
  static constexpr uint64_t kKind = 2;
  bool holds = false;  // the group is open there, and has members
  Bytes proof = {};    // empty unless the caller's was right
  Bytes response = {};

  static void fields(auto& self, auto& field) {
    field("holds", self.holds);
    field("proof", self.proof, kProofBounds);
    field("response", self.response, {.max = limits::kFrameBytesMax});
  }
};

struct Link {
  static constexpr uint64_t kKind = 3;
  uint64_t group = 0;
  Bytes proof;
  bool snapshot = false;

  static void fields(auto& self, auto& field) {
    field("group", self.group);
    field("proof", self.proof, kProofBounds);
    field("snapshot", self.snapshot);
  }
};

// From a member, for its health checks. It needs no key, and shows nothing of a group's state.
struct Poll {
  static constexpr uint64_t kKind = 4;
  static constexpr uint32_t kSince = 2;  // the subprotocol's version
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

struct Polled {
  static constexpr uint64_t kKind = 5;
  std::vector<replicas::Part> parts = {};
  std::vector<replicas::Fault> faults = {};

  static void fields(auto& self, auto& field) {
    field("parts", self.parts, {.count = kGroupsMax});
    field("faults", self.faults, {.count = kGroupsMax});
  }
};

// To a member (founders.h), which answers with the Founder.
struct Founding {
  static constexpr uint64_t kKind = 6;
  static constexpr uint32_t kSince = 3;  // the subprotocol's version
  enum class Stage : uint8_t { wanted = 0, formed = 1, ended = 2 };
  Bytes id;
  Stage stage = Stage::wanted;

  static void fields(auto& self, auto& field) {
    field("id", self.id, kProofBounds);
    field("stage", self.stage, {.max = 2});
  }
};

struct Founder {
  static constexpr uint64_t kKind = 7;
  NodeId node;
  bool has_formed = false;

  bool lets_found(const NodeId& self) const { return node == self && !has_formed; }
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("has_formed", self.has_formed);
  }
};

using Frame = std::variant<Call, Answer, Link, Poll, Polled, Founding, Founder>;

}  // namespace aspen::named_groups
