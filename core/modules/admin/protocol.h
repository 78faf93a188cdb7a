// The messages of the admin subprotocol (docs/reference/wire.md, "Administration"). A stream carries one
// request to the leader, and its Outcome.
#pragma once

#include "core/modules/admin/request.h"

namespace aspen::admin {

struct Force {
  static constexpr uint64_t kKind = 1;
  Request request;
  std::vector<Approval> approvals = {};
  bool dry_run = false;
  uint64_t call = 0;  // random; tells a retry from a replay

  static void fields(auto& self, auto& field) {
    field("request", self.request);
    field("approvals", self.approvals, {.count = kOperatorsMax});
    field("dry_run", self.dry_run);
    field("call", self.call);
  }
};

// Asks for the policy. The leader first writes the entries that it holds.
struct Query {
  static constexpr uint64_t kKind = 2;

  static void fields(auto& /*self*/, auto& /*field*/) {}
};

// From a member: an action that it has carried out. Writing it again changes nothing.
struct Note {
  static constexpr uint64_t kKind = 3;
  Entry entry;
  Bytes id = {};

  static void fields(auto& self, auto& field) {
    field("entry", self.entry);
    field("id", self.id, {.max = 16});
  }
};

struct Outcome {
  static constexpr uint64_t kKind = 4;
  std::optional<Error> error = {};
  Policy policy = {};  // before the action
  std::string effect = {};
  std::vector<std::string> daemons = {};
  uint64_t daemons_total = 0;

  static void fields(auto& self, auto& field) {
    field("error", self.error);
    field("policy", self.policy);
    field("effect", self.effect, kDetailField);
    field("daemons", self.daemons, {.max = module::kNameBytesMax, .count = kDaemonsListedMax, .text = true});
    field("daemons_total", self.daemons_total);
  }
};

// Makes the keys with a prefix read-only except for writes that are fenced by a lock. No lock ends that.
struct Protect {
  static constexpr uint64_t kKind = 6;
  Bytes prefix;
  std::string lock = {};

  static void fields(auto& self, auto& field) {
    field("prefix", self.prefix, {.max = module::kNameBytesMax});
    field("lock", self.lock, {.max = module::kNameBytesMax, .text = true});
  }
};
inline constexpr size_t kProtectionsMax = 256;

struct Protections {
  static constexpr uint64_t kKind = 7;
  std::vector<Protect> all = {};

  static void fields(auto& self, auto& field) { field("all", self.all, {.count = kProtectionsMax}); }
};

using Frame = std::variant<Force, Query, Note, Outcome, Protect>;

// The value that marks a request as used.
struct Receipt {
  static constexpr uint64_t kKind = 5;
  uint64_t call = 0;
  Policy policy = {};
  std::string effect = {};

  static void fields(auto& self, auto& field) {
    field("call", self.call);
    field("policy", self.policy);
    field("effect", self.effect, kDetailField);
  }
};

}  // namespace aspen::admin
