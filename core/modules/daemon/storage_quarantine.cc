// The rows of inputs and outputs that were set aside, at (number, slot).
//
// The numbers start at 1 for each daemon. The row under the bare name outlives the daemon. It holds a Tally,
// or is empty if an earlier release wrote it. A later daemon that finds it begins its ids above its own life
// and above the Tally's. Without a Tally each id took a revision, so no id is used twice.
#include "core/base/mutant.h"
#include "core/module/mirror.h"
#include "core/modules/daemon/outputs.h"
#include "core/modules/daemon/storage.h"

namespace aspen::daemon {
namespace {

constexpr module::Area kQuarantine = module::Area::daemon_quarantine;

// Earlier releases would retry an output as an input, so outputs have slots that they skip.
constexpr uint64_t kInputSlot = 0;  // its data is in the next one
constexpr uint64_t kHeadersSlot = 2;
constexpr uint64_t kOutputSlot = 3;  // likewise

uint64_t slot_of(const Quarantined& row) {
  return row.to ? kOutputSlot : kInputSlot;
}

bool begins_entry(const kv::KeyRecord& row) {
  const auto slot = static_cast<uint8_t>(row.key.back());
  return slot == kInputSlot || slot == kOutputSlot;
}

// False if the quarantine has had that row.
bool add_to_tally(Tally& tally, const Quarantined& row) {
  if (!row.to) {
    const std::pair place(row.epoch, row.suspect.position);
    if (place <= std::pair(tally.epoch, tally.position)) return ASPEN_MUTANT("daemon-keeps-twice");
    std::tie(tally.epoch, tally.position) = place;
    return true;
  }
  const std::string queue = Outputs::queue_of(*row.to);
  auto settled = std::ranges::find(tally.settled, queue, &Tally::Settled::queue);
  if (settled == tally.settled.end()) settled = tally.settled.insert(settled, Tally::Settled{queue});
  if (row.input.source->sequence <= settled->sequence) return false;
  settled->sequence = row.input.source->sequence;
  return true;
}

QuarantinedEvent to_quarantined_event(const Quarantined& row, uint64_t base, Bytes data) {
  return {base + row.id,     row.suspect.position,
          row.input.kind,    row.input.source ? row.input.source->daemon : "",
          row.input.channel, std::move(data),
          row.time,          row.suspect.attempts,
          row.reason,        row.to ? row.to->name : ""};
}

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

rt::Task<Result<>> Storage::split_log(rt::Cx& cx, Owner owner, uint64_t position) {
  ASPEN_CO_TRY(std::optional<Batch> front, co_await find_batch(cx, position));
  if (!front || front->first == position) co_return Result<>();
  Batch back = *front;
  back.first = position;
  front->inputs.resize(position - front->first);
  back.inputs.erase(back.inputs.begin(), back.inputs.begin() + std::ssize(front->inputs));
  kv::Transaction split{.compares = {owned_by(owner)},
                        .then = {erase_prefix_op(key(module::Area::daemon_input, {front->first}))}};
  put_batch(split, *front);
  put_batch(split, back);
  co_return co_await commit(cx, std::move(split), GivesUp::at_quota);
}

void Storage::put_quarantined(kv::Transaction& transaction, Quarantined row) const {
  const auto put = [&](uint64_t slot, Bytes value) {
    transaction.then.push_back(
        {.key = key(kQuarantine, {row.id, slot}), .value = std::move(value), .nested = {}});
  };
  put(slot_of(row) + 1, std::exchange(row.input.data, {}));
  put(slot_of(row), codec::encode(row));
  if (!row.input.headers.empty()) put(kHeadersSlot, codec::encode(BatchHeaders{{{1, row.input.headers}}}));
}

kv::Op Storage::erase_quarantined(uint64_t number) const {
  return erase_prefix_op(key(kQuarantine, {number}));
}

rt::Task<Result<>> Storage::check_keeps_work(rt::Cx& cx) {
  return check_stores(cx, key(kQuarantine), codec::encode(Tally{}));
}

rt::Task<Result<bool>> Storage::quarantine(rt::Cx& cx, Owner owner, Quarantined row, std::string error,
                                           bool tallies, bool is_capped) {
  for (bool marks_name = true;;) {
    ASPEN_CO_TRY(Stored stored, co_await read_record(cx));
    ASPEN_CO_TRY(std::optional<Batch> batch, co_await find_batch(cx, row.suspect.position));
    if (!batch) co_return false;
    Input& input = batch->inputs[row.suspect.position - batch->first];
    if (input.quarantined) co_return true;
    ASPEN_CO_TRY(Tally tally, co_await read_tally(cx, stored));
    tally.last = tally.removed = row.id = ++stored.record.quarantined;
    row.time = batch->time;
    row.input = input;
    if (!tallies) row.input.headers.clear();
    input.quarantined = true;
    input.data = error;
    stored.record.suspect = {};
    stored.owner = owner;

    kv::Transaction move = replace_record(stored);
    move.then.push_back(erase_prefix_op(key(module::Area::daemon_input, {batch->first})));
    put_batch(move, *batch);
    put_quarantined(move, row);
    if (is_capped && row.id > kQuarantineEventsMax)
      move.then.push_back(erase_quarantined(row.id - kQuarantineEventsMax));
    if (marks_name)
      move.then.push_back(
          {.key = key(kQuarantine), .value = tallies ? codec::encode(tally) : "", .nested = {}});
    const Result<kv::WriteReply> reply = co_await resolve(cx, std::move(move));
    // The cluster version is too low for that row.
    if (!reply && reply.error().code == Code::UNSUPPORTED && std::exchange(marks_name, false)) continue;
    ASPEN_CO_CHECK(reply);
    if (reply->succeeded) co_return true;
    if (reply->failed_compare == 0) co_return fail(kFenced, "{}", kDisowned);
  }
}

rt::Task<Result<uint64_t>> Storage::keep(rt::Cx& cx, Owner owner, const std::vector<Quarantined>& rows) {
  for (;;) {
    ASPEN_CO_TRY(Stored stored, co_await read_record(cx));
    ASPEN_CO_TRY(Tally tally, co_await read_tally(cx, stored));
    std::erase_if(tally.settled,
                  [&](const Tally::Settled& one) { return one.sequence <= stored.record.delivered; });
    kv::Transaction added;
    for (Quarantined row : rows) {
      if (!add_to_tally(tally, row)) continue;
      tally.last = row.id = ++stored.record.quarantined;
      put_quarantined(added, std::move(row));
    }
    if (added.then.empty()) co_return stored.record.quarantined;
    // The oldest output always has space, because all others wait for it.
    const bool is_oldest =
        rows.size() == 1 && rows[0].to && rows[0].input.source->sequence == stored.record.delivered + 1;
    if (rows[0].to && tally.settled.size() > kSettledQueuesMax + (is_oldest ? 1 : 0))
      co_return fail(code::BACKPRESSURE, "an earlier output has to arrive first");
    stored.owner = owner;
    kv::Transaction write = replace_record(stored);
    std::ranges::move(added.then, std::back_inserter(write.then));
    write.then.push_back({.key = key(kQuarantine), .value = codec::encode(tally), .nested = {}});
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await resolve(cx, std::move(write)));
    if (reply.succeeded) co_return stored.record.quarantined;
    if (reply.failed_compare == 0) co_return fail(kFenced, "{}", kDisowned);
  }
}

rt::Task<Result<Tally>> Storage::read_tally(rt::Cx& cx, const Stored& stored) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {key(kQuarantine)}));
  Tally tally;
  if (got.record && !got.record->value.empty()) {
    ASPEN_CO_TRY(tally, codec::decode<Tally>(got.record->value, "tally of a quarantine"));
  }
  if (tally.life != stored.life) {
    const bool was_used = got.record && got.record->create_revision < stored.life;
    tally = {.life = stored.life, .base = was_used ? std::max(stored.life, tally.base + tally.last) : 0};
  }
  // An earlier release has set inputs aside.
  if (tally.last < stored.record.quarantined) tally.last = tally.removed = stored.record.quarantined;
  co_return tally;
}

