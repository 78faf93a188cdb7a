// The frames of the channel subprotocol (docs/reference/wire.md, "Channels").
//
// A publisher opens one stream to each subscribing node and sends Open, then Batches; the subscriber sends
// Acks. The messages of one publisher session for one subscription form a feed, numbered by position.
#pragma once

#include "core/module/codec.h"
#include "core/modules/channel/types.h"
#include "core/modules/mesh/limits.h"

namespace aspen::channel {

// The version of the subprotocol that added Ack::given_up and PagesRequest.
inline constexpr uint32_t kPagesVersion = 2;
// And the one that added the kinds `resumed` and `repeated`, Page::stamps and Page::policies.
inline constexpr uint32_t kDebtsVersion = 3;

inline constexpr codec::Bounds kTagBounds{
    .max = module::kNameBytesMax, .count = mesh::kTagsMax, .text = true};

// What became of a message at one subscription. Values 1 to 4 also travel in a Refusal.
enum class Outcome : uint8_t {
  delivered,
  denied,
  tags,
  queue_full,
  closed,
  consumer_limit,
  subnet,
  unconfirmed,
  pending
};

inline const char* to_string(Outcome outcome) {
  constexpr const char* kNames[] = {"delivered",      "denied", "tags",        "queue_full", "closed",
                                    "consumer_limit", "subnet", "unconfirmed", "unconfirmed"};
  return kNames[static_cast<size_t>(outcome)];
}

// The state of a consumer that is not refused.
inline constexpr const char* kActiveConsumer = "active";

// The detail of a subscription offer in the mesh. The offer's name is the pattern.
struct Terms {
  static constexpr uint64_t kKind = 6;
  uint64_t subscription = 0;
  uint64_t window = kWindowBytes;
  uint64_t messages_max = 0;                          // 0: no limit
  DeliveryClass delivery = DeliveryClass::automatic;  // which is ordered
  Overflow overflow = Overflow::automatic;
  std::string group = {};
  std::optional<NodeId> publisher = {};
  TagCondition publisher_tags = {};
  bool keeper = false;  // a member's subscription to the messages that policies retain

  bool redelivers() const { return delivery == DeliveryClass::reliable && !group.empty(); }
  static void fields(auto& self, auto& field) {
    field("subscription", self.subscription);
    field("window", self.window, {.min = 1, .max = kWindowBytes});
    field("messages_max", self.messages_max);
    field("delivery", self.delivery, {.max = static_cast<uint64_t>(DeliveryClass::reliable)});
    field("overflow", self.overflow, {.max = static_cast<uint64_t>(Overflow::disconnect)});
    field("group", self.group, {.max = module::kNameBytesMax, .text = true});
    field("publisher", self.publisher);
    field("publisher_tags", self.publisher_tags, kTagBounds);
    field("keeper", self.keeper);
  }
};

struct Open {
  static constexpr uint64_t kKind = 1;
  uint64_t publisher_session = 0;
  uint64_t subscriber_session = 0;
  std::set<std::string> tags = {};  // the publisher's, whose mesh record may arrive later

  static void fields(auto& self, auto& field) {
    field("publisher_session", self.publisher_session);
    field("subscriber_session", self.subscriber_session);
    field("tags", self.tags, kTagBounds);
  }
};

struct Target {
  uint64_t subscription = 0;
  uint64_t position = 0;
  uint64_t base = 0;     // the position after which a subscriber that does not know the feed starts
  bool overrun = false;  // published without credit
  MessageKind kind = MessageKind::live;
  Missed missed = {};  // on earlier hosts

  static void fields(auto& self, auto& field) {
    field("subscription", self.subscription);
    field("position", self.position, {.min = 1});
    field("base", self.base);
    field("overrun", self.overrun);
    field("kind", self.kind, {.max = static_cast<uint64_t>(MessageKind::repeated)});
    if (self.kind >= MessageKind::resumed) field("missed", self.missed);
  }
};

// The parts that most messages lack.
struct Extras {
  module::Headers headers = {};
  std::optional<Stamp> stamp = {};

  static void fields(auto& self, auto& field) {
    field("headers", self.headers, {.count = module::kHeadersMax});
    field("stamp", self.stamp);
  }
};

struct Delivery {
  BytesView channel;
  uint64_t sequence = 0;
  BytesView data;
  std::vector<Target> targets;
  bool report = false;  // the publisher wants to hear of refusals
  bool direct = false;  // part of a direct stream
  std::optional<Extras> extras = {};

  static void fields(auto& self, auto& field) {
    field("channel", self.channel, {.max = module::kNameBytesMax, .text = true});
    field("sequence", self.sequence, {.min = 1});
    field("data", self.data, {.max = kMessageBytesMax});
    field("targets", self.targets, {.count = kFrameItemsMax});
    field("report", self.report);
    field("direct", self.direct);
    field("extras", self.extras);
  }
};

struct Batch {
  static constexpr uint64_t kKind = 2;
  std::vector<Delivery> messages;

