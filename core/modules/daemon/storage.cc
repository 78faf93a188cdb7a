#include "core/modules/daemon/storage.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/utf8.h"
#include "core/kv/limits.h"
#include "core/module/disk.h"
#include "core/module/history.h"
#include "core/modules/daemon/event_headers.h"
#include "core/modules/daemon/placement/edit.h"
#include "core/modules/daemon/tasks.h"

namespace aspen::daemon {

using module::Area;

namespace {

// The last byte of an input row's key.
constexpr char kMoreChunks = 0;
constexpr char kLastChunk = 1;
constexpr char kLastChunkWithHeaders = 2;  // earlier releases take it for kLastChunk

constexpr uint32_t kChunksPerRequest = 8;

// Outlived marks are in chunks of their own, beyond those that earlier releases read.
constexpr uint64_t kOutlivedOffset = uint64_t{1} << 63U;
constexpr size_t kMarksPerChunk = 2048;

template <typename T>
Result<T> decode_row(BytesView value, std::string_view name) {
  Result<T> row = codec::decode<T>(value, "stored row");
  if (row) return row;
  return fail(Code::CORRUPT, "{} is damaged or was stored by a newer version: {}", label(name),
              row.error().message);
}

Result<Stored> stored_from(const kv::Record& row, std::string_view name, uint64_t read_revision) {
  ASPEN_TRY(Record record, decode_row<Record>(row.value, name));
  Stored stored{std::move(record), row.create_revision, row.mod_revision, {}, 0, read_revision};
  attach_notes(stored, nullptr);
  return stored;
}

// A row whose key continues that of the record. An authority may be left from an earlier life.
void attach_row(Stored& stored, const kv::KeyRecord& row) {
  if (row.key.find(kNotesMark) == row.key.size() - 1) return attach_notes(stored, &row.record);
  const std::optional<std::string> pattern = authority_pattern(row.key);
  if (pattern && row.record.mod_revision >= stored.life &&
      (pattern->empty() || std::ranges::count(stored.record.subscriptions, *pattern) > 0))
    stored.authorities[*pattern] = Authority::parse(row.record.value);
}

Bytes encode_record(Record record) {
  std::vector<std::string>& tags = record.policy.placement.tags;
  const Notes& notes = record.notes;
  std::erase(tags, kCheckedTag);
  if (((notes.version != 0 && !notes.paused) || notes.trouble == Trouble::diverged) &&
      tags.size() < kRequiredTagsMax)
    tags.emplace_back(kCheckedTag);
  return codec::encode(record);
}

Bytes encode_rows(const Record& record) {
  return encode_record(record) + codec::encode(record.notes) + record.progress;
}

Result<> add_owner(Stored& stored, const kv::Record& row, std::string_view name) {
  ASPEN_TRY(stored.owner, decode_row<Owner>(row.value, name));
  stored.owner_revision = row.mod_revision;
  return {};
}

kv::Op store_op(kv::Op::Kind kind, Bytes key, Bytes value = {}, kv::LeaseId lease = 0) {
  return {.kind = kind, .key = std::move(key), .value = std::move(value), .lease = lease, .nested = {}};
}

std::unexpected<Error> fenced_error() {
  return fail(kFenced, "{}", kDisowned);
}

// Reads the next page of `range` and advances it. A page is empty only at the end.
rt::Task<Result<kv::RangeReply>> next_page(rt::Cx& cx, module::SystemStore& store, kv::RangeRequest& range) {
  kv::RangeReply page;
  while (page.entries.empty() && range.start < range.end) {
    ASPEN_CO_TRY(page, co_await store.range(cx, range));
    range.start = page.more ? page.continuation : range.end;
  }
  co_return page;
}

rt::Task<Result<Listing>> list_prefix(rt::Cx& cx, module::SystemStore& store, Bytes prefix,
                                      std::string after) {
  const Bytes start = std::max(crypto::lowest_name(prefix), after + '\0');
  kv::RangeRequest records{module::system_key(Area::daemon_record, start),
                           prefix_end(module::system_key(Area::daemon_record, prefix)), 2 * kPageRows};
  Listing listing;
  while (listing.empty() && records.start < records.end) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await next_page(cx, store, records));
    // An unreadable row must not hide the other daemons; using it by name reports the error.
    for (const kv::KeyRecord& row : page.entries) {
      if (const size_t mark = row.key.find(kNotesMark); mark != Bytes::npos) {
        const auto found = listing.find(row.key.substr(1, mark - 1));
        if (found != listing.end()) attach_row(found->second, row);
      } else if (auto stored = stored_from(row.record, row.key, page.revision)) {
        listing.emplace(row.key.substr(1), std::move(*stored));
      }
    }
    // The other rows of the last one may be on the next page.
    if (page.more && !listing.empty()) {
      const Bytes last = module::system_key(Area::daemon_record, listing.rbegin()->first);
      ASPEN_CO_TRY(const kv::RangeReply rest,
                   co_await module::read_span(cx, store, {last + '\0', last + '\1'}));
      for (const kv::KeyRecord& row : rest.entries) attach_row(listing.rbegin()->second, row);
    }
  }
  if (listing.empty()) co_return listing;
  kv::RangeRequest owners{module::system_key(Area::daemon_owner, start),
                          module::system_key(Area::daemon_owner, listing.rbegin()->first + '\0')};
  while (owners.start < owners.end) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await next_page(cx, store, owners));
    for (const auto& [key, row] : page.entries) {
      const auto found = listing.find(key.substr(1));
      if (found != listing.end()) std::ignore = add_owner(found->second, row, key);
    }
  }
  co_return listing;
}

}  // namespace

