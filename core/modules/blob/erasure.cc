#include "core/modules/blob/erasure.h"

namespace aspen::blob {

std::optional<Shard> Shard::of_file(std::string_view name) {
  const std::optional<ErasureCode::File> file = ErasureCode::parse_file(name);
  if (!file || !is_digest(file->name)) return std::nullopt;
  return Shard{file->code, file->number};
}

std::string Shard::file(std::string_view digest) const {
  return code.file(digest, number);
}

Layout Shard::layout(const Layout& blob) const {
  Layout made{.digest = file(blob.digest), .chunk_bytes = code.piece_bytes(blob.chunk_bytes) + kHashBytes};
  made.sealed = true;
  if (blob.size == 0) return made;
  const size_t last = blob.chunks() - 1;
  made.size = made.offset(last) + code.piece_bytes(blob.length(last)) + kHashBytes;
  return made;
}

}  // namespace aspen::blob
