// The shards of a coded blob. Shard i is a file with piece i of every chunk. Each piece is followed by a hash
// that also covers the blob, the code, the shard's number and the piece's position, so a stale or swapped
// file fails like a damaged one.
//
// Thread safety: none; values.
#pragma once

#include <optional>

#include "core/module/erasure_code.h"
#include "core/modules/blob/digest.h"
#include "core/modules/blob/limits.h"

namespace aspen::blob {

using module::ErasureCode;
using module::kShardsMax;
static_assert(module::kParityMax < kReplicasMax, "a coded blob is put as m + 1 full copies");

// One shard of some blob.
struct Shard {
  ErasureCode code;
  uint32_t number = 0;

  // Of a file's name, which is DIGEST.K+M.NUMBER.
  static std::optional<Shard> of_file(std::string_view name);
  std::string file(std::string_view digest) const;
  bool valid() const { return code.valid() && number < code.shards(); }
  // Of its file, whose chunks are the pieces with their hashes.
  Layout layout(const Layout& blob) const;

  bool operator==(const Shard&) const = default;
  static void fields(auto& self, auto& field) {
    field("code", self.code);
    field("number", self.number, {.max = kShardsMax - 1});
  }
};

}  // namespace aspen::blob
