// The values that programs exchange with the actor module. capi/api/actors.toml documents their fields.
#pragma once

#include "core/modules/daemon/actors/limits.h"
#include "core/modules/daemon/types.h"

namespace aspen::daemon {

enum class ActorEffect : uint8_t { publish = 1, send = 2, tell = 3, set_timer = 4, cancel_timer = 5 };

struct ActorKindOptions {
  uint32_t version = 0;
  bool batches = false;
  std::vector<std::string> methods = {};
  DurationNs method_timeout = 0;
  std::vector<std::string> method_timeouts = {};
  DurationNs idle_expiry = 0;
  uint32_t overdue_max = 0;
  DurationNs retry_for = 0;
  uint32_t partitions = 0;
  std::string stray_calls = {};
};

struct ActorCallOptions {
  uint64_t caller = 0;
  module::Headers headers = {};
  std::string idempotency_key = {};
};

struct ActorStateOptions {
  bool sets_version = false;
  uint32_t version = 0;
};

struct ActorWork {
  uint64_t id = 0;
  std::string actor = {};
  std::string method = {};
  Bytes params = {};
  Bytes state = {};
  bool is_new = false;
  uint32_t version = 0;
  bool follows = false;
  std::string timer = {};
  module::Headers headers = {};
  DurationNs timeout = 0;
  uint64_t handler = 0;
  std::string key = {};
};

struct ActorDeadLetter {
  std::string name;
  std::string kind;
  std::string id;
  std::string method = {};
  Bytes params = {};
  std::string timer = {};
  std::string sender = {};
  std::string reason = {};
  int64_t failed_at_ms = 0;
};

struct ActorInfo {
  std::string name;
  std::string kind;
  std::string id;
  std::optional<NodeId> host = {};
  uint32_t version = 0;
  uint64_t state_bytes = 0;
  Bytes state = {};
  std::vector<std::string> timers = {};
  uint64_t outputs_pending = 0;
};

}  // namespace aspen::daemon