std::string label(std::string_view name) {
  return "daemon " + aspen::quoted(name, module::kNameBytesMax);
}

Error made_again(std::string_view what) {
  return {Code::NOT_FOUND, Applied::NO,
          fmt::format("{} was deleted and made again; look it up by name to use the new one", what)};
}

void attach_notes(Stored& stored, const kv::Record* row) {
  Record& record = stored.record;
  std::optional<Notes> read;
  if (row != nullptr && row->mod_revision >= stored.life) {
    if (Result<Notes> decoded = codec::decode<Notes>(row->value, "daemon notes")) read = std::move(*decoded);
  }
  const bool current = read && read->epoch == record.epoch;
  record.notes = current ? *read : Notes{.epoch = record.epoch, .unchecked = record.epoch != 0};
  record.notes.state_epoch = record.checkpoint.epoch;
  if (read && read->state_epoch == record.checkpoint.epoch) {
    record.notes.state_version = read->state_version;
  } else if (record.epoch != 0) {
    record.notes.state_version = 0;
  }
}

Result<std::vector<Bytes>> listable_prefixes(const crypto::Membership& who) {
  if (who.allows(crypto::Permission::admin, {})) return std::vector<Bytes>(1);
  ASPEN_CHECK(who.require_some(crypto::Permission::daemon));
  return who.prefixes(crypto::Permission::daemon);
}

rt::Task<Result<Listing>> list_stored(rt::Cx& cx, module::SystemStore& store, std::vector<Bytes> prefixes,
                                      std::string after) {
  for (const Bytes& prefix : prefixes) {
    ASPEN_CO_TRY(Listing page, co_await list_prefix(cx, store, prefix, after));
    if (!page.empty()) co_return page;
  }
  co_return Listing();
}

// Names contain no NUL, so one daemon's rows are contiguous. Big-endian numbers sort numerically.
Bytes Storage::key(Area area, std::initializer_list<uint64_t> numbers) const {
  Bytes bytes = key(area) + '\0';
  for (const uint64_t number : numbers) {
    for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  }
  return bytes;
}

kv::Compare Storage::owned_by(const std::optional<Owner>& owner) const {
  if (!owner) return kv::key_absent(key(Area::daemon_owner));
  return kv::value_is(key(Area::daemon_owner), codec::encode(*owner));
}

kv::Transaction Storage::replace_record(const Stored& from) const {
  kv::Transaction replace{
      .compares = {owned_by(from.owner), kv::mod_revision_is(key(Area::daemon_record), from.revision)},
      .then = {store_op(kv::Op::Kind::put, key(Area::daemon_record), encode_record(from.record)),
               store_op(kv::Op::Kind::put, notes_key(), codec::encode(from.record.notes))}};
  if (!from.record.progress.empty())
    replace.then.push_back(store_op(kv::Op::Kind::put, progress_key(), from.record.progress));
  return replace;
}