rt::Task<Result<std::vector<QuarantinedEvent>>> Storage::read_quarantine(rt::Cx& cx, uint64_t after) {
  ASPEN_CO_TRY(const Stored stored, co_await find(cx));
  ASPEN_CO_TRY(const Tally tally, co_await read_tally(cx, stored));
  after -= std::min(after, tally.base);
  kv::RangeRequest range{key(kQuarantine, {after, UINT64_MAX}), prefix_end(key(kQuarantine, {})),
                         2 * kQuarantineEventsMax};
  std::vector<QuarantinedEvent> events;
  Quarantined row;
  for (bool more = true; more && events.empty();) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await store_.range(cx, range));
    for (kv::KeyRecord& found : page.entries) {
      if (begins_entry(found)) {
        ASPEN_CO_TRY(row, codec::decode<Quarantined>(found.record.value, "quarantined event"));
      } else if (row.id > after && found.key == key(kQuarantine, {row.id, slot_of(row) + 1})) {
        events.push_back(to_quarantined_event(row, tally.base, std::move(found.record.value)));
      }
    }
    more = page.more;
    range.start = page.continuation;
  }
  // The rows may be those of a successor.
  ASPEN_CO_CHECK(co_await Storage(store_, name_, stored.life).find(cx));
  co_return events;
}

