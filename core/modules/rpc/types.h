// The values that programs exchange with the RPC module. capi/api/rpc.toml documents each option.
#pragma once

#include "core/base/time.h"
#include "core/module/headers.h"

namespace aspen::rpc {

enum class Encoding : uint8_t { raw = 0, json = 1 };

struct Body {
  Bytes data;
  Encoding encoding = Encoding::raw;

  bool operator==(const Body&) const = default;
};

enum class RequestKind : uint8_t {
  unary = 1,          // answer with reply() or fail()
  stream = 2,         // answer with any number of send(), then finish() or fail()
  cancel = 3,         // nobody waits for `call` any more
  client_stream = 4,  // read with receive(); answer as for unary
  duplex = 5,         // read with receive(); answer as for stream
};

struct Request {
  uint64_t call = 0;
  RequestKind kind = RequestKind::unary;
  std::string method;
  Bytes data;
  Encoding encoding = Encoding::raw;
  NodeId caller;
  DurationNs timeout = 0;  // time left; 0: no deadline
  module::Headers headers = {};
  std::string idempotency_key = {};
  uint64_t handler = 0;
};

enum class Routing : uint8_t { round_robin = 0, least_loaded = 1, nearest = 2 };

struct CallOptions {
  DurationNs duration_max = 0;
  module::Headers headers = {};

  Routing routing = Routing::round_robin;
  std::string key = {};
  std::optional<NodeId> provider = {};
  std::vector<std::string> tags = {};

  std::string idempotency_key = {};
  uint32_t attempts_max = 0;
  DurationNs attempt_timeout = 0;
  DurationNs backoff = 0;
  DurationNs hedge_after = 0;
  uint32_t breaker_failures = 0;
  DurationNs breaker_cooldown = 0;

  std::string where = {};
  bool fail_fast = false;

  bool operator==(const CallOptions&) const = default;
};

// A reply with its metadata; of a stream, only the metadata.
struct Response {
  Bytes data = {};
  Encoding encoding = Encoding::raw;
  module::Headers headers = {};
  module::Headers trailers = {};
};

// What one provider answered to call_all().
struct ProviderReply {
  NodeId node;
  Bytes data = {};
  Encoding encoding = Encoding::raw;
  uint32_t code = 0;  // not 0: the call failed, as the rest says
  std::string message = {};
  bool maybe_applied = false;
  bool retryable = false;
  uint32_t application_status = 0;
  bool maybe_incomplete = false;  // of the list: the members did not confirm the providers
  module::Headers headers = {};
  module::Headers trailers = {};
  std::string remote_message = {};
};

struct ServeOptions {
  uint32_t concurrency_max = 0;
  uint32_t queue_max = 0;
  DurationNs grace = 0;
  bool tells_address = false;
};

inline constexpr const char* kAddressHeader = "aspen-caller-address";

struct AllowedPrefix {
  Bytes prefix;
};

struct ServiceInfo {
  std::string name;
  std::vector<std::string> methods;
  std::vector<NodeId> providers;
};

}  // namespace aspen::rpc