void Storage::put_authorities(kv::Transaction& transaction, const Authorities& authorities) const {
  for (const auto& [pattern, authority] : authorities) {
    transaction.then.push_back(store_op(kv::Op::Kind::put, authority_key(key(Area::daemon_record), pattern),
                                        codec::encode(authority)));
  }
}

rt::Task<Result<Stored>> Storage::read_record(rt::Cx& cx) {
  ASPEN_CO_TRY(
      const kv::RangeReply rows,
      co_await module::read_span(cx, store_, {key(Area::daemon_record), key(Area::daemon_record) + '\1'}));
  if (rows.entries.empty() || rows.entries[0].key != key(Area::daemon_record))
    co_return Stored{.record = {},
                     .stray_notes = !rows.entries.empty() && rows.entries[0].key == notes_key()};
  ASPEN_CO_TRY(Stored stored, stored_from(rows.entries[0].record, name_, rows.revision));
  for (size_t i = 1; i < rows.entries.size(); ++i) attach_row(stored, rows.entries[i]);
  co_return stored;
}

rt::Task<Result<Stored>> Storage::read(rt::Cx& cx) {
  ASPEN_CO_TRY(Stored stored, co_await read_record(cx));
  if (stored.life == 0) co_return stored;
  if (life_ != 0 && stored.life != life_ && !ASPEN_MUTANT("daemon-handle-hits-successor"))
    co_return std::unexpected(made_again(label(name_)));
  ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {key(Area::daemon_owner)}));
  if (got.record) ASPEN_CO_CHECK(add_owner(stored, *got.record, name_));
  co_return stored;
}

rt::Task<Result<Stored>> Storage::find(rt::Cx& cx) {
  ASPEN_CO_TRY(Stored stored, co_await read(cx));
  if (stored.exists()) co_return stored;
  co_return fail(Code::NOT_FOUND, "{} does not exist; check the name or spawn it", label(name_));
}

rt::Task<Result<std::vector<Batch>>> Storage::read_log(rt::Cx& cx, uint64_t first, uint64_t revision) {
  kv::RangeRequest range{key(Area::daemon_input, {first}), prefix_end(key(Area::daemon_input, {})),
                         lab_limit<uint32_t>("daemon-log-page", kPageRows, 8)};
  range.revision = revision;
  std::vector<Batch> batches;
  Bytes encoded;
  while (batches.empty() && range.start < range.end) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await next_page(cx, store_, range));
    std::vector<uint64_t> with_headers;
    for (const kv::KeyRecord& chunk : page.entries) {
      encoded += chunk.record.value;
      if (chunk.key.back() == kMoreChunks && encoded.size() <= limits::kTransactionBytesMax) continue;
      ASPEN_CO_TRY(batches.emplace_back(), decode_row<Batch>(std::exchange(encoded, {}), name_));
      if (chunk.key.back() == kLastChunkWithHeaders) with_headers.push_back(batches.back().first);
    }
    // At the page's revision, because the owner may have truncated the log since.
    const uint64_t as_of = revision != 0 ? revision : page.revision;
    if (with_headers.empty()) continue;
    const Result<> attached = co_await read_headers(cx, batches, std::move(with_headers), as_of);
    if (attached) break;
    if (attached.error().code != Code::COMPACTED || revision != 0 ||
        ASPEN_MUTANT("daemon-log-meets-compaction"))
      co_return std::unexpected(attached.error());
    batches.clear();
    encoded.clear();
    range.start = key(Area::daemon_input, {first});
  }
  co_return batches;
}

rt::Task<Result<Reads>> Storage::reads_of_restart(rt::Cx& cx, const Record& record) {
  const Notes& notes = record.notes;
  if (notes.accepted) co_return Reads();
  Reads reads{snapshot_version(record)};
  if (notes.paused || record.epoch == 0) co_return reads;
  const Bytes next = key(Area::daemon_input, {record.checkpoint.position + 1});
  kv::RangeRequest range{.start = next, .end = prefix_end(next), .limit = 1, .keys_only = true};
  ASPEN_CO_TRY(const kv::RangeReply page, co_await next_page(cx, store_, range));
  if (!page.entries.empty()) reads.events = notes.version;
  co_return reads;
}

