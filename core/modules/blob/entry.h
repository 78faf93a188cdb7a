// A blob's row in the catalog, and the rules for its pins and permissions.
//
// Thread safety: none; values.
#pragma once

#include "core/module/access.h"
#include "core/module/codec.h"
#include "core/modules/blob/digest.h"
#include "core/modules/blob/limits.h"

namespace aspen::blob {

struct Pin {
  std::string name;
  WallNs expires = 0;  // 0: never

  bool live(WallNs now) const { return expires == 0 || expires > now; }
  static void fields(auto& self, auto& field) {
    field("name", self.name, {.max = module::kNameBytesMax, .text = true});
    field("expires", self.expires);
  }
};

struct Entry {
  static constexpr uint64_t kKind = 1;
  std::string digest;
  uint64_t size = 0;
  uint64_t chunk_bytes = kChunkBytes;
  uint32_t replicas = 0;  // 0 for a blob that is only in outside storage
  std::set<NodeId> holders = {};
  std::vector<Pin> pins = {};
  WallNs released = 0;  // when the last pin that is no longer listed ended
  std::string location = {};

  static void fields(auto& self, auto& field) {
    field("digest", self.digest, {.max = kDigestSize, .text = true});
    field("size", self.size, {.max = kBlobBytesMax});
    field("chunk_bytes", self.chunk_bytes, {.min = 1, .max = kChunkBytes});
    field("replicas", self.replicas, {.max = kReplicasMax});
    field("holders", self.holders, {.count = kHoldersMax});
    field("pins", self.pins, {.count = kPinsMax});
    field("released", self.released);
    field("location", self.location, {.max = kLocationBytesMax, .text = true});
  }

  Layout layout(Bytes index = {}) const { return {digest, size, chunk_bytes, std::move(index)}; }
  // An existing pin of that name is only ever extended. A `ttl` of 0 is for ever. Errors: LIMIT_EXCEEDED.
  Result<> pin(const std::string& name, DurationNs ttl, WallNs now);
  void unpin(const std::string& name, WallNs now);
  bool pinned(WallNs now) const {
    return std::ranges::any_of(pins, [now](const Pin& one) { return one.live(now); });
  }
  bool collectable(WallNs now, DurationNs grace) const;
  Result<> authorize_read(const crypto::Membership& who, WallNs now) const;
  // Removes the pins that have expired or that `who` may not see.
  void hide_pins(const crypto::Membership& who, WallNs now);
};

bool reads_all_blobs(const crypto::Membership& who);
// Checks the arguments of a pin, and gives an empty name its default.
Result<std::string> authorize_pin(const crypto::Membership& who, std::string name, DurationNs ttl);
std::unexpected<Error> no_such_blob(const std::string& digest);

}  // namespace aspen::blob
