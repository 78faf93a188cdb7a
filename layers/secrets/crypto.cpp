#include "layers/secrets/crypto.hpp"

#include <sodium.h>

namespace secrets {
namespace {

constexpr size_t kTagBytes = crypto_aead_xchacha20poly1305_ietf_ABYTES;
constexpr int kBareBase64 = sodium_base64_VARIANT_ORIGINAL_NO_PADDING;

const unsigned char* in(string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

unsigned char* out(string& bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

const unsigned char* sized(string_view key, size_t size = kKeyBytes) {
  if (key.size() != size) fail(Code::kCorrupt, "a stored key has the wrong length");
  return in(key);
}

}  // namespace

void start_crypto() {
  if (sodium_init() < 0) fail(Code::kIo, "libsodium cannot start");
}

string random_bytes(size_t count) {
  string bytes(count, '\0');
  randombytes_buf(bytes.data(), count);
  return bytes;
}

string derive(string_view key, string_view purpose) {
  string derived(kKeyBytes, '\0');
  crypto_generichash(out(derived), kKeyBytes, in(purpose), purpose.size(), sized(key), kKeyBytes);
  return derived;
}

string hmac_sha256(string_view key, string_view data) {
  string code(crypto_auth_hmacsha256_BYTES, '\0');
  crypto_auth_hmacsha256(out(code), in(data), data.size(), sized(key));
  return code;
}

bool equal_in_constant_time(string_view a, string_view b) {
  return a.size() == b.size() && sodium_memcmp(a.data(), b.data(), a.size()) == 0;
}

string seal(string_view key, string_view plaintext, string_view associated) {
  string sealed(kNonceBytes + plaintext.size() + kTagBytes, '\0');
  randombytes_buf(sealed.data(), kNonceBytes);
  crypto_aead_xchacha20poly1305_ietf_encrypt(out(sealed) + kNonceBytes, nullptr, in(plaintext),
                                             plaintext.size(), in(associated), associated.size(), nullptr,
                                             in(sealed), sized(key));
  return sealed;
}

std::optional<string> unseal(string_view key, string_view sealed, string_view associated) {
  if (sealed.size() < kNonceBytes + kTagBytes) return std::nullopt;
  string plaintext(sealed.size() - kNonceBytes - kTagBytes, '\0');
  if (crypto_aead_xchacha20poly1305_ietf_decrypt(out(plaintext), nullptr, nullptr, in(sealed) + kNonceBytes,
                                                 sealed.size() - kNonceBytes, in(associated),
                                                 associated.size(), in(sealed), sized(key)) != 0)
    return std::nullopt;
  return plaintext;
}

KeyPair exchange_pair(string_view seed) {
  KeyPair pair{string(kKeyBytes, '\0'), string(kKeyBytes, '\0')};
  crypto_box_seed_keypair(out(pair.public_key), out(pair.secret_key), sized(seed));
  return pair;
}

std::optional<string> shared_secret(string_view secret_key, string_view public_key) {
  string shared(kKeyBytes, '\0');
  if (crypto_scalarmult(out(shared), sized(secret_key), sized(public_key)) != 0) return std::nullopt;
  return shared;
}

string seal_to(string_view public_key, string_view plaintext) {
  string sealed(plaintext.size() + crypto_box_SEALBYTES, '\0');
  if (crypto_box_seal(out(sealed), in(plaintext), plaintext.size(), sized(public_key)) != 0)
    fail(Code::kCorrupt, "a holder's public key is not valid");
  return sealed;
}

std::optional<string> unseal_as(const KeyPair& pair, string_view sealed) {
  if (sealed.size() < crypto_box_SEALBYTES) return std::nullopt;
  string plaintext(sealed.size() - crypto_box_SEALBYTES, '\0');
  if (crypto_box_seal_open(out(plaintext), in(sealed), sealed.size(), sized(pair.public_key),
                           sized(pair.secret_key)) != 0)
    return std::nullopt;
  return plaintext;
}

KeyPair signing_pair(string_view seed) {
  KeyPair pair{string(kKeyBytes, '\0'), string(crypto_sign_SECRETKEYBYTES, '\0')};
  crypto_sign_seed_keypair(out(pair.public_key), out(pair.secret_key), sized(seed));
  return pair;
}

string sign_with(string_view secret_key, string_view data) {
  string signature(crypto_sign_BYTES, '\0');
  crypto_sign_detached(out(signature), nullptr, in(data), data.size(),
                       sized(secret_key, crypto_sign_SECRETKEYBYTES));
  return signature;
}

bool is_signed_by(string_view public_key, string_view data, string_view signature) {
  return signature.size() == crypto_sign_BYTES &&
         crypto_sign_verify_detached(in(signature), in(data), data.size(), sized(public_key)) == 0;
}

string to_bare_base64(string_view bytes) {
  string text(sodium_base64_encoded_len(bytes.size(), kBareBase64), '\0');
  sodium_bin2base64(text.data(), text.size(), in(bytes), bytes.size(), kBareBase64);
  text.pop_back();
  return text;
}

std::optional<string> from_bare_base64(string_view text) {
  string bytes(text.size(), '\0');
  size_t size = 0;
  if (sodium_base642bin(out(bytes), bytes.size(), text.data(), text.size(), nullptr, &size, nullptr,
                        kBareBase64) != 0)
    return std::nullopt;
  bytes.resize(size);
  return bytes;
}

string stored_bytes(const Json& base64) {
  std::optional<string> bytes = layers::from_base64(base64.get_ref<const string&>());
  if (!bytes) fail(Code::kCorrupt, "a stored key is not base64");
  return *std::move(bytes);
}

string number_bytes(uint64_t number, size_t size) {
  string bytes(size, '\0');
  for (size_t i = size; i-- > 0; number >>= 8U) bytes[i] = static_cast<char>(number & 0xffU);
  return bytes;
}

uint64_t number_of(string_view bytes) {
  uint64_t number = 0;
  for (const unsigned char byte : bytes) number = (number << 8U) | byte;
  return number;
}

}  // namespace secrets