rt::Task<Result<Progress>> Storage::read_progress(rt::Cx& cx) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {progress_key()}));
  co_return got.record ? decode_row<Progress>(got.record->value, name_).value_or(Progress()) : Progress();
}

rt::Task<Result<std::optional<StoredOutbox>>> Storage::find_outbox(rt::Cx& cx, const Record& record) {
  if (!has_ended(record) || record.policy.is_job()) co_return std::nullopt;
  ASPEN_CO_TRY(const Progress progress, co_await read_progress(cx));
  co_return progress.outbox&& progress.outbox->exits == record.exit.count ? progress.outbox : std::nullopt;
}

rt::Task<Result<bool>> Storage::is_pinned(rt::Cx& cx, NodeId host) {
  ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {pin_key()}));
  co_return got.record.has_value() && got.record->value == codec::encode(Pin{host});
}

rt::Task<Result<>> Storage::pin(rt::Cx& cx, NodeId host) {
  kv::Transaction put{.compares = {kv::key_present(key(Area::daemon_owner))},
                      .then = {store_op(kv::Op::Kind::put, pin_key(), codec::encode(Pin{host}))}};
  return commit(cx, std::move(put), GivesUp::without_space);
}

rt::Task<Result<std::vector<Outcomes>>> Storage::read_outcomes(rt::Cx& cx, uint64_t position) {
  kv::RangeRequest range{outcomes_key(position), outcomes_key(UINT64_MAX), kPageRows};
  ASPEN_CO_TRY(const kv::RangeReply page, co_await next_page(cx, store_, range));
  std::vector<Outcomes> rows;
  for (const kv::KeyRecord& row : page.entries) {
    ASPEN_CO_TRY(Outcomes read, decode_row<Outcomes>(row.record.value, name_));
    if (row.key != outcomes_key(read.first + read.outcomes.size() - 1))
      co_return fail(Code::CORRUPT, "the outcomes of {} are damaged at event {}", label(name_), read.first);
    rows.push_back(std::move(read));
  }
  co_return rows;
}

rt::Task<Result<std::unique_ptr<module::SystemWatch>>> Storage::watch_log(rt::Cx& cx,
                                                                          uint64_t first_revision) {
  const Bytes prefix = key(Area::daemon_input, {});
  return store_.watch(cx, prefix, prefix_end(prefix), first_revision);
}

rt::Task<Result<std::optional<Batch>>> Storage::appended(rt::Cx& cx, const kv::ChangeSet& changes) {
  Bytes encoded;
  bool has_headers = false;
  for (const kv::Event& event : changes.events) {
    if (!event.record) continue;
    encoded += event.record->value;
    has_headers = event.key.back() == kLastChunkWithHeaders;
  }
  if (encoded.empty()) co_return std::nullopt;
  std::vector<Batch> batches;
  ASPEN_CO_TRY(batches.emplace_back(), decode_row<Batch>(encoded, name_));
  if (has_headers)
    ASPEN_CO_CHECK(co_await read_headers(cx, batches, std::vector(1, batches[0].first), changes.revision));
  co_return std::move(batches[0]);
}

// Reads the history only if the checkpoint has been replaced.
rt::Task<Result<Bytes>> Storage::read_chunks(rt::Cx& cx, CheckpointId id, uint64_t revision,
                                             uint64_t offset) {
  const uint64_t skip = offset % kStateChunkBytes;
  const auto chunk_key = [&](uint64_t at) { return key(Area::daemon_checkpoint, {id.epoch, id.number, at}); };
  for (const uint64_t as_of : {uint64_t{0}, revision}) {
    kv::RangeRequest range{.start = chunk_key(offset - skip),
                           .end = chunk_key(id.bytes),
                           .limit = kChunksPerRequest,
                           .revision = as_of};
    ASPEN_CO_TRY(const kv::RangeReply page, co_await next_page(cx, store_, range));
    Bytes part;
    for (const auto& [found, chunk] : page.entries) {
      if (found != chunk_key(offset - skip + part.size()) || chunk.create_revision > revision) break;
      part += chunk.value;
    }
    if (part.size() > skip) co_return std::move(part.erase(0, skip));
  }
  co_return fail(Code::CORRUPT, "the checkpoint of {} is incomplete at byte {}", label(name_), offset);
}

