// Reed-Solomon coding over GF(2^8), with ISA-L and its Cauchy matrix. Unlike ISA-L's Vandermonde matrix, that
// leaves every choice of k shards invertible.
//
// A code k+m cuts a chunk into k pieces of equal length, padded with zeros, and computes m more. Any k of
// them restore the chunk. Whoever stores pieces adds a hash to each, because join() cannot detect damage.
//
// Thread safety: none; values.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "core/base/bytes.h"
#include "core/base/error.h"

namespace aspen::module {

inline constexpr uint32_t kShardsMax = 16;
inline constexpr uint32_t kParityMax = 6;  // of those

struct ErasureCode {
  uint32_t data = 0;    // k
  uint32_t parity = 0;  // m

  // Of "4+2". Errors: INVALID_ARGUMENT.
  static Result<ErasureCode> parse(std::string_view text);
  std::string text() const;
  // The name of a shard's file, NAME.K+M.NUMBER, and its parts.
  std::string file(std::string_view name, uint32_t number) const;
  struct File;
  static std::optional<File> parse_file(std::string_view file);
  uint32_t shards() const { return data + parity; }
  bool valid() const { return data >= 2 && parity >= 1 && parity <= kParityMax && shards() <= kShardsMax; }
  // The number of full copies that survives as many failures.
  uint32_t replicas() const { return parity + 1; }
  size_t piece_bytes(size_t chunk_bytes) const { return (chunk_bytes + data - 1) / data; }

  // Requires: valid(); `number` < shards(); `chunk` is not empty.
  Bytes piece(BytesView chunk, uint32_t number) const;
  // The chunk of `size` bytes, from pieces by their shards' numbers. Errors: CORRUPT unless there are k, with
  // numbers and lengths that fit. It cannot tell whether their bytes are right.
  Result<Bytes> join(const std::map<uint32_t, Bytes>& pieces, size_t size) const;

  bool operator==(const ErasureCode&) const = default;
  static void fields(auto& self, auto& field) {
    field("data", self.data, {.min = 2, .max = kShardsMax - 1});
    field("parity", self.parity, {.min = 1, .max = kParityMax});
  }
};

struct ErasureCode::File {
  std::string name;
  ErasureCode code;
  uint32_t number = 0;
};

}  // namespace aspen::module
