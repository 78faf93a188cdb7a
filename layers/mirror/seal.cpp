#include "layers/mirror/seal.hpp"

#include <sodium.h>

#include <bit>
#include <cstring>

namespace mirror {
namespace {

static_assert(std::endian::native == std::endian::little, "hashes cover integers as they are in memory");

constexpr string_view kSealDomain = "aspen/mirror/seal/1";

const unsigned char* raw(string_view bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}

string_view memory_of(const uint64_t& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

}  // namespace

Digest digest_of(std::initializer_list<string_view> pieces) {
  crypto_generichash_state state;
  Digest digest;
  crypto_generichash_init(&state, nullptr, 0, digest.size());
  for (const string_view piece : pieces) crypto_generichash_update(&state, raw(piece), piece.size());
  crypto_generichash_final(&state, digest.data(), digest.size());
  return digest;
}

bool is_hex_digest(string_view hex) {
  return hex.size() == 64 && hex.find_first_not_of("0123456789abcdef") == hex.npos;
}

Digest digest_from_hex(string_view hex) {
  if (!is_hex_digest(hex)) throw Error(Code::kProtocol, ticked(hex) + " is not 64 hex digits");
  Digest digest;
  sodium_hex2bin(digest.data(), digest.size(), hex.data(), hex.size(), nullptr, nullptr, nullptr);
  return digest;
}

Digest hash_entry(string_view key, string_view value) {
  return digest_of({memory_of(key.size()), key, value});
}

Digest hash_record(const Digest& before, uint64_t offset, string_view record) {
  return digest_of({bytes_of(before), memory_of(offset), record});
}

SetHash::SetHash(string_view state) {
  if (state.size() != sizeof sums_) throw Error(Code::kProtocol, "a position has a hash of the wrong size");
  std::memcpy(sums_.data(), state.data(), sizeof sums_);
}

void SetHash::mix(const Digest& entry, uint16_t factor) {
  constexpr std::array<unsigned char, crypto_stream_chacha20_NONCEBYTES> kNonce{};
  decltype(sums_) terms;
  crypto_stream_chacha20(reinterpret_cast<unsigned char*>(terms.data()), sizeof terms, kNonce.data(),
                         entry.data());
  for (size_t i = 0; i < sums_.size(); ++i)
    sums_[i] = static_cast<uint16_t>(sums_[i] + uint32_t{terms[i]} * factor);
}

Identity::Identity(string_view seed, string network) : network_(std::move(network)) {
  if (seed.size() != crypto_sign_SEEDBYTES)
    throw Error(Code::kCorrupt, "the cluster's key is damaged; replace it with `aspen mirror id --renew`");
  Digest key;
  crypto_sign_seed_keypair(key.data(), secret_.data(), raw(seed));
  id_ = hex_of(key);
}

Json Identity::seal(Json statement) const {
  statement["origin"] = id_;
  statement["network"] = network_;
  const string written = layers::json_text(statement);
  const Digest signed_bytes = digest_of({kSealDomain, written});
  string signature(crypto_sign_BYTES, '\0');
  crypto_sign_detached(reinterpret_cast<unsigned char*>(signature.data()), nullptr, signed_bytes.data(),
                       signed_bytes.size(), secret_.data());
  return {{"text", written}, {"signature", layers::to_hex(signature)}};
}

Json open_seal(const Json& seal) {
  const string written = text(seal, "text");
  const string signature = layers::from_hex(text(seal, "signature")).value_or("");
  Json statement = layers::parse_json(written);
  const Digest key = digest_from_hex(text(statement, "origin"));
  const Digest signed_bytes = digest_of({kSealDomain, written});
  if (signature.size() != crypto_sign_BYTES ||
      crypto_sign_verify_detached(raw(signature), signed_bytes.data(), signed_bytes.size(), key.data()) != 0)
    throw Halt("refused: a signature is not that of the cluster " + hex_of(key));
  return statement;
}

}  // namespace mirror
