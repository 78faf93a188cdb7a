#include "core/kv/unfinished_restore.h"

#include <algorithm>

#include "core/kv/generations.h"
#include "core/kv/layout.h"

namespace aspen::kv {
namespace {

constexpr char kAfterAllKinds = '\xff';

Result<UnfinishedRestore> decode(uint32_t generation, BytesView row) {
  wire::Reader reader(row);
  UnfinishedRestore restore{.generation = generation, .meta = {}, .place = {}};
  const BytesView meta = reader.bytes(row.size(), "snapshot meta");
  SnapshotParser::Place& place = restore.place;
  for (uint64_t* number : {&place.sequence, &place.rows, &place.compacted}) *number = reader.u64();
  std::ranges::copy(reader.fixed(place.previous.size()), place.previous.begin());
  place.last_key = reader.bytes(row.size(), "last key");
  if (auto read = reader.finish("unfinished restore"); !read) {
    return fail(Code::CORRUPT, "{}", read.error().message);
  }
  auto decoded = raft::decode_snapshot_meta(meta);
  if (!decoded) return fail(Code::CORRUPT, "unfinished restore: {}", decoded.error().message);
  restore.meta = *std::move(decoded);
  return restore;
}

}  // namespace

Bytes unfinished_restore_key(uint32_t generation) {
  return layout::generation_prefix(generation) + kAfterAllKinds;
}

Bytes encode(const UnfinishedRestore& restore) {
  wire::Writer writer;
  writer.bytes(raft::encode(restore.meta));
  const SnapshotParser::Place& place = restore.place;
  for (uint64_t number : {place.sequence, place.rows, place.compacted}) writer.u64(number);
  writer.fixed(hash_view(place.previous));
  writer.bytes(place.last_key);
  return writer.take();
}

Result<std::optional<UnfinishedRestore>> find_unfinished_restore(const store::Reader& store,
                                                                 uint32_t generation) {
  ASPEN_TRY(const std::vector<uint32_t> later, generations_after(store, generation));
  if (later.empty()) return std::nullopt;
  ASPEN_TRY(const store::RowPtr row, store.find(unfinished_restore_key(later.back())));
  if (!row) return std::nullopt;
  ASPEN_TRY(UnfinishedRestore restore, decode(later.back(), row->value()));
  return restore;
}

}  // namespace aspen::kv
