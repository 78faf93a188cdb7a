#include "core/modules/blob/digest.h"

#include <blake3.h>

#include "core/base/utf8.h"
#include "core/modules/blob/limits.h"

namespace aspen::blob {
namespace {

constexpr std::string_view kHexDigits = "0123456789abcdef";

Bytes hash_of(BytesView bytes) {
  Hasher hasher;
  hasher.add(bytes);
  return hasher.hash();
}

std::string hex_of(BytesView hash) {
  std::string text;
  for (const char byte : hash) {
    text += kHexDigits[static_cast<uint8_t>(byte) >> 4];
    text += kHexDigits[byte & 15];
  }
  return text;
}

}  // namespace

bool is_digest(std::string_view text) {
  return text.size() == kDigestSize && text.find_first_not_of(kHexDigits) == std::string_view::npos;
}

Result<std::string> parse_digest(std::string text) {
  std::string lower = text;
  for (char& digit : lower) {
    if (digit >= 'A' && digit <= 'F') digit += 'a' - 'A';
  }
  if (is_digest(lower)) return lower;
  return fail(Code::INVALID_ARGUMENT,
              "{} is not a blob's digest, which is {} hex digits as b3sum prints them",
              quoted(text, kDigestSize + 8), kDigestSize);
}

struct Hasher::State {
  blake3_hasher hasher;
};

Hasher::Hasher() : state_(std::make_unique<State>()) {
  blake3_hasher_init(&state_->hasher);
}

Hasher::~Hasher() = default;

void Hasher::add(BytesView bytes) {
  blake3_hasher_update(&state_->hasher, bytes.data(), bytes.size());
}

Bytes Hasher::hash() const {
  Bytes hash(kHashBytes, '\0');
  blake3_hasher_finalize(&state_->hasher, reinterpret_cast<uint8_t*>(hash.data()), hash.size());
  return hash;
}

std::string Hasher::digest() const {
  return hex_of(hash());
}

Bytes Layout::seal(size_t chunk, BytesView piece) const {
  Hasher hasher;
  hasher.add(fmt::format("{} {} {}\n", digest, chunk, chunks()));
  hasher.add(piece);
  return hasher.hash();
}

bool Layout::matches(size_t chunk, BytesView bytes) const {
  if (bytes.size() != length(chunk)) return false;
  if (sealed) {
    return bytes.size() > kHashBytes &&
           bytes.ends_with(seal(chunk, bytes.substr(0, bytes.size() - kHashBytes)));
  }
  if (index.empty()) return hex_of(hash_of(bytes)) == digest;
  return hash_of(bytes) == BytesView(index).substr(chunk * kHashBytes, kHashBytes);
}

Result<> Indexer::add(BytesView chunk) {
  if (chunk.size() > layout_.chunk_bytes || layout_.size % layout_.chunk_bytes != 0) {
    return fail(Code::PROTOCOL, "every chunk of a blob but the last must be {} bytes", layout_.chunk_bytes);
  }
  if (layout_.chunks() == kChunksMax) {
    return fail(Code::LIMIT_EXCEEDED, "a blob is at most {} bytes; split it", layout_.size);
  }
  whole_.add(chunk);
  layout_.index += layout_.size == 0 ? whole_.hash() : hash_of(chunk);
  layout_.size += chunk.size();
  return {};
}

Layout Indexer::finish() {
  layout_.digest = whole_.digest();
  layout_.index.resize(layout_.index_bytes());
  return std::move(layout_);
}

}  // namespace aspen::blob
