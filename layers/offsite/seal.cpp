#include "layers/offsite/seal.hpp"

#include <sodium.h>

namespace offsite {
namespace {

constexpr size_t kKeyBytesMin = 32;
constexpr size_t kNonceBytes = crypto_aead_xchacha20poly1305_ietf_NPUBBYTES;
constexpr size_t kTagBytes = crypto_aead_xchacha20poly1305_ietf_ABYTES;

const unsigned char* bytes_of(string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

// Lengthens `text`, and returns the new part.
unsigned char* extend(string& text, size_t bytes) {
  text.resize(text.size() + bytes);
  return reinterpret_cast<unsigned char*>(text.data()) + text.size() - bytes;
}

Digest keyed_hash(const Digest& key, string_view bytes) {
  Digest hash;
  crypto_generichash(hash.data(), hash.size(), bytes_of(bytes), bytes.size(), key.data(), key.size());
  return hash;
}

string short_hash(const Digest& key, string_view bytes) {
  const Digest hash = keyed_hash(key, bytes);
  return {hash.begin(), hash.begin() + kTagBytes};
}

Digest block_label(const string& name, uint64_t number) {
  return keyed_hash({}, name + '\n' + std::to_string(number));
}

// A key that is text must survive being copied by hand, so its encoding and white space do not count.
string key_material(const string& file) try {
  string text = layers::decode_text_file(file);
  std::erase_if(text, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; }) ? text : file;
} catch (const std::runtime_error&) {
  return file;
}

}  // namespace

Seal::Seal(const std::optional<string>& key_file) {
  if (sodium_init() < 0) fail(Code::kIo, "cannot start libsodium");
  if (!key_file) return;
  const string material = key_material(*key_file);
  if (material.size() < kKeyBytesMin)
    fail(Code::kInvalidArgument,
         "the key file must have at least 32 random bytes; make one with `openssl rand -hex 32`");
  const Digest root = keyed_hash({}, material);
  cipher_key_ = keyed_hash(root, "aspen/offsite/cipher/1");
  digest_key_ = keyed_hash(root, "aspen/offsite/digest/1");
  key_check_ = layers::to_hex(short_hash(root, "aspen/offsite/check/1"));
}

size_t Seal::overhead() const {
  return encrypts() ? kNonceBytes + kTagBytes : kTagBytes;
}

Digest Seal::digest(string_view record) const {
  return keyed_hash(digest_key_, record);
}

string Seal::close(const string& name, string_view plain) const {
  string sealed;
  sealed.reserve(sealed_bytes(plain.size()));
  for (size_t number = 0; number <= plain.size() / kBlockBytes; ++number) {
    const string_view block = plain.substr(number * kBlockBytes, kBlockBytes);
    const Digest label = block_label(name, number);
    if (encrypts()) {
      unsigned char* nonce = extend(sealed, block.size() + overhead());
      randombytes_buf(nonce, kNonceBytes);
      crypto_aead_xchacha20poly1305_ietf_encrypt(nonce + kNonceBytes, nullptr, bytes_of(block), block.size(),
                                                 label.data(), label.size(), nullptr, nonce,
                                                 cipher_key_.data());
    } else {
      sealed.append(block).append(short_hash(label, block));
    }
  }
  return sealed;
}

std::optional<string> Seal::open(const string& name, string_view sealed) const {
  return sealed.size() % sealed_block_bytes() == 0 ? std::nullopt : open_blocks(name, 0, sealed);
}

std::optional<string> Seal::open_blocks(const string& name, uint64_t first, string_view sealed) const {
  string plain;
  plain.reserve(sealed.size());
  for (uint64_t number = first; !sealed.empty(); ++number) {
    const string_view block = sealed.substr(0, sealed_block_bytes());
    sealed.remove_prefix(block.size());
    if (block.size() < overhead()) return std::nullopt;
    const size_t size = block.size() - overhead();
    const Digest label = block_label(name, number);
    if (!encrypts()) {
      if (short_hash(label, block.substr(0, size)) != block.substr(size)) return std::nullopt;
      plain.append(block.substr(0, size));
    } else if (crypto_aead_xchacha20poly1305_ietf_decrypt(
                   extend(plain, size), nullptr, nullptr, bytes_of(block) + kNonceBytes, size + kTagBytes,
                   label.data(), label.size(), bytes_of(block), cipher_key_.data()) != 0) {
      return std::nullopt;
    }
  }
  return plain;
}

}  // namespace offsite
