// A message in memory. All queues of one node that hold it share one copy.
#pragma once

#include <map>
#include <memory>

#include "core/modules/channel/protocol.h"

namespace aspen::channel {

struct Claim;

// What a message counts for in windows and limits.
inline size_t cost_of(std::string_view channel, BytesView data) {
  return channel.size() + data.size() + kMessageOverheadBytes;
}
inline size_t cost_of(const module::Headers& headers) {
  return module::header_bytes(headers) + headers.size() * kHeaderOverheadBytes;
}
inline size_t cost_of(const Extras* extras) {
  if (extras == nullptr) return 0;
  return cost_of(extras->headers) +
         (extras->stamp ? cost_of(extras->stamp->daemon, extras->stamp->cause) : 0);
}

// The outcomes of a message whose publisher wants a report, by node and subscription.
using Tally = std::map<std::pair<NodeId, uint64_t>, Outcome>;

// It borrows all its parts from the owner of its shared_ptr. There, a NUL follows `channel` and `data`.
struct Payload {
  std::string_view channel;
  BytesView data;
  uint64_t sequence = 0;
  const Extras* extras = nullptr;
  // Only at the publisher.
  Tally* tally = nullptr;
  const ProducerOptions* producer = nullptr;
  Claim* claim = nullptr;  // of a daemon's output

  size_t cost() const { return cost_of(channel, data) + cost_of(extras); }
};

using SharedPayload = std::shared_ptr<const Payload>;

SharedPayload make_payload(std::string channel, Bytes data, uint64_t sequence,
                           std::shared_ptr<const Extras> extras = {}, std::shared_ptr<Tally> tally = {},
                           std::shared_ptr<const ProducerOptions> producer = {});

// Makes payloads without extras, many to an allocation. Each keeps its whole block alive, so use one arena
// only for messages that are freed in order. A block is no larger than all earlier ones together, or its
// first payload.
//
// Thread safety: none; its payloads may be freed on any thread.
class PayloadArena {
 public:
  std::shared_ptr<Payload> copy(std::string_view channel, BytesView data, uint64_t sequence = 0);

 private:
  // Sizes are in words, which keeps payloads aligned.
  static constexpr size_t kBlockWordsMax = kPayloadBlockBytes / sizeof(uint64_t);

  std::shared_ptr<uint64_t[]> block_;
  size_t size_ = 0;
  size_t used_ = 0;
  size_t used_in_all_ = 0;
};

}  // namespace aspen::channel