rt::Task<Result<Bytes>> Storage::read_state(rt::Cx& cx, CheckpointId id, uint64_t revision, uint64_t offset) {
  if (offset >= id.state_bytes) co_return Bytes();
  ASPEN_CO_TRY(Bytes part, co_await read_chunks(cx, id, revision, offset));
  part.resize(std::min<uint64_t>(part.size(), id.state_bytes - offset));
  co_return part;
}

rt::Task<Result<Checkpoint>> Storage::read_checkpoint(rt::Cx& cx, CheckpointId id, uint64_t revision) {
  Bytes encoded;
  while (id.state_bytes + encoded.size() < id.bytes) {
    ASPEN_CO_TRY(const Bytes part, co_await read_chunks(cx, id, revision, id.state_bytes + encoded.size()));
    encoded += part;
  }
  ASPEN_CO_TRY(Checkpoint checkpoint, decode_row<Checkpoint>(encoded, name_));
  kv::RangeRequest range{.start = key(Area::daemon_checkpoint, {id.epoch, id.number, kOutlivedOffset}),
                         .end = key(Area::daemon_checkpoint, {id.epoch, id.number + 1}),
                         .revision = revision};
  while (checkpoint.horizon != 0 && range.start < range.end) {
    const Result<kv::RangeReply> page = co_await next_page(cx, store_, range);
    if (!page && page.error().code == Code::COMPACTED) {
      ASPEN_CO_TRY(const Stored now, co_await read_record(cx));
      const CheckpointId& current = now.record.checkpoint;
      range.revision = now.read_revision;
      if (now.exists() && now.life <= revision && current.epoch == id.epoch && current.number == id.number)
        continue;
    }
    if (!page) co_return std::unexpected(page.error());
    for (const kv::KeyRecord& row : page->entries) {
      ASPEN_CO_TRY(const Checkpoint part, decode_row<Checkpoint>(row.record.value, name_));
      std::ranges::copy(part.senders, std::back_inserter(checkpoint.outlived));
    }
  }
  co_return checkpoint;
}

rt::Task<Result<>> Storage::write_outlived(rt::Cx& cx, Owner owner, CheckpointId id,
                                           const std::vector<Mark>& marks) {
  uint64_t offset = kOutlivedOffset;
  for (size_t next = 0; next < marks.size(); offset += kStateChunkBytes) {
    Checkpoint part;
    while (next < marks.size() && part.senders.size() < kMarksPerChunk) part.senders.push_back(marks[next++]);
    ASPEN_CO_CHECK(co_await write_chunk(cx, owner, id, offset, codec::encode(part)));
  }
  co_return Result<>();
}

rt::Task<Result<kv::WriteReply>> Storage::resolve(rt::Cx& cx, kv::Transaction transaction, GivesUp gives_up) {
  bool in_doubt = false;
  for (rt::Backoff backoff = kRetries;;) {
    auto reply = co_await store_.write(cx, transaction);
    if (reply && ASPEN_BUGGIFY("daemon-write-outcome-lost")) reply = co_await store_.write(cx, transaction);
    if (reply || cx.cancelled()) co_return reply;
    const bool at_quota = reply.error().code == Code::QUOTA_EXCEEDED;
    if (!at_quota && !reply.error().retryable() && reply.error().applied == Applied::NO) co_return reply;
    in_doubt |= reply.error().applied != Applied::NO;
    if (at_quota || module::is_disk_full(reply.error())) {
      const bool prompt = gives_up >= (at_quota ? GivesUp::at_quota : GivesUp::without_space);
      if ((prompt || cx.deadline() != kNever) && !in_doubt) co_return reply;
      if (on_disk_full) on_disk_full(reply.error());
    }
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
}

rt::Task<Result<>> Storage::commit(rt::Cx& cx, kv::Transaction transaction, GivesUp gives_up) {
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await resolve(cx, std::move(transaction), gives_up));
  co_return reply.succeeded ? Result<>() : fenced_error();
}

