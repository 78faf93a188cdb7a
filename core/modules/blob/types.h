// The values that programs exchange with blobs. capi/api/blob.toml documents each field.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/base/node_id.h"
#include "core/base/time.h"

namespace aspen::blob {

struct PutOptions {
  uint32_t replicas = 0;     // 0: kReplicasDefault, or all members of a smaller cluster
  std::string pin = {};      // empty: "default", after the prefix of the node's ticket
  DurationNs ttl = 0;        // of the pin; 0: until it is removed
  std::string channel = {};  // on which the digest is published once the blob is durable
  std::string code = {};     // such as "4+2", instead of `replicas`
};

struct ConvertOptions {
  std::string code = {};  // empty: full copies
  uint32_t replicas = 0;
  std::string outside = {};  // a store, instead of those
};

struct Info {
  std::string digest;  // BLAKE3 in hex
  uint64_t size = 0;
  uint32_t replicas = 0;
  std::vector<NodeId> holders = {};
  std::vector<std::string> pins = {};  // those that the caller may see
  std::string location = {};           // "STORE:PATH" of bytes in outside storage
  std::string code = {};
  std::vector<NodeId> shard_holders = {};
  std::vector<std::string> permanent_pins = {};
  std::vector<std::string> pin_expiries = {};
};

struct Collected {
  uint64_t blobs = 0;
  uint64_t bytes = 0;
};

// What should lose its pins. Uploads wait while this exists.
struct Shortage : Collected {
  std::shared_ptr<void> waiting = {};
};

// Of one node. 0 leaves a setting unchanged.
struct Settings {
  uint64_t capacity_bytes = 0;
  uint64_t cache_bytes = 0;
  DurationNs repair_after = 0;
  DurationNs upload_idle = 0;  // replaces kUploadIdleTime; for tests
};

}  // namespace aspen::blob
