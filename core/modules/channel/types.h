// The options and results of channels. capi/api/channel.toml describes their fields.
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "core/module/headers.h"
#include "core/modules/channel/limits.h"
#include "core/modules/channel/subnets.h"
#include "core/modules/mesh/predicate.h"

namespace aspen::channel {

enum class DeliveryClass : uint8_t { automatic = 0, lossy = 1, ordered = 2, reliable = 3 };
// `automatic` blocks until the subscription is frozen, and then drops the oldest.
enum class Overflow : uint8_t { automatic = 0, block = 1, drop_oldest = 2, drop_newest = 3, disconnect = 4 };
// The last two are only on the wire, for outputs that continue those of a daemon's earlier host. A `repeated`
// one may have reached another subscription before.
enum class MessageKind : uint8_t {
  live = 0,
  retained = 1,
  snapshot = 2,
  redelivered = 3,
  resumed = 4,
  repeated = 5
};

// Where a channel's messages go besides the publisher's subnet: everywhere, nowhere, to the subnets above it,
// or to those that the policy lists.
enum class Visibility : uint8_t { global = 0, subnet_local = 1, parent_visible = 2, exported = 3 };

// Whether publishers never wait for such a subscription.
inline bool sheds(Overflow overflow) {
  return overflow >= Overflow::drop_oldest;
}

// Tags that a node must have; one that starts with `!` it must not have.
using TagCondition = std::vector<std::string>;

// Names an output of a daemon. `sequence` rises per daemon and life; see stamps.h.
struct Stamp {
  std::string daemon;
  uint64_t life = 0;
  uint64_t sequence = 0;
  Bytes cause = {};

  static void fields(auto& self, auto& field) {
    field("daemon", self.daemon, {.max = module::kNameBytesMax, .text = true});
    field("life", self.life);
    field("sequence", self.sequence);
    field("cause", self.cause, {.max = kCauseBytesMax});
  }
};

// Outputs of one daemon that a subscription may lack, and that are no longer kept for it.
struct Missed {
  uint64_t count = 0;
  uint64_t through = 0;  // the sequence of the last one

  void add(const Missed& more) { *this = {count + more.count, std::max(through, more.through)}; }
  static void fields(auto& self, auto& field) {
    field("count", self.count);
    field("through", self.through);
  }
};

struct Message {
  std::string channel;
  Bytes data;
  NodeId publisher;
  uint64_t session = 0;   // of the publisher; a restart begins a new one
  uint64_t sequence = 0;  // counts the session's messages on all channels, from 1
  uint64_t missed = 0;  // this publisher's messages for the subscription that were lost just before this one
  MessageKind kind = MessageKind::live;
  module::Headers headers = {};
  std::optional<Stamp> stamp = {};
  Bytes cause = {};        // of the stamp
  std::string error = {};  // why `data` could not be converted to JSON

  // As a member passes a retained message on.
  static void fields(auto& self, auto& field) {
    field("channel", self.channel, {.max = module::kNameBytesMax, .text = true});
    field("data", self.data, {.max = kMessageBytesMax});
    field("publisher", self.publisher);
    field("session", self.session);
    field("sequence", self.sequence, {.min = 1});
    field("headers", self.headers, {.count = module::kHeadersMax});
    field("cause", self.cause, {.max = kCauseBytesMax});
  }
};

// A Message that borrows from `owner`, so that reading it copies nothing. A NUL follows each string.
struct MessageView {
  std::shared_ptr<const void> owner;
  std::string_view channel;
  BytesView data;
  NodeId publisher;
  uint64_t session = 0;
  uint64_t sequence = 0;
  uint64_t missed = 0;
  MessageKind kind = MessageKind::live;
  std::span<const module::Header> headers = {};
  const Stamp* stamp = nullptr;
  BytesView cause = "";
  std::string_view error = "";

