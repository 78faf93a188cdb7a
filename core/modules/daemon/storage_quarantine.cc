// The rows of inputs that were set aside: a Quarantined at (number, 0) and the input's data at (number, 1).
//
// The numbers start at 1 for each daemon. An empty row under the bare name outlives the daemon. A later
// daemon that finds it adds its life to the numbers. That is above every earlier id, because each took a
// revision.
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
  for (bool marks_name = true;;) {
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
    if (marks_name) move.then.push_back({.key = key(kQuarantine), .nested = {}});
    const Result<kv::WriteReply> reply = co_await resolve(cx, std::move(move));
    // The cluster version is too low for that row.
    if (!reply && reply.error().code == Code::UNSUPPORTED && std::exchange(marks_name, false)) continue;
    ASPEN_CO_CHECK(reply);
    if (reply->succeeded) co_return true;
    if (reply->failed_compare == 0) co_return fail(kFenced, "it has moved, restarted or stopped");
  }
}

rt::Task<Result<uint64_t>> Storage::quarantine_base(rt::Cx& cx, uint64_t life) {
  ASPEN_CO_TRY(const kv::GetReply mark, co_await store_.get(cx, {key(kQuarantine)}));
  co_return mark.record&& mark.record->create_revision < life ? life : 0;
}

rt::Task<Result<std::vector<QuarantinedEvent>>> Storage::read_quarantine(rt::Cx& cx, uint64_t after) {
  ASPEN_CO_TRY(const Stored stored, co_await find(cx));
  ASPEN_CO_TRY(const uint64_t base, co_await quarantine_base(cx, stored.life));
  after -= std::min(after, base);
  kv::RangeRequest range{key(kQuarantine, {after, 2}), prefix_end(key(kQuarantine, {})), kPageRows};
  std::vector<QuarantinedEvent> events;
  Quarantined row;
  for (bool more = true; more && events.empty();) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await store_.range(cx, range));
    for (auto& [found, record] : page.entries) {
      if (found.back() == 0) {
        ASPEN_CO_TRY(row, codec::decode<Quarantined>(record.value, "quarantined event"));
      } else if (row.id > after && found == key(kQuarantine, {row.id, 1})) {
        events.push_back({base + row.id, row.suspect.position, row.input.kind,
                          row.input.source ? row.input.source->daemon : "", row.input.channel,
                          std::move(record.value), row.time, row.suspect.attempts, row.reason});
      }
    }
    more = page.more;
    range.start = page.continuation;
  }
  // The rows may be those of a successor.
  ASPEN_CO_CHECK(co_await Storage(store_, name_, stored.life).find(cx));
  co_return events;
}

rt::Task<Result<>> Storage::discard(rt::Cx& cx, uint64_t id) {
  ASPEN_CO_TRY(const Stored stored, co_await find(cx));
  ASPEN_CO_TRY(const uint64_t base, co_await quarantine_base(cx, stored.life));
  if (base != 0 && id <= base) {
    co_return fail(Code::NOT_FOUND,
                   "{} was deleted and made again, and the new one has no quarantined event {}", label(name_),
                   id);
  }
  const kv::Compare same_life{.target = kv::Compare::Target::create_revision,
                              .key = key(module::Area::daemon_record),
                              .number = stored.life};
  kv::Transaction transaction{.compares = {same_life, kv::key_present(key(kQuarantine, {id - base, 0}))},
                              .then = {erase_prefix_op(key(kQuarantine, {id - base}))}};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await store_.write(cx, std::move(transaction)));
  if (!reply.succeeded) co_return fail(Code::NOT_FOUND, "{} has no quarantined event {}", label(name_), id);
  co_return Result<>();
}

}  // namespace aspen::daemon
