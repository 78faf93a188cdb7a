// The frames of the RPC subprotocol (docs/reference/wire.md). A caller opens streams to a provider and
// multiplexes its calls on them. Decoded frames borrow names and bodies from their input.
#pragma once

#include "core/module/access.h"
#include "core/module/codec.h"
#include "core/module/status.h"
#include "core/modules/rpc/limits.h"
#include "core/modules/rpc/rpc.h"

namespace aspen::rpc {

// The version of the subprotocol that added Queued and Started.
inline constexpr uint32_t kQueuedVersion = 2;
// The one that added Head.
inline constexpr uint32_t kHeadVersion = 3;
// The one that added Metadata, and Shed for a streamed reply that was accepted.
inline constexpr uint32_t kMetadataVersion = 4;
// The one whose callers return credit early enough for kSmallWindowBytes.
inline constexpr uint32_t kSmallWindowVersion = 5;

struct BodyView {
  BytesView data;
  Encoding encoding = Encoding::raw;
  std::shared_ptr<Bytes> owner = {};  // of large data, so that it need not be copied

  // Takes large data over, and borrows small data.
  static BodyView share(Bytes& data, Encoding encoding) {
    if (data.size() < kOwnFrameBytesMin) return {data, encoding};
    const auto owner = std::make_shared<Bytes>(std::move(data));
    return {*owner, encoding, owner};
  }
  // Requires: it is of a received frame, and was not taken before. `data` may then borrow from the result.
  Body take() const { return {owner ? std::move(*owner) : Bytes(data), encoding}; }

  static void fields(auto& self, auto& field) {
    field("encoding", self.encoding, {.max = 1});
    field("data", self.data, {.max = kBodyBytesMax});
  }
};

inline size_t part_cost(BytesView data) {
  return data.size() + kPartOverheadBytes;
}

enum class Shape : uint8_t { unary = 0, stream = 1, client_stream = 2, duplex = 3 };

inline bool streams_request(Shape shape) {
  return shape == Shape::client_stream || shape == Shape::duplex;
}
inline bool streams_reply(Shape shape) {
  return shape == Shape::stream || shape == Shape::duplex;
}

namespace frame {

template <uint64_t Kind>
struct Signal {
  static constexpr uint64_t kKind = Kind;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

template <uint64_t Kind>
struct Notice {
  static constexpr uint64_t kKind = Kind;
  uint64_t id = 0;
  static void fields(auto& self, auto& field) { field("id", self.id); }
};

template <uint64_t Kind>
struct Data {
  static constexpr uint64_t kKind = Kind;
  uint64_t id = 0;
  BodyView body;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("body", self.body);
  }
};

template <uint64_t Kind>
struct Failure {
  static constexpr uint64_t kKind = Kind;
  uint64_t id = 0;
  Error error{Code::INTERNAL, ""};
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("error", self.error);
  }
};

// In both directions.
using Ping = Signal<1>;
using Pong = Signal<2>;

// From the caller.
struct Call {
  static constexpr uint64_t kKind = 3;
  uint64_t id = 0;  // ascending on a stream
  BytesView service;
  BytesView method;
  Shape shape = Shape::unary;
  DurationNs timeout = 0;  // 0: none
  BodyView body;
  module::Headers headers = {};
  BytesView idempotency_key = {};
  static void fields(auto& self, auto& field) {
    field("id", self.id, {.min = 1});
    field("service", self.service, {.max = module::kNameBytesMax, .text = true});
    field("method", self.method, {.max = module::kNameBytesMax, .text = true});
    field("shape", self.shape, {.max = 3});
    field("timeout", self.timeout);
    field("body", self.body);
    field("headers", self.headers, {.count = module::kHeadersMax});
    field("idempotency_key", self.idempotency_key, {.max = kCallKeyBytesMax, .text = true});
  }
};
using Cancel = Notice<4>;

// Of streams, in both directions.
using Part = Data<8>;
using Finished = Notice<9>;
struct Credit {
  static constexpr uint64_t kKind = 5;
  uint64_t id = 0;
  uint64_t bytes = 0;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("bytes", self.bytes, {.max = kUnreadBytesMax});
  }
};

// From the provider.
using Reply = Data<6>;
using Accepted = Notice<7>;  // a handler has taken the streaming call
struct Failed {
  static constexpr uint64_t kKind = 10;
  uint64_t id = 0;
  Error error{Code::INTERNAL, ""};
  uint32_t status = 0;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("error", self.error);
    field("status", self.status, {.max = module::kStatusMax});
  }
};
using Refused = Failure<11>;  // the call has not run and never will: try another provider
using Goodbye = Signal<12>;   // refuses every call that has not ended, including those still in transit
using Shed = Failure<13>;     // as Refused, but the caller does not wait for this provider.
// With UNAVAILABLE, a handler has declined the call.
// The call waits for a handler. Only the text of a timeout depends on this frame and the next.
struct Queued {
  static constexpr uint64_t kKind = 14;
  uint64_t id = 0;
  uint32_t busy = 0;  // handlers that it waits behind; 0: the program is not taking requests
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("busy", self.busy, {.max = kServiceCallsMax});
  }
};
using Started = Notice<15>;  // a handler has taken a unary call that was reported as queued

// In both directions: a Call, Reply or Part without its body's data, which is the next frame of the stream.
struct Head {
  static constexpr uint64_t kKind = 16;
  BytesView frame;
  static void fields(auto& self, auto& field) { field("frame", self.frame, {.max = kBodyBytesMax}); }
};

// From the provider: before the first part, and before the frame that ends the call. An empty list changes
// nothing.
struct Metadata {
  static constexpr uint64_t kKind = 17;
  uint64_t id = 0;
  module::Headers headers = {};
  module::Headers trailers = {};
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("headers", self.headers, {.count = module::kHeadersMax});
    field("trailers", self.trailers, {.count = module::kHeadersMax});
  }
};

}  // namespace frame

using Frame =
    std::variant<frame::Ping, frame::Pong, frame::Call, frame::Cancel, frame::Credit, frame::Reply,
                 frame::Accepted, frame::Part, frame::Finished, frame::Failed, frame::Refused, frame::Goodbye,
                 frame::Shed, frame::Queued, frame::Started, frame::Head, frame::Metadata>;

// 0 for a frame that is not about one call.
inline uint64_t call_id(const Frame& frame) {
  return std::visit(
      [](const auto& one) -> uint64_t {
        if constexpr (requires { one.id; }) return one.id;
        return 0;
      },
      frame);
}

using Methods = std::set<std::string, std::less<>>;

// The detail of a service's offer in the mesh.
struct MethodList {
  static constexpr uint64_t kKind = 1;
  Methods methods;
  static void fields(auto& self, auto& field) {
    field("methods", self.methods, {.max = module::kNameBytesMax, .count = kMethodsMax, .text = true});
  }
};

}  // namespace aspen::rpc
