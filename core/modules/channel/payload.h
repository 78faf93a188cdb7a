// A message in memory. All queues of one node that hold it share one copy.
#pragma once

#include <map>
#include <memory>

#include "core/modules/channel/protocol.h"

namespace aspen::channel {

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

struct Payload {
  std::string channel;
  Bytes data;
  uint64_t sequence = 0;
  std::shared_ptr<const Extras> extras = {};
  // Only at the publisher.
  std::shared_ptr<Tally> tally = {};
  std::shared_ptr<const ProducerOptions> producer = {};

  size_t cost() const { return cost_of(channel, data) + cost_of(extras.get()); }
};

using SharedPayload = std::shared_ptr<const Payload>;

}  // namespace aspen::channel
