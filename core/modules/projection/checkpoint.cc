#include "core/modules/projection/checkpoint.h"

namespace aspen::projection {
namespace {

constexpr uint32_t kChunksPerErase = 16;  // below what one transaction may replace

size_t row_bytes() {
  return lab_limit("projection-row-bytes", kChunkBytes, 64);
}

}  // namespace

CheckpointRows::CheckpointRows(module::SystemStore& store, const std::string& log, const std::string& name)
    : store_(store), key_(module::system_key(module::Area::fold, log + '\0' + name + '\0')) {}

Bytes CheckpointRows::chunks(uint64_t generation) const {
  return key_ + fmt::format("{:016x}", generation);
}

Bytes CheckpointRows::chunk(uint64_t generation, size_t offset) const {
  return chunks(generation) + fmt::format("{:04x}", offset / row_bytes());
}

// COMPACTED here is about the store's history, and the program would take it for the log's.
rt::Task<Result<std::optional<Checkpoint>>> CheckpointRows::load(rt::Cx& cx) {
  for (;;) {
    Result<std::optional<Checkpoint>> loaded = co_await load_once(cx);
    if (loaded || loaded.error().code != Code::COMPACTED) co_return loaded;
  }
}

rt::Task<Result<std::optional<Checkpoint>>> CheckpointRows::load_once(rt::Cx& cx) {
  ASPEN_CO_TRY(const kv::GetReply row, co_await store_.get(cx, {key_}));
  if (!row.record) co_return std::nullopt;
  const Result<CheckpointHeader> header = codec::decode<CheckpointHeader>(row.record->value, "checkpoint");
  Bytes state;
  while (header && state.size() < header->size) {
    ASPEN_CO_TRY(const kv::GetReply part,
                 co_await store_.get(cx, {chunk(header->generation, state.size()), row.revision}));
    if (!part.record || part.record->value.size() != std::min(row_bytes(), header->size - state.size()))
      break;
    state += part.record->value;
  }
  if (header && state.size() == header->size) co_return Checkpoint{*header, std::move(state)};
  co_return fail(Code::CORRUPT, "the checkpoint cannot be read; delete it to fold the log from its start");
}

rt::Task<Result<bool>> CheckpointRows::write(rt::Cx& cx, uint64_t revision, kv::Op op) {
  kv::Transaction transaction{.compares = {kv::mod_revision_is(key_, revision)}};
  transaction.then.push_back(std::move(op));
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store_.write(cx, std::move(transaction)));
  co_return reply.succeeded;
}

rt::Task<Result<>> CheckpointRows::save(rt::Cx& cx, CheckpointHeader header, BytesView state,
                                        uint64_t distrusted) {
  header.size = state.size();
  for (;;) {
    ASPEN_CO_TRY(const kv::GetReply row, co_await store_.get(cx, {key_}));
    const uint64_t revision = row.record ? row.record->mod_revision : 0;
    const auto stored = codec::decode<CheckpointHeader>(row.record ? row.record->value : "", "checkpoint");
    if (stored && stored->log_id == header.log_id && stored->position >= header.position &&
        stored->generation != distrusted) {
      co_return Result<>();
    }
    header.generation = cx.env().random_u64() | 1;
    bool current = true;
    for (size_t at = 0; current && at < state.size(); at += row_bytes()) {
      kv::Op put{.key = chunk(header.generation, at), .value = Bytes(state.substr(at, row_bytes()))};
      ASPEN_CO_TRY(current, co_await write(cx, revision, std::move(put)));
    }
    if (!current) continue;
    kv::Transaction commit{.compares = {kv::mod_revision_is(key_, revision)},
                           .then = {{.key = key_, .value = codec::encode(header)}}};
    // Without a header to change, erase() stops a writer only by removing its chunks, the first one first.
    if (!state.empty()) commit.compares.push_back(kv::key_present(chunk(header.generation, 0)));
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await store_.write(cx, std::move(commit)));
    if (!reply.succeeded) continue;
    const Bytes own = chunks(header.generation);
    ASPEN_CO_CHECK(co_await erase_rows(cx, reply.revision, key_ + '\0', own));
    co_return co_await erase_rows(cx, reply.revision, prefix_end(own), prefix_end(key_));
  }
}

// Only while the header is that of `revision` (0: none), and only older chunks: newer ones belong to the next
// writer.
rt::Task<Result<>> CheckpointRows::erase_rows(rt::Cx& cx, uint64_t revision, Bytes start, Bytes end) {
  kv::RangeRequest request{.start = std::move(start),
                           .end = std::move(end),
                           .limit = lab_limit("projection-rows-per-erase", kChunksPerErase, 1)};
  request.keys_only = true;
  for (;;) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await store_.range(cx, request));
    kv::Transaction transaction{.compares = {kv::mod_revision_is(key_, revision)}};
    for (kv::KeyRecord& row : page.entries) {
      if (revision == 0 || row.record.mod_revision < revision)
        transaction.then.push_back({.kind = kv::Op::Kind::erase, .key = std::move(row.key)});
    }
    if (!transaction.then.empty()) ASPEN_CO_CHECK(co_await store_.write(cx, std::move(transaction)));
    if (!page.more) co_return Result<>();
    request.start = std::move(page.continuation);
  }
}

rt::Task<Result<>> CheckpointRows::erase(rt::Cx& cx) {
  kv::Transaction transaction{.then = {{.kind = kv::Op::Kind::erase, .key = key_}}};
  ASPEN_CO_CHECK(co_await store_.write(cx, std::move(transaction)));
  co_return co_await erase_rows(cx, 0, key_, prefix_end(key_));
}

}  // namespace aspen::projection
