// BLAKE3 digests, and the hashes of a blob's chunks.
//
// A digest is always text: 64 lower-case hex digits, as b3sum prints it. It is also the name of the file.
//
// Thread safety: none; values.
#pragma once

#include <memory>

#include "core/base/bytes.h"
#include "core/base/error.h"

namespace aspen::blob {

inline constexpr size_t kHashBytes = 32;
inline constexpr size_t kDigestSize = 2 * kHashBytes;

bool is_digest(std::string_view text);
// Accepts upper case too. Errors: INVALID_ARGUMENT.
Result<std::string> parse_digest(std::string text);

class Hasher {
 public:
  Hasher();
  ~Hasher();
  void add(BytesView bytes);
  Bytes hash() const;
  std::string digest() const;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

// What is needed to verify any chunk on its own.
struct Layout {
  std::string digest;
  uint64_t size = 0;
  uint64_t chunk_bytes = 0;
  Bytes index = {};     // the hashes of the chunks; empty if there is at most one, whose hash is the digest
  bool sealed = false;  // a shard (erasure.h): `digest` is its file's name, and each chunk ends with its seal

  size_t chunks() const { return (size + chunk_bytes - 1) / chunk_bytes; }
  size_t index_bytes() const { return chunks() > 1 ? chunks() * kHashBytes : 0; }
  uint64_t offset(size_t chunk) const { return chunk * chunk_bytes; }
  size_t length(size_t chunk) const { return std::min(chunk_bytes, size - offset(chunk)); }
  bool matches(size_t chunk, BytesView bytes) const;
  // The hash that follows `piece` in that chunk.
  Bytes seal(size_t chunk, BytesView piece) const;
};

// Computes the layout of a blob that arrives chunk by chunk.
class Indexer {
 public:
  explicit Indexer(size_t chunk_bytes) : layout_{.digest = {}, .chunk_bytes = chunk_bytes} {}
  // Errors: PROTOCOL for a chunk that is too long or follows a short one; LIMIT_EXCEEDED.
  Result<> add(BytesView chunk);
  uint64_t size() const { return layout_.size; }
  Layout finish();

 private:
  Layout layout_;
  Hasher whole_;
};

}  // namespace aspen::blob