  static void fields(auto& self, auto& field) { field("messages", self.messages, {.count = kFrameItemsMax}); }
};

enum class ReaderState : uint8_t { reading = 0, frozen = 1, closed = 2, disconnected = 3 };

struct Receipt {
  uint64_t subscription = 0;
  uint64_t position = 0;  // the highest received
  uint64_t credit = 0;    // bytes that may follow that position
  ReaderState state = ReaderState::reading;
  uint64_t slots = 0;    // credit in messages, if the terms limit them
  uint64_t handled = 0;  // in a reliable group, the position that the program has acknowledged

  static void fields(auto& self, auto& field) {
    field("subscription", self.subscription);
    field("position", self.position);
    field("credit", self.credit, {.max = kWindowBytes});
    field("state", self.state, {.max = static_cast<uint64_t>(ReaderState::disconnected)});
    field("slots", self.slots);
    field("handled", self.handled);
  }
};

struct Refusal {
  uint64_t subscription = 0;
  uint64_t position = 0;
  Outcome outcome = Outcome::denied;

  static void fields(auto& self, auto& field) {
    field("subscription", self.subscription);
    field("position", self.position);
    field("outcome", self.outcome, {.min = 1, .max = static_cast<uint64_t>(Outcome::closed)});
  }
};

// The last message of a feed on which a member of a reliable group has used all its attempts.
struct GivenUp {
  uint64_t subscription = 0;
  uint64_t position = 0;

  static void fields(auto& self, auto& field) {
    field("subscription", self.subscription);
    field("position", self.position, {.min = 1});
  }
};

struct Ack {
  static constexpr uint64_t kKind = 3;
  std::vector<Receipt> receipts;
  std::vector<Refusal> refusals = {};
  codec::Added<std::vector<GivenUp>> given_up = {};

  static void fields(auto& self, auto& field) {
    field("receipts", self.receipts, {.count = kFrameItemsMax});
    field("refusals", self.refusals, {.count = kFrameItemsMax});
    field("given_up", self.given_up, {.count = kFrameItemsMax});
  }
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

// From a late joiner to a member, on a stream of its own. The member answers with History.
struct HistoryRequest {
  static constexpr uint64_t kKind = 7;
  std::string pattern;
  std::set<std::string> tags = {};

  static void fields(auto& self, auto& field) {
    field("pattern", self.pattern, {.max = module::kNameBytesMax, .text = true});
    field("tags", self.tags, kTagBounds);
  }
};

struct History {
  static constexpr uint64_t kKind = 8;
  std::vector<Message> messages;

  static void fields(auto& self, auto& field) {
    field("messages", self.messages, {.count = kHistoryBytesMax / kMessageOverheadBytes});
  }
};

// A HistoryRequest that is answered with Pages.
struct PagesRequest : HistoryRequest {
  static constexpr uint64_t kKind = 11;
  bool copy = false;  // for another member's keeper, whatever the policies ask of subscribers

  static void fields(auto& self, auto& field) {
    HistoryRequest::fields(self, field);
    field("copy", self.copy);
  }
};

struct KeptMessage {
  Message message;
  uint64_t share = 0;      // of its publisher; 0 except in a copy
  uint64_t stored_at = 0;  // the earliest wall time at which a member had it; 0: unknown

  static void fields(auto& self, auto& field) {
    Message::fields(self.message, field);
    field("share", self.share);
    field("stored_at", self.stored_at, {.max = INT64_MAX});
  }
};

// A member had a publisher's messages on a channel, up to `sequence`, at the wall time `stored_at`.
struct Sighting {
  std::string channel;
  NodeId publisher;
  uint64_t session = 0;
  uint64_t sequence = 0;
  uint64_t stored_at = 0;

  static void fields(auto& self, auto& field) {
    field("channel", self.channel, {.max = module::kNameBytesMax, .text = true});
    field("publisher", self.publisher);
    field("session", self.session);
    field("sequence", self.sequence, {.min = 1});
    field("stored_at", self.stored_at, {.max = INT64_MAX});
  }
};

// Messages that a member should have retained, and lacks.
struct Cut {
  std::string pattern;  // their channel, if that is known
  uint64_t count = 0;

  static void fields(auto& self, auto& field) {
    field("pattern", self.pattern, {.max = module::kNameBytesMax, .text = true});
    field("count", self.count);
  }
};

struct Page {
  static constexpr uint64_t kKind = 12;
  std::vector<KeptMessage> messages = {};
  std::vector<Cut> cuts = {};
  std::vector<Sighting> replaced = {};  // only in a copy
  bool last = false;
  // From kDebtsVersion on, one for each message. It has no cause, and no daemon for other messages.
  codec::Added<std::vector<Stamp>> stamps = {};
  // Likewise in a copy: the PolicyTable::revision() under which the member kept the messages.
  codec::Added<uint64_t> policies = {};

  static void fields(auto& self, auto& field) {
    field("messages", self.messages, {.count = kFrameItemsMax});
    field("cuts", self.cuts, {.count = kFrameItemsMax});
    field("replaced", self.replaced, {.count = kFrameItemsMax});
    field("last", self.last);
    field("stamps", self.stamps, {.count = kFrameItemsMax});
    field("policies", self.policies);
  }
};

using FirstFrame = std::variant<Open, TailRequest, HistoryRequest, PagesRequest>;
using WireMessage = std::variant<Open, Batch, Ack, TailRequest, Tail, Terms, HistoryRequest, History, Policy,
                                 SubnetRules, PagesRequest, Page>;

}  // namespace aspen::channel