rt::Task<Result<uint64_t>> Storage::acquire(rt::Cx& cx, Stored from, Owner owner, kv::LeaseId lease,
                                            bool spawns, std::optional<uint64_t> restore) {
  kv::Transaction take = replace_record(from);
  if (restore) take.compares.push_back(kv::mod_revision_is(module::restore_key(), *restore));
  take.then.push_back(store_op(kv::Op::Kind::put, key(Area::daemon_owner), codec::encode(owner), lease));
  if (spawns) put_authorities(take, from.authorities);
  auto reply = co_await resolve(cx, std::move(take), spawns ? GivesUp::without_space : GivesUp::never);
  if (!reply && reply.error().code == Code::NOT_FOUND) co_return fail(kFenced, "the host's lease expired");
  ASPEN_CO_CHECK(reply);
  uint64_t revision = reply->revision;
  if (!reply->succeeded) {
    // The compare also fails when an earlier transmission succeeded.
    const std::optional<kv::KeyRecord>& current = reply->current;
    if (!current || current->record.value != codec::encode(owner)) co_return fenced_error();
    revision = current->record.mod_revision;
  }
  co_return from.life != 0 ? from.life : revision;
}

rt::Task<Result<>> Storage::release(rt::Cx& cx, Stored from) {
  from.record.migration = 0;
  kv::Transaction transaction = replace_record(from);
  if (from.record.phase == Phase::stopping) transaction.then.pop_back();  // its notes no longer matter
  transaction.then.push_back(store_op(kv::Op::Kind::erase, key(Area::daemon_owner)));
  return commit(cx, std::move(transaction));
}

rt::Task<Result<>> Storage::update(rt::Cx& cx, Owner owner, std::function<void(Record&)> change,
                                   Authorities added) {
  for (std::optional<Bytes> written;;) {
    ASPEN_CO_TRY(Stored stored, co_await read_record(cx));
    if (written == encode_rows(stored.record)) co_return Result<>();
    change(stored.record);
    stored.owner = owner;
    written = encode_rows(stored.record);
    kv::Transaction replace = replace_record(stored);
    put_authorities(replace, added);
    ASPEN_CO_TRY(
        const kv::WriteReply reply,
        co_await resolve(cx, std::move(replace), added.empty() ? GivesUp::never : GivesUp::at_quota));
    if (reply.succeeded) co_return Result<>();
    if (reply.failed_compare == 0) co_return fenced_error();
  }
}

rt::Task<Result<>> Storage::append(rt::Cx& cx, Owner owner, const Batch& batch, const Outcomes& outcomes) {
  kv::Transaction transaction;
  if (!ASPEN_MUTANT("daemon-appends-unfenced")) transaction.compares = {owned_by(owner)};
  if (!batch.inputs.empty()) put_batch(transaction, batch);
  for (const Input& input : batch.inputs) {
    if (input.retries != 0) transaction.then.push_back(erase_quarantined(input.retries));
  }
  if (!outcomes.outcomes.empty()) {
    const uint64_t last = outcomes.first + outcomes.outcomes.size() - 1;
    transaction.then.push_back(store_op(kv::Op::Kind::put, outcomes_key(last), codec::encode(outcomes)));
  }
  return commit(cx, std::move(transaction), GivesUp::at_quota);
}

// A batch can exceed the store's value limit, so it is several rows of one transaction.
void Storage::put_batch(kv::Transaction& transaction, const Batch& batch) const {
  const Bytes encoded = codec::encode(batch);
  char last_flag = kLastChunk;
  if (const BatchHeaders headers = headers_of(batch); !headers.inputs.empty()) {
    transaction.then.push_back(store_op(kv::Op::Kind::put, headers_key(batch.first), codec::encode(headers)));
    last_flag = kLastChunkWithHeaders;
  }
  for (size_t at = 0; at < encoded.size(); at += kChunkBytes) {
    const char flag = at + kChunkBytes < encoded.size() ? kMoreChunks : last_flag;
    transaction.then.push_back(store_op(kv::Op::Kind::put, key(Area::daemon_input, {batch.first, at}) + flag,
                                        encoded.substr(at, kChunkBytes)));
  }
}

