#include "core/crypto/root_key.h"

#include <algorithm>

#include "core/base/base32.h"
#include "core/base/hash.h"
#include "core/crypto/ticket.h"

namespace aspen::crypto {
namespace {

constexpr std::string_view kRootKeyPrefix = "aspenroot1";
constexpr size_t kRootKeyCheckBytes = 8;  // which also makes the text long enough for redact_tickets

}  // namespace

std::string format_root_key(const Seed& seed) {
  Bytes bytes(as_bytes(seed.data(), seed.size()));
  const Hash check = hash("aspen/root-key/1", {bytes});
  bytes.append(hash_view(check).substr(0, kRootKeyCheckBytes));
  return std::string(kRootKeyPrefix) + base32_encode(bytes);
}

bool is_root_key(BytesView text) {
  return normalize_ticket(text).starts_with(kRootKeyPrefix);
}

Result<KeyPair> root_key_of_secret(BytesView secret) {
  if (!is_root_key(secret)) return KeyPair::from_seed(hash("aspen/secret/1", {secret}));
  const std::string plain = normalize_ticket(secret);
  const Bytes bytes = base32_decode(plain.substr(kRootKeyPrefix.size()), "root key").value_or(Bytes());
  Seed seed{};
  std::ranges::copy(BytesView(bytes).substr(0, seed.size()), seed.begin());
  if (format_root_key(seed) != plain)
    return fail(Code::INVALID_ARGUMENT, "the root key was mistyped or cut short; copy its file again");
  return KeyPair::from_seed(seed);
}

}  // namespace aspen::crypto