  static MessageView of(Message message);
  Message copy() const;
};

struct PublishOptions {
  module::Headers headers = {};
  bool no_wait = false;
};

struct Report {
  uint32_t attempted = 0;
  uint32_t delivered = 0;
  std::vector<NodeId> refused = {};
  std::vector<std::string> reasons = {};  // one for each of `refused`
};

struct SubscribeOptions {
  std::string group = {};
  DeliveryClass delivery = DeliveryClass::automatic;
  Overflow overflow = Overflow::automatic;
  uint32_t queue_bytes = 0;
  uint32_t queue_messages = 0;
  std::optional<NodeId> publisher = {};
  TagCondition publisher_tags = {};
  bool skip_retained = false;
  bool as_json = false;
  uint32_t attempts_max = 0;
};

struct Statistics {
  uint64_t delivered = 0;
  uint64_t delivered_bytes = 0;
  uint64_t missed = 0;
  uint64_t queued = 0;
  uint64_t queued_bytes = 0;
  uint64_t publishers = 0;
};

struct ProducerOptions {
  bool cbor = false;
  std::optional<NodeId> to = {};
  TagCondition consumer_tags = {};
  uint32_t consumers_max = 0;
  uint64_t bytes_per_second = 0;
};

struct ConsumerInfo {
  NodeId node;
  uint64_t subscription = 0;
  std::string state;
  uint64_t sent = 0;
  uint64_t sent_bytes = 0;
  uint64_t dropped = 0;
  uint64_t queued_bytes = 0;
};

// Stored in the system keyspace, under its pattern.
struct Policy {
  static constexpr uint64_t kKind = 9;
  std::string pattern = {};
  std::string publish_permission = {};
  TagCondition publish_tags = {};
  std::string subscribe_permission = {};
  TagCondition subscribe_tags = {};
  DeliveryClass delivery = DeliveryClass::automatic;
  Overflow overflow = Overflow::automatic;
  uint32_t queue_bytes = 0;
  uint32_t queue_messages = 0;
  uint32_t retain = 0;
  std::string publish_where = {};
  std::string subscribe_where = {};
  Visibility visibility = Visibility::global;
  std::vector<std::string> export_to = {};

  // Follows from the fields above; compile_policy fills it in.
  struct Compiled {
    mesh::Predicate publishers = {};
    mesh::Predicate subscribers = {};
    std::vector<SubnetId> exports = {};
    bool operator==(const Compiled&) const { return true; }
  };
  Compiled compiled = {};
  uint64_t created = 0;  // the revision that created its row; not one of its fields

  bool operator==(const Policy&) const = default;
  static void fields(auto& self, auto& field) {
    constexpr size_t kName = module::kNameBytesMax;
    field("pattern", self.pattern, {.max = kName, .text = true});
    field("publish_permission", self.publish_permission, {.max = kName, .text = true});
    field("publish_tags", self.publish_tags, {.max = kName, .count = kConditionTagsMax, .text = true});
    field("subscribe_permission", self.subscribe_permission, {.max = kName, .text = true});
    field("subscribe_tags", self.subscribe_tags, {.max = kName, .count = kConditionTagsMax, .text = true});
    field("delivery", self.delivery, {.max = static_cast<uint64_t>(DeliveryClass::reliable)});
    field("overflow", self.overflow, {.max = static_cast<uint64_t>(Overflow::disconnect)});
    field("queue_bytes", self.queue_bytes, {.max = kWindowBytes});
    field("queue_messages", self.queue_messages);
    field("retain", self.retain, {.max = kRetainMax});
    field("publish_where", self.publish_where, {.max = mesh::kPredicateBytesMax, .text = true});
    field("subscribe_where", self.subscribe_where, {.max = mesh::kPredicateBytesMax, .text = true});
    field("visibility", self.visibility, {.max = static_cast<uint64_t>(Visibility::exported)});
    field("export_to", self.export_to, {.max = kName, .count = kExportsMax, .text = true});
  }
};

}  // namespace aspen::channel
