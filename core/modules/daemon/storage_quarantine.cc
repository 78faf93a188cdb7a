// The rows of inputs that were set aside: a Quarantined at (id, 0) and the input's data at (id, 1).
#include "core/modules/daemon/storage.h"

namespace aspen::daemon {
namespace {

constexpr module::Area kQuarantine = module::Area::daemon_quarantine;

kv::Op erase_prefix_op(const Bytes& prefix) {
  return {.kind = kv::Op::Kind::erase_range, .range = {prefix, prefix_end(prefix)}, .nested = {}};
}

}  // namespace

rt::Task<Result<std::optional<Batch>>> Storage::find_batch(rt::Cx& cx, uint64_t position) {
  ASPEN_CO_TRY(const Stored stored, co_await read_record(cx));
  for (uint64_t first = stored.record.checkpoint.position + 1;;) {
    ASPEN_CO_TRY(std::vector<Batch> batches, co_await read_log(cx, first));
    if (batches.empty()) co_return std::nullopt;
    for (Batch& batch : batches) {
      if (batch.first > position) co_return std::nullopt;
      first = std::max(first + 1, batch.first + batch.inputs.size());
      if (position - batch.first < batch.inputs.size()) co_return std::move(batch);
    }
  }
}

rt::Task<Result<bool>> Storage::quarantine(rt::Cx& cx, Owner owner, Quarantined row, std::string error) {
  for (;;) {
    ASPEN_CO_TRY(Stored stored, co_await read_record(cx));
    ASPEN_CO_TRY(std::optional<Batch> batch, co_await find_batch(cx, row.suspect.position));
    if (!batch) co_return false;
    Input& input = batch->inputs[row.suspect.position - batch->first];
    if (input.quarantined) co_return true;
    Bytes data = std::exchange(input.data, {});
    row.id = ++stored.record.quarantined;
    row.time = batch->time;
    row.input = input;
    input.quarantined = true;
    input.data = error;
    stored.record.suspect = {};
    stored.owner = owner;

    kv::Transaction move = replace_record(stored);
    move.then.push_back(erase_prefix_op(key(module::Area::daemon_input, {batch->first})));
    put_batch(move, *batch);
    move.then.push_back({.key = key(kQuarantine, {row.id, 0}), .value = codec::encode(row), .nested = {}});
    move.then.push_back({.key = key(kQuarantine, {row.id, 1}), .value = std::move(data), .nested = {}});
    if (row.id > kQuarantineEventsMax)
      move.then.push_back(erase_prefix_op(key(kQuarantine, {row.id - kQuarantineEventsMax})));
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await resolve(cx, std::move(move)));
    if (reply.succeeded) co_return true;
    if (reply.failed_compare == 0) co_return fail(kFenced, "it has moved, restarted or stopped");
  }
}

rt::Task<Result<std::vector<QuarantinedEvent>>> Storage::read_quarantine(rt::Cx& cx, uint64_t after) {
  kv::RangeRequest range{key(kQuarantine, {after, 2}), prefix_end(key(kQuarantine, {})), kPageRows};
  std::vector<QuarantinedEvent> events;
  Quarantined row;
  for (bool more = true; more && events.empty();) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await store_.range(cx, range));
    for (auto& [found, record] : page.entries) {
      if (found.back() == 0) {
        ASPEN_CO_TRY(row, codec::decode<Quarantined>(record.value, "quarantined event"));
      } else if (row.id > after && found == key(kQuarantine, {row.id, 1})) {
        events.push_back({row.id, row.suspect.position, row.input.kind,
                          row.input.source ? row.input.source->daemon : "", row.input.channel,
                          std::move(record.value), row.time, row.suspect.attempts, row.reason});
      }
    }
    more = page.more;
    range.start = page.continuation;
  }
  co_return events;
}

rt::Task<Result<>> Storage::discard(rt::Cx& cx, uint64_t id) {
  kv::Transaction transaction{.compares = {kv::key_present(key(kQuarantine, {id, 0}))},
                              .then = {erase_prefix_op(key(kQuarantine, {id}))}};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store_.write(cx, std::move(transaction)));
  if (!reply.succeeded) co_return fail(Code::NOT_FOUND, "{} has no quarantined event {}", label(name_), id);
  co_return Result<>();
}

}  // namespace aspen::daemon
