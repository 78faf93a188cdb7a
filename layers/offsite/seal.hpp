// Protects an object in blocks, so that any range of it can be read and checked alone.
//
// With a key, a block is a random nonce and XChaCha20-Poly1305's output. Without one, it is the plain bytes
// and a BLAKE2b checksum. Both cover the object's name and the block's number. The last block is never full,
// so a truncated object is noticed.
#pragma once

#include "layers/offsite/common.hpp"

namespace offsite {

using Digest = std::array<unsigned char, 32>;

class Seal {
 public:
  static constexpr size_t kBlockBytes = size_t{64} << 10U;
  static constexpr size_t kKeyFileBytesMax = 4096;

  // Takes the content of the key file, if there is one.
  explicit Seal(const std::optional<string>& key_file);

  // Identifies the key without revealing it. Empty without a key.
  const string& key_check() const { return key_check_; }
  Digest digest(string_view record) const;

  size_t sealed_block_bytes() const { return kBlockBytes + overhead(); }
  uint64_t sealed_bytes(uint64_t plain) const { return plain + (plain / kBlockBytes + 1) * overhead(); }

  string close(const string& name, string_view plain) const;
  // Both give nothing if the bytes are damaged.
  std::optional<string> open(const string& name, string_view sealed) const;
  std::optional<string> open_blocks(const string& name, uint64_t first, string_view sealed) const;

 private:
  bool encrypts() const { return !key_check_.empty(); }
  size_t overhead() const;

  string key_check_;
  Digest cipher_key_{};
  Digest digest_key_{};
};

}  // namespace offsite
