// The frames of the channel subprotocol (docs/wire.md, "Channels").
//
// A publisher opens one stream to each subscribing node and sends Open, then Batches; the subscriber sends
// Acks. The messages of one publisher session for one subscription form a feed, numbered by position.
#pragma once

#include "core/channel/limits.h"
#include "core/module/access.h"
#include "core/module/codec.h"

namespace aspen::channel {

// The detail of a subscription offer in the mesh. The offer's name is the pattern.
struct Terms {
  static constexpr uint64_t kKind = 6;
  uint64_t subscription = 0;
  uint64_t window = kWindowBytes;

  static void fields(auto& self, auto& field) {
    field("subscription", self.subscription);
    field("window", self.window, {.min = 1, .max = kWindowBytes});
  }
};

struct Open {
  static constexpr uint64_t kKind = 1;
  uint64_t publisher_session = 0;
  uint64_t subscriber_session = 0;

  static void fields(auto& self, auto& field) {
    field("publisher_session", self.publisher_session);
    field("subscriber_session", self.subscriber_session);
  }
};

struct Target {
  uint64_t subscription = 0;
  uint64_t position = 0;
  uint64_t base = 0;     // the position after which a subscriber that does not know the feed starts
  bool overrun = false;  // published without credit

  static void fields(auto& self, auto& field) {
    field("subscription", self.subscription);
    field("position", self.position, {.min = 1});
    field("base", self.base);
    field("overrun", self.overrun);
  }
};

struct Delivery {
  BytesView channel;
  uint64_t sequence = 0;
  BytesView data;
  std::vector<Target> targets;

  static void fields(auto& self, auto& field) {
    field("channel", self.channel, {.max = module::kNameBytesMax, .text = true});
    field("sequence", self.sequence, {.min = 1});
    field("data", self.data, {.max = kMessageBytesMax});
    field("targets", self.targets, {.count = kFrameItemsMax});
  }
};

struct Batch {
  static constexpr uint64_t kKind = 2;
  std::vector<Delivery> messages;

  static void fields(auto& self, auto& field) { field("messages", self.messages, {.count = kFrameItemsMax}); }
};

enum class ReaderState : uint8_t { reading = 0, frozen = 1, closed = 2 };

struct Receipt {
  uint64_t subscription = 0;
  uint64_t position = 0;  // the highest received
  uint64_t credit = 0;    // bytes that may follow that position
  ReaderState state = ReaderState::reading;

  static void fields(auto& self, auto& field) {
    field("subscription", self.subscription);
    field("position", self.position);
    field("credit", self.credit, {.max = kWindowBytes});
    field("state", self.state, {.max = static_cast<uint64_t>(ReaderState::closed)});
  }
};

struct Ack {
  static constexpr uint64_t kKind = 3;
  std::vector<Receipt> receipts;

  static void fields(auto& self, auto& field) { field("receipts", self.receipts, {.count = kFrameItemsMax}); }
};

// From a subscriber, on a stream of its own. The publisher answers with Tail.
struct TailRequest {
  static constexpr uint64_t kKind = 4;
  uint64_t subscription = 0;

  static void fields(auto& self, auto& field) { field("subscription", self.subscription); }
};

struct Tail {
  static constexpr uint64_t kKind = 5;
  uint64_t position = 0;  // of the newest unacknowledged message; 0: none

  static void fields(auto& self, auto& field) { field("position", self.position); }
};

using FirstFrame = std::variant<Open, TailRequest>;
using WireMessage = std::variant<Open, Batch, Ack, TailRequest, Tail, Terms>;

}  // namespace aspen::channel
