// Reed-Solomon coding of a blob's chunks over GF(2^8), with ISA-L and its Cauchy matrix. Unlike ISA-L's
// Vandermonde matrix, that leaves every choice of k shards invertible.
//
// A code k+m cuts each chunk into k pieces of equal length, padded with zeros, and computes m more. Shard i
// is a file with piece i of every chunk. Each piece is followed by a hash that also covers the blob, the
// code, the shard's number and the piece's position, so a stale or swapped file fails like a damaged one.
//
// Thread safety: none; values.
#pragma once

#include <map>
#include <optional>

#include "core/modules/blob/digest.h"
#include "core/modules/blob/limits.h"

namespace aspen::blob {

struct ErasureCode {
  uint32_t data = 0;    // k
  uint32_t parity = 0;  // m

  // Of "4+2". Errors: INVALID_ARGUMENT.
  static Result<ErasureCode> parse(std::string_view text);
  std::string text() const;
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