rt::Task<Result<>> Storage::write_chunk(rt::Cx& cx, Owner owner, CheckpointId id, uint64_t offset,
                                        Bytes chunk) {
  ASPEN_TEST_ASSERT(offset % kStateChunkBytes == 0 && chunk.size() <= kStateChunkBytes);
  kv::Transaction transaction{.compares = {owned_by(owner)}};
  transaction.then.push_back(store_op(
      kv::Op::Kind::put, key(Area::daemon_checkpoint, {id.epoch, id.number, offset}), std::move(chunk)));
  return commit(cx, std::move(transaction), GivesUp::at_quota);
}

// Page by page, because a transaction may delete only so many keys and bytes.
rt::Task<Result<>> Storage::erase_range(rt::Cx& cx, kv::Compare condition, Bytes start, Bytes end) {
  const uint32_t limit = start.starts_with(key(Area::daemon_checkpoint)) ? kChunksPerRequest : 8 * kPageRows;
  kv::RangeRequest range{.start = std::move(start), .end = std::move(end), .limit = limit, .keys_only = true};
  for (;;) {
    ASPEN_CO_TRY(const kv::RangeReply page, co_await next_page(cx, store_, range));
    if (page.entries.empty()) co_return Result<>();
    kv::Transaction transaction{.compares = {condition}, .then = {store_op(kv::Op::Kind::erase_range, {})}};
    transaction.then[0].range = {page.entries.front().key, page.entries.back().key + '\0'};
    const Result<> erased = co_await commit(cx, std::move(transaction));
    if (erased) continue;
    if (erased.error().code != Code::LIMIT_EXCEEDED || page.entries.size() == 1) co_return erased;
    range.start = page.entries.front().key;
    range.limit = static_cast<uint32_t>(page.entries.size() / 2);
  }
}

rt::Task<Result<>> Storage::erase_log(rt::Cx& cx, Owner owner, uint64_t first) {
  return erase_range(cx, owned_by(owner), key(Area::daemon_input, {first}),
                     prefix_end(key(Area::daemon_input, {})));
}

rt::Task<Result<>> Storage::truncate(rt::Cx& cx, Owner owner, CheckpointId current, uint64_t last_number) {
  const kv::Compare owned = owned_by(owner);
  const Bytes kept = key(Area::daemon_checkpoint, {current.epoch, current.number});
  ASPEN_CO_CHECK(co_await erase_range(cx, owned, key(Area::daemon_checkpoint, {}), kept));
  ASPEN_CO_CHECK(co_await erase_range(cx, owned, prefix_end(kept),
                                      key(Area::daemon_checkpoint, {owner.epoch, last_number + 1})));
  ASPEN_CO_CHECK(co_await erase_range(cx, owned, outcomes_key(0), outcomes_key(current.position + 1)));
  ASPEN_CO_CHECK(co_await erase_range(cx, owned, key(Area::daemon_input, {}),
                                      key(Area::daemon_input, {current.position + 1})));
  // Last, so that no batch is ever without its headers.
  co_return co_await erase_range(cx, owned, headers_key(0), headers_key(current.position + 1));
}

rt::Task<Result<>> Storage::erase(rt::Cx& cx, uint64_t record_revision) {
  const kv::Compare stopping = kv::mod_revision_is(key(Area::daemon_record), record_revision);
  ASPEN_CO_TRY(const kv::GetReply uploader, co_await store_.get(cx, {key(Area::daemon_owner)}));
  if (uploader.record) co_return fenced_error();
  for (const Area area : {Area::daemon_input, Area::daemon_checkpoint, Area::daemon_quarantine}) {
    ASPEN_CO_CHECK(co_await erase_range(cx, stopping, key(area, {}), prefix_end(key(area, {}))));
  }
  kv::Transaction last{.compares = {stopping},
                       .then = {store_op(kv::Op::Kind::erase, key(Area::daemon_record)),
                                store_op(kv::Op::Kind::erase, notes_key())}};
  co_return co_await commit(cx, std::move(last));
}

}  // namespace aspen::daemon
