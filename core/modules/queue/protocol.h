// The body and the reply of a queue's step. One step carries the operations that a node collected while its
// previous step was in flight; each has its own outcome.
#pragma once

#include "core/module/headers.h"
#include "core/module/steps/step.h"
#include "core/modules/queue/limits.h"

namespace aspen::coord::queue {

inline constexpr codec::Bounds kLabelBounds{.max = kLabelBytesMax, .text = true};
inline constexpr codec::Bounds kReasonBounds{.max = kReasonBytesMax, .text = true};

// In the number of a taker's claim: its client can decode Reply::headers. Older members accept any number, so
// a taker that was opened before an upgrade of the cluster gets headers too.
inline constexpr uint64_t kTakerReadsHeaders = uint64_t{1} << 48;

enum class Action : uint8_t { retry = 0, reject = 1, release = 2, ack = 3 };

// In an operation, 0 leaves a setting unchanged.
struct Settings {
  uint32_t attempts_max = 0;
  uint64_t items_max = 0;
  DurationNs backoff = 0;
  DurationNs dedup_window = 0;

  static void fields(auto& self, auto& field) {
    field("attempts_max", self.attempts_max);
    field("items_max", self.items_max);
    field("backoff", self.backoff, {.max = kDelayMax});
    field("dedup_window", self.dedup_window, {.max = kDelayMax});
  }
};

// Identifies one delivery.
struct Receipt {
  uint64_t id = 0;
  uint64_t token = 0;

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("token", self.token);
  }
};

struct Put {
  static constexpr uint64_t kKind = 1;
  std::vector<Bytes> items = {};
  DurationNs delay = 0;
  std::string key = {};
  std::string dedup_id = {};
  Settings settings = {};
  codec::Added<module::Headers> headers = {};  // of each item

  static void fields(auto& self, auto& field) {
    field("items", self.items, {.max = kItemBytesMax, .count = kBatchItemsMax});
    field("delay", self.delay, {.max = kDelayMax});
    field("key", self.key, kLabelBounds);
    field("dedup_id", self.dedup_id, kLabelBounds);
    field("settings", self.settings);
    field("headers", self.headers, {.count = module::kHeadersMax});
  }
};

struct Take {
  static constexpr uint64_t kKind = 2;
  uint32_t count = 0;
  Settings settings = {};
  ClaimId taker = {};
  uint64_t waiter = 0;  // if no item is ready, a claim with the taker's lease and this number waits; 0: none

  static void fields(auto& self, auto& field) {
    field("count", self.count, {.max = kBatchItemsMax});
    field("settings", self.settings);
    field("taker", self.taker);
    field("waiter", self.waiter);
  }
};

// Ends deliveries, all or none.
struct Settle {
  static constexpr uint64_t kKind = 3;
  std::vector<Receipt> receipts = {};
  Action action = Action::ack;
  DurationNs delay = 0;  // of a retry; 0: the back-off
  std::string reason = {};

  static void fields(auto& self, auto& field) {
    field("receipts", self.receipts, {.count = kBatchItemsMax});
    field("action", self.action, {.max = 3});
    field("delay", self.delay, {.max = kDelayMax});
    field("reason", self.reason, kReasonBounds);
  }
};

// Ignores ids that are not dead letters.
struct Redrive {
  static constexpr uint64_t kKind = 4;
  std::vector<uint64_t> ids = {};
  bool discard = false;

  static void fields(auto& self, auto& field) {
    field("ids", self.ids, {.count = kDeadLetterPage});
    field("discard", self.discard);
  }
};

// Removes a taker's claim unless it holds items.
struct Close {
  static constexpr uint64_t kKind = 5;
  ClaimId taker = {};

  static void fields(auto& self, auto& field) { field("taker", self.taker); }
};

// Removes the claim of a Take that waited.
struct Leave {
  static constexpr uint64_t kKind = 8;
  ClaimId waiter = {};
  uint32_t releases = 0;  // at most so many of the items that were handed to it

  static void fields(auto& self, auto& field) {
    field("waiter", self.waiter);
    field("releases", self.releases, {.max = kBatchItemsMax});
  }
};

using Operation = std::variant<Put, Take, Settle, Redrive, Close, Leave>;

