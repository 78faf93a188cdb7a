// The arguments and results of administration. capi/api/admin.toml documents the fields.
#pragma once

#include "core/module/access.h"
#include "core/module/codec.h"
#include "core/modules/admin/limits.h"

namespace aspen::admin {

inline constexpr codec::Bounds kTargetField{.max = module::kNameBytesMax, .text = true};
inline constexpr codec::Bounds kDetailField{.max = kDetailBytesMax, .text = true};
inline constexpr codec::Bounds kSignersField{.max = 80, .count = kOperatorsMax, .text = true};

// A value in the system keyspace.
struct Entry {
  static constexpr uint64_t kKind = 1;
  std::string action;
  std::string target = {};
  std::string detail = {};
  std::vector<std::string> signers = {};
  uint64_t time_unix_ms = 0;
  NodeId by = {};
  std::string ticket = {};
  uint64_t revision = 0;  // of its row

  static void fields(auto& self, auto& field) {
    field("action", self.action, {.max = 32, .text = true});
    field("target", self.target, kTargetField);
    field("detail", self.detail, kDetailField);
    field("signers", self.signers, kSignersField);
    field("time_unix_ms", self.time_unix_ms);
    field("by", self.by);
    field("ticket", self.ticket, {.max = NodeId::kTextSize, .text = true});
  }
};

// Zero or empty means the default.
struct ForceOptions {
  std::optional<NodeId> to = {};
  DurationNs duration = 0;
  uint32_t required = 0;
  std::vector<std::string> keys = {};
  DurationNs lifetime = 0;
  bool dry_run = false;
};

struct ForcedAction {
  std::string request;
  NetworkId network;
  std::string action;
  std::string target;
  std::string arguments;
  uint64_t expires_unix_ms = 0;
  std::string effect = {};
  std::vector<std::string> daemons = {};
  uint64_t daemons_total = 0;
  uint32_t required = 0;
  std::vector<std::string> signers = {};
  bool applied = false;
};

struct ObjectInfo {
  std::string kind;
  std::string name;
  uint64_t stored_bytes = 0;
  uint64_t claims = 0;
};

struct Operators {
  uint32_t required = 0;
  std::vector<std::string> keys = {};
};

struct OperatorKey {
  std::string key;
  std::string secret;
};

struct OperatorSignature {
  std::string key;
  std::string signature;
};

}  // namespace aspen::admin
