// The values that programs exchange with an event bus. capi/api/bus.toml documents each field.
#pragma once

#include <string>

#include "core/base/bytes.h"

namespace aspen::bus {

enum class Overflow : uint8_t { block = 0, fail = 1, drop_oldest = 2, drop_newest = 3 };

struct OpenOptions {
  std::string url = {};
  uint32_t shards = 0;
  uint64_t events_max = 0;
  Overflow overflow = Overflow::block;
  uint64_t buffer_bytes = 0;
  std::string nonce_file = {};
};

struct EmitOptions {
  std::string key = {};
  uint64_t sequence = 0;
};

struct ReadOptions {
  std::string cursor = {};
  std::string filter = {};
  uint32_t count_max = 0;
  bool skip_removed = false;
};

struct Event {
  Bytes data;
  uint32_t shard = 0;
  uint64_t offset = 0;
  uint64_t time_ms = 0;
  std::string cursor;
  bool more = false;
};

// Invariant: emitted == stored + duplicates + dropped + buffered.
struct Statistics {
  uint32_t shards = 0;
  uint64_t emitted = 0;
  uint64_t stored = 0;
  uint64_t duplicates = 0;
  uint64_t dropped = 0;
  uint64_t buffered = 0;
  uint64_t buffered_bytes = 0;
  uint64_t retries = 0;
  uint64_t delivered = 0;
  uint64_t missed = 0;
  std::string error;
};

}  // namespace aspen::bus