struct Batch {
  static constexpr uint64_t kKind = 6;
  std::vector<Operation> operations = {};
  bool atomic = false;  // a refused operation fails the step, and with it the transaction

  static void fields(auto& self, auto& field) {
    field("operations", self.operations, {.count = kBatchItemsMax});
    field("atomic", self.atomic);
  }
};

// Makes the step's claim a taker, which can hold items.
struct Open {
  static constexpr uint64_t kKind = 7;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

struct Delete {
  static constexpr uint64_t kKind = 9;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

// What a dead letter does to the later items with its key.
enum class DeadKeys : uint8_t { unchanged = 0, pass = 1, hold = 2 };

// The settings that State cannot have, because older clients decode it. 0 leaves one unchanged.
struct Configure {
  static constexpr uint64_t kKind = 18;
  DurationNs retry_for = 0;
  DeadKeys dead_keys = DeadKeys::unchanged;

  static void fields(auto& self, auto& field) {
    field("retry_for", self.retry_for, {.max = kDelayMax});
    field("dead_keys", self.dead_keys, {.max = 2});
  }
};

using Request = std::variant<Batch, Open, Delete, Configure>;

struct Item {
  uint64_t id = 0;
  Bytes data = {};
  std::string key = {};
  uint32_t attempt = 0;
  uint64_t token = 0;
  std::string reason = {};
  std::string receipt = {};      // not encoded: the client derives it
  module::Headers headers = {};  // encoded in Reply::headers
  std::string state = {};        // not encoded; of a peek
  uint64_t handler = 0;          // not encoded; of a worker

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("data", self.data, {.max = kItemBytesMax});
    field("key", self.key, kLabelBounds);
    field("attempt", self.attempt);
    field("token", self.token);
    field("reason", self.reason, kReasonBounds);
  }
};

struct Outcome {
  std::optional<Error> refusal = {};  // then the operation changed nothing
  uint64_t first_id = 0;              // of a Put
  uint64_t count = 0;                 // of items put or redriven, or of takers closed
  std::vector<Item> items = {};       // of a Take
  bool deferred = false;              // the reply was full; send the Take again
  uint64_t position = 0;              // of a Take that waits: its grant follows this log index

  static void fields(auto& self, auto& field) {
    field("refusal", self.refusal);
    field("first_id", self.first_id);
    field("count", self.count);
    field("items", self.items, {.count = kBatchItemsMax});
    field("deferred", self.deferred);
    field("position", self.position);
  }
};

struct ItemHeaders {
  uint64_t id = 0;
  module::Headers headers = {};

  bool operator==(const ItemHeaders&) const = default;
  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("headers", self.headers, {.count = module::kHeadersMax});
  }
};

// The reply to a Batch. With one outcome, also the grant of a waiter's claim.
struct Reply {
  static constexpr uint64_t kKind = 10;
  std::vector<Outcome> outcomes = {};
  codec::Added<std::vector<ItemHeaders>> headers = {};

  static void fields(auto& self, auto& field) {
    field("outcomes", self.outcomes, {.count = kBatchItemsMax});
    field("headers", self.headers, {.count = kBatchItemsMax});
  }
};

// These two move the items' headers to Reply::headers and back. Errors: PROTOCOL.
Bytes encode_reply(Reply reply);
Result<Reply> decode_reply(BytesView bytes);
// An upper bound of what they add to a row or a reply.
size_t encoded_bytes(const module::Headers& headers);

// The size of a batch.
struct Weight {
  size_t items = 0;
  size_t bytes = 0;
  size_t header_bytes = 0;

  // Returns whether the batch is still within its limits.
  bool add(const Operation& operation);
};

// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_delay(const char* what, DurationNs delay);
Result<> check(const Put& put);
Result<> check(const Settings& settings);
Result<Settle> make_settle(const std::vector<std::string>& receipts, Action action, DurationNs delay = 0,
                           std::string reason = {});
std::string receipt_of(const Item& item);
Step make_step(std::string name, const Request& request);

// Steps for a store transaction.
Result<Step> enqueue_step(std::string name, Bytes data, DurationNs delay, std::string key,
                          std::string dedup_id);
Result<Step> ack_step(std::string name, const std::string& receipt);

}  // namespace aspen::coord::queue
