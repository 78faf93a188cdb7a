// A message in memory. All queues of one node that hold it share one copy.
#pragma once

#include "core/base/bytes.h"
#include "core/channel/limits.h"

namespace aspen::channel {

// What a message counts for in windows and limits.
inline size_t cost_of(std::string_view channel, BytesView data) {
  return channel.size() + data.size() + kMessageOverheadBytes;
}

struct Payload {
  std::string channel;
  Bytes data;
  uint64_t sequence = 0;

  size_t cost() const { return cost_of(channel, data); }
};

}  // namespace aspen::channel
