// libsodium, on strings. A key of the wrong length throws kCorrupt.
#pragma once

#include "layers/secrets/common.hpp"

namespace secrets {

inline constexpr size_t kKeyBytes = 32;
inline constexpr size_t kNonceBytes = 24;

struct KeyPair {
  string public_key;
  string secret_key;
};

void start_crypto();
string random_bytes(size_t count);
// Keyed BLAKE2b: an independent key for each purpose.
string derive(string_view key, string_view purpose);
string hmac_sha256(string_view key, string_view data);
bool equal_in_constant_time(string_view a, string_view b);

// XChaCha20-Poly1305. The result starts with its random nonce.
string seal(string_view key, string_view plaintext, string_view associated);
std::optional<string> unseal(string_view key, string_view sealed, string_view associated);

// X25519.
KeyPair exchange_pair(string_view seed);
std::optional<string> shared_secret(string_view secret_key, string_view public_key);
string seal_to(string_view public_key, string_view plaintext);
std::optional<string> unseal_as(const KeyPair& pair, string_view sealed);

// Ed25519.
KeyPair signing_pair(string_view seed);
string sign_with(string_view secret_key, string_view data);
bool is_signed_by(string_view public_key, string_view data, string_view signature);

// Base64 without padding.
string to_bare_base64(string_view bytes);
std::optional<string> from_bare_base64(string_view text);
// For what this layer stored. Throws kCorrupt.
string stored_bytes(const Json& base64);

// Big-endian, in `size` bytes.
string number_bytes(uint64_t number, size_t size);
uint64_t number_of(string_view bytes);

}  // namespace secrets