rt::Task<Result<>> Storage::scan_quarantine(rt::Cx& cx, std::function<void(const Quarantined&)> visit) {
  kv::RangeRequest range{key(kQuarantine, {1}), prefix_end(key(kQuarantine, {})), 3 * kQuarantineEventsMax};
  for (bool more = true; more;) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await store_.range(cx, range));
    for (const kv::KeyRecord& found : page.entries) {
      if (static_cast<uint8_t>(found.key.back()) != kInputSlot) continue;
      ASPEN_CO_TRY(const auto row, codec::decode<Quarantined>(found.record.value, "quarantined event"));
      visit(row);
    }
    more = page.more;
    range.start = page.continuation;
  }
  co_return Result<>();
}

rt::Task<Result<size_t>> Storage::count_quarantined(rt::Cx& cx) {
  kv::RangeRequest range{.start = key(kQuarantine, {1}),
                         .end = prefix_end(key(kQuarantine, {})),
                         .limit = 3 * kQuarantineEventsMax,
                         .keys_only = true};
  size_t count = 0;
  for (bool more = true; more && count < kQuarantineEventsMax;) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await store_.range(cx, range));
    count += static_cast<size_t>(std::ranges::count_if(page.entries, begins_entry));
    more = page.more;
    range.start = page.continuation;
  }
  co_return std::min(count, kQuarantineEventsMax);
}

rt::Task<Result<uint64_t>> Storage::number_of(rt::Cx& cx, const Stored& stored, uint64_t id) {
  ASPEN_CO_TRY(const Tally tally, co_await read_tally(cx, stored));
  if (id > tally.base) co_return id - tally.base;
  co_return fail(Code::NOT_FOUND, "{}{} has no quarantined event {}", label(name_),
                 tally.base != 0 ? " was deleted and made again, and the new one" : "", id);
}

rt::Task<Result<Quarantined>> Storage::find_quarantined(rt::Cx& cx, uint64_t id) {
  ASPEN_CO_TRY(const Stored stored, co_await find(cx));
  ASPEN_CO_TRY(const uint64_t number, co_await number_of(cx, stored, id));
  const Bytes prefix = key(kQuarantine, {number});
  ASPEN_CO_TRY(kv::RangeReply rows, co_await module::read_span(cx, store_, {prefix, prefix_end(prefix)}));
  const auto head = std::ranges::find_if(rows.entries, begins_entry);
  if (rows.entries.end() - head < 2)
    co_return fail(Code::NOT_FOUND, "{} has no quarantined event {}", label(name_), id);
  ASPEN_CO_TRY(Quarantined row, codec::decode<Quarantined>(head->record.value, "quarantined event"));
  row.id = number;
  row.input.data = std::move(std::next(head)->record.value);
  for (const kv::KeyRecord& found : rows.entries) {
    if (found.key != key(kQuarantine, {number, kHeadersSlot})) continue;
    ASPEN_CO_TRY(BatchHeaders headers,
                 codec::decode<BatchHeaders>(found.record.value, "quarantined headers"));
    if (!headers.inputs.empty()) row.input.headers = std::move(headers.inputs[0].headers);
  }
  ASPEN_CO_CHECK(co_await Storage(store_, name_, stored.life).find(cx));
  co_return row;
}

rt::Task<Result<>> Storage::discard(rt::Cx& cx, uint64_t id) {
  ASPEN_CO_TRY(const Stored stored, co_await find(cx));
  ASPEN_CO_TRY(const uint64_t number, co_await number_of(cx, stored, id));
  const kv::Compare same_life{.target = kv::Compare::Target::create_revision,
                              .key = key(module::Area::daemon_record),
                              .number = stored.life};
  for (const uint64_t slot : {kInputSlot, kOutputSlot}) {
    kv::Transaction transaction{.compares = {same_life, kv::key_present(key(kQuarantine, {number, slot}))},
                                .then = {erase_quarantined(number)}};
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await store_.write(cx, std::move(transaction)));
    if (reply.succeeded) co_return Result<>();
  }
  co_return fail(Code::NOT_FOUND, "{} has no quarantined event {}", label(name_), id);
}

}  // namespace aspen::daemon
