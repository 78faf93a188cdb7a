#include "core/kv/layout.h"

#include "core/kv/index_limits.h"
#include "core/kv/limits.h"

namespace aspen::kv::layout {
namespace {

constexpr size_t kSessionBytes = 8;
constexpr size_t kNumberBytes = 8;
constexpr BytesView kKeyEnd("\0\1", 2);
constexpr size_t kMetaBytesMax = 64u << 10;  // a configuration of limits::kMembersMax members fits
constexpr size_t kReplyBytesMax = limits::kTransactionReplyBytesMax + (64u << 10);
static_assert(limits::kSessionResultsMax < 1u << (8 * kSlotBytes));  // at most one more row than replies

void append_big_endian(Bytes& out, uint64_t value, size_t size) {
  for (size_t i = size; i > 0; --i) out.push_back(static_cast<char>(value >> (8 * (i - 1))));
}

uint64_t read_big_endian(BytesView bytes) {
  uint64_t value = 0;
  for (char byte : bytes) value = value << 8 | static_cast<uint8_t>(byte);
  return value;
}

Bytes row_prefix(Generation generation, RowKind kind, size_t reserve) {
  Bytes key;
  key.reserve(kGenerationBytes + 1 + reserve);
  append_big_endian(key, generation.number, kGenerationBytes);
  key.push_back(static_cast<char>(encoded_kind(kind, generation.keyspace)));
  return key;
}

// The key, its end, a revision.
bool parse_history_name(BytesView rest, RowName& name) {
  size_t at = 0;
  for (; at + 1 < rest.size() && rest.substr(at, kKeyEnd.size()) != kKeyEnd; ++at) {
    name.key.push_back(rest[at]);
    if (rest[at] == '\0' && rest[++at] != '\xff') return false;
  }
  if (rest.size() != at + kKeyEnd.size() + kNumberBytes || name.key.size() > limits::kKeyBytesMax)
    return false;
  name.number = read_big_endian(rest.substr(at + kKeyEnd.size()));
  return !name.key.empty();
}

Result<> finish_row(wire::Reader& reader, const char* what) {
  if (auto finished = reader.finish(what); !finished)
    return fail(Code::CORRUPT, "stored {}", finished.error().message);
  return {};
}

Result<RecordHead> read_record_head(wire::Reader& reader) {
  const RecordHead head{reader.u64(), reader.u64(), reader.u64(), reader.u64(),
                        reader.u64_max(limits::kValueBytesMax, "value")};
  if (!reader.ok()) return fail(Code::CORRUPT, "stored record without a valid beginning");
  return head;
}

}  // namespace

void encode_owner(wire::Writer& writer, const NodeId& owner) {
  if (owner != NodeId()) writer.fixed(owner.view());
}

void encode_share(wire::Writer& writer, Share share, const std::vector<Bytes>& prefixes) {
  if (share == kMembersShare) return;
  writer.u64(share);
  if (!prefixes.empty()) writer.u64(prefixes.size());
  for (const Bytes& prefix : prefixes) writer.bytes(prefix);
}

Share decode_share(wire::Reader& reader) {
  if (reader.at_end()) return kMembersShare;
  const Share share = reader.u64();
  if (share == kMembersShare) reader.refuse("a share of 0");
  return share;
}

std::vector<Bytes> decode_prefixes(wire::Reader& reader) {
  constexpr size_t kPrefixesMax = 32;  // as many as a ticket can list
  if (reader.at_end()) return {};
  std::vector<Bytes> prefixes(reader.count(kPrefixesMax, "prefixes of a lease"));
  if (prefixes.empty()) reader.refuse("an empty list of prefixes");
  for (Bytes& prefix : prefixes)
    prefix = reader.bytes(limits::kGrantScopeBytesMax + kStepLeaseMark.size(), "prefix of a lease");
  return prefixes;
}

NodeId decode_owner(wire::Reader& reader) {
  NodeId owner;
  if (reader.at_end()) return owner;
  if (BytesView bytes = reader.fixed(NodeId::kSize); bytes.size() == NodeId::kSize) {
    owner = *NodeId::from_bytes(bytes);
    if (owner == NodeId()) reader.refuse("an owner of zeros");
  }
  return owner;
}

BytesView head_key() {
  return BytesView("\0", 1);
}

Bytes generation_prefix(uint32_t generation) {
  Bytes key;
  append_big_endian(key, generation, kGenerationBytes);
  return key;
}

Bytes progress_key(uint32_t generation) {
  return row_prefix(generation, RowKind::progress, 0);
}

Bytes record_key(Generation generation, BytesView key) {
  return row_prefix(generation, RowKind::record, key.size()).append(key);
}

Bytes records_prefix(Generation generation) {
  return row_prefix(generation, RowKind::record, 0);
}

Bytes session_key(uint32_t generation, SessionId session, uint16_t slot) {
  Bytes key = row_prefix(generation, RowKind::session, kSessionBytes + kSlotBytes);
  append_big_endian(key, session, kSessionBytes);
  append_big_endian(key, slot, kSlotBytes);
  return key;
}

Bytes sessions_prefix(uint32_t generation) {
  return row_prefix(generation, RowKind::session, 0);
}

Bytes rows_prefix(Generation generation, RowKind kind) {
  return row_prefix(generation, kind, 0);
}

Bytes history_bound(Generation generation, BytesView key) {
  Bytes row = row_prefix(generation, RowKind::history, key.size() + kKeyEnd.size() + kNumberBytes);
  for (char byte : key) {
    row.push_back(byte);
    if (byte == '\0') row.push_back('\xff');
  }
  return row;
}

Bytes history_key(Generation generation, BytesView key, uint64_t mod_revision) {
  Bytes row = history_bound(generation, key).append(kKeyEnd);
  append_big_endian(row, mod_revision, kNumberBytes);
  return row;
}

Bytes changes_key(Generation generation, uint64_t revision) {
  Bytes row = row_prefix(generation, RowKind::changes, kNumberBytes);
  append_big_endian(row, revision, kNumberBytes);
  return row;
}

Bytes lease_key(Generation generation, LeaseId lease) {
  Bytes row = row_prefix(generation, RowKind::lease, kNumberBytes);
  append_big_endian(row, lease, kNumberBytes);
  return row;
}

Bytes put_lease_key(Generation generation, LeaseId lease) {
  Bytes row = row_prefix(generation, RowKind::put_lease, kNumberBytes);
  append_big_endian(row, lease, kNumberBytes);
  return row;
}

Bytes lease_end_key(Generation generation, const LeaseEnd& end) {
  Bytes row = row_prefix(generation, RowKind::lease_end, 2 * kNumberBytes);
  append_big_endian(row, static_cast<uint64_t>(end.ends), kNumberBytes);
  append_big_endian(row, end.id, kNumberBytes);
  return row;
}

Bytes attachment_key(Generation generation, LeaseId lease, BytesView key) {
  Bytes row = row_prefix(generation, RowKind::attachment, kNumberBytes + key.size());
  append_big_endian(row, lease, kNumberBytes);
  return row.append(key);
}

Bytes quota_key(uint32_t generation, BytesView prefix) {
  return row_prefix(generation, RowKind::quota, prefix.size()).append(prefix);
}

Bytes index_key(Generation generation, uint64_t index) {
  Bytes row = row_prefix(generation, RowKind::index, kNumberBytes);
  append_big_endian(row, index, kNumberBytes);
  return row;
}

Bytes index_entry_key(Generation generation, uint64_t index, BytesView entry) {
  Bytes row = row_prefix(generation, RowKind::index_entry, kNumberBytes + entry.size());
  append_big_endian(row, index, kNumberBytes);
  return row.append(entry);
}

Result<RowName> parse_row_name(BytesView key) {
  if (key.empty()) return fail(Code::CORRUPT, "stored row without a kind");
  RowName name;
  name.kind = static_cast<RowKind>(key[0]);
  for (RowKind kind : {RowKind::record, RowKind::history, RowKind::changes, RowKind::lease,
                       RowKind::attachment, RowKind::lease_time}) {
    if (static_cast<uint8_t>(key[0]) != encoded_kind(kind, Keyspace::system)) continue;
    name.kind = kind;
    name.keyspace = Keyspace::system;
  }
  BytesView rest = key.substr(1);
  switch (name.kind) {
    case RowKind::progress:
    case RowKind::lease_time:
      if (rest.empty()) return name;
      break;
    case RowKind::record:
      name.record = rest;
      if (!rest.empty() && rest.size() <= limits::kKeyBytesMax) return name;
      break;
    case RowKind::session:
      if (rest.size() != kSessionBytes + kSlotBytes) break;
      name.session = read_big_endian(rest.substr(0, kSessionBytes));
      name.slot = static_cast<uint16_t>(read_big_endian(rest.substr(kSessionBytes)));
      return name;
    case RowKind::history:
      if (parse_history_name(rest, name)) return name;
      break;
    case RowKind::lease_end:
      if (rest.size() != 2 * kNumberBytes) break;
      name.ends = static_cast<DurationNs>(read_big_endian(rest.substr(0, kNumberBytes)));
      name.number = read_big_endian(rest.substr(kNumberBytes));
      if (name.ends >= 0 && name.ends <= kLeaseTimeMax) return name;
      break;
    case RowKind::changes:
    case RowKind::lease:
    case RowKind::put_lease:
    case RowKind::index:
      if (rest.size() != kNumberBytes) break;
      name.number = read_big_endian(rest);
      return name;
    case RowKind::attachment:
      if (rest.size() <= kNumberBytes || rest.size() > kNumberBytes + limits::kKeyBytesMax) break;
      name.number = read_big_endian(rest.substr(0, kNumberBytes));
      name.key = rest.substr(kNumberBytes);
      return name;
    case RowKind::quota:
      name.key = rest;
      if (rest.size() <= limits::kKeyBytesMax) return name;
      break;
    case RowKind::index_entry:
      if (rest.size() <= kNumberBytes || rest.size() > kNumberBytes + limits::kIndexEntryBytesMax) break;
      name.number = read_big_endian(rest.substr(0, kNumberBytes));
      name.key = rest.substr(kNumberBytes);
      return name;
  }
  return fail(Code::CORRUPT, "stored row of kind {} with a key of {} bytes", static_cast<uint8_t>(key[0]),
              rest.size());
}

Bytes encode(const Head& head) {
  wire::Writer writer;
  writer.u64(kFormatVersion);
  writer.u64(head.generation);
  writer.boolean(head.restored.has_value());
  if (head.restored) writer.bytes(raft::encode(*head.restored));
  return writer.take();
}

Bytes encode(const Progress& progress) {
  wire::Writer writer;
  writer.u64(progress.applied);
  writer.i64(progress.time);
  writer.u64(progress.compacted);
  if (progress.cluster_version != kClusterVersionFirst) writer.u64(progress.cluster_version);
  return writer.take();
}

Bytes encode(const SessionRow& session) {
  wire::Writer writer;
  writer.u64(session.counter);
  writer.i64(session.last_used);
  writer.u64(session.acknowledged_below);
  writer.u64(session.replies.size());
  for (const SessionRow::Reply& reply : session.replies) {
    writer.u64(reply.sequence);
    writer.bytes(reply.reply);
  }
  encode_owner(writer, session.owner);
  encode_share(writer, session.share);
  return writer.take();
}

store::RowPtr record_row(BytesView row_key, const RecordView& record) {
  wire::Writer head;
  encode_head(head, record);
  return store::Row::make(row_key, head.view(), record.value);
}

store::RowPtr history_row(BytesView row_key, uint64_t until, BytesView record) {
  wire::Writer head;
  head.u64(until);
  return store::Row::make(row_key, head.view(), record);
}

Bytes encode(const ChangeRow& changes) {
  wire::Writer writer;
  writer.u64(changes.items.size());
  for (const ChangeRow::Item& item : changes.items) {
    writer.u8(static_cast<uint8_t>(item.kind));
    writer.bytes(item.key);
    writer.u64(item.previous);
  }
  return writer.take();
}

Bytes encode(const LeaseRow& lease) {
  wire::Writer writer;
  if (lease.own_key) writer.bytes(*lease.own_key);
  if (lease.for_put || lease.ends != 0) {
    writer.i64(0);
    writer.boolean(lease.for_put);
    writer.u64(static_cast<uint64_t>(lease.ends));
  }
  writer.i64(lease.ttl);
  writer.i64(lease.granted);
  writer.u64(lease.keys);
  writer.u64(lease.key_bytes);
  writer.bytes(lease.prefix);
  if (lease.value_bytes != 0 || lease.share != kMembersShare) writer.u64(lease.value_bytes);
  encode_share(writer, lease.share, lease.prefixes);
  return writer.take();
}

void encode_other_use(wire::Writer& writer, const OtherUse& use) {
  writer.u64(use.kinds.size());
  for (const Use& kind : use.kinds) {
    writer.u64(kind.bytes);
    writer.u64(kind.objects);
  }
  writer.bytes(use.cursor);
  writer.u64(use.at_start);
}

OtherUse decode_other_use(wire::Reader& reader) {
  OtherUse use;
  if (reader.u64() != use.kinds.size()) reader.refuse("another number of kinds of data");
  for (Use& kind : use.kinds) kind = {reader.u64(), reader.u64()};
  use.cursor = reader.bytes(limits::kKeyBytesMax, "cursor");
  use.at_start = reader.u64();
  return use;
}

Bytes encode(const QuotaRow& quota) {
  wire::Writer writer;
  for (uint64_t number : {quota.bytes_max, quota.keys_max, quota.bytes, quota.keys}) writer.u64(number);
  if (!quota.cursor.empty() || quota.other) writer.bytes(quota.cursor);
  if (quota.other) encode_other_use(writer, *quota.other);
  return writer.take();
}

Bytes encode(const IndexRow& index) {
  wire::Writer writer;
  writer.bytes(index.name);
  writer.bytes(index.prefix);
  writer.bytes(index.extractor);
  writer.u8(index.state);
  writer.bytes(index.cursor);
  writer.u64(index.records);
  if (index.cut_from != Bytes()) writer.bytes(index.cut_from.value_or(Bytes()));  // empty: nothing is cut
  return writer.take();
}

Result<Head> decode_head(BytesView bytes) {
  wire::Reader reader(bytes);
  Head head;
  head.version = reader.u64();
  if (reader.ok() && (head.version < kFormatVersionMin || head.version > kFormatVersion)) {
    return fail(Code::UNSUPPORTED, "the key-value state has format version {}; this build reads {} to {}",
                head.version, kFormatVersionMin, kFormatVersion);
  }
  head.generation = static_cast<uint32_t>(reader.u64_max(UINT32_MAX - 1, "generation"));
  if (reader.ok() && head.generation == 0) reader.refuse("generation is 0");
  if (reader.boolean()) {
    auto meta = raft::decode_snapshot_meta(reader.bytes(kMetaBytesMax, "snapshot meta"));
    if (meta) {
      head.restored = *std::move(meta);
    } else if (reader.ok()) {
      reader.refuse(meta.error().message);
    }
  }
  ASPEN_CHECK(finish_row(reader, "head"));
  return head;
}

Result<Progress> decode_progress(BytesView bytes) {
  wire::Reader reader(bytes);
  Progress progress;
  progress.applied = reader.u64();
  progress.time = reader.i64();
  progress.compacted = reader.u64();
  if (!reader.at_end()) {
    progress.cluster_version = static_cast<uint32_t>(reader.u64_max(UINT32_MAX, "cluster version"));
    if (progress.cluster_version <= kClusterVersionFirst) reader.refuse("a cluster version below 2");
  }
  ASPEN_CHECK(finish_row(reader, "progress"));
  if (progress.cluster_version > kClusterVersionMax) {
    return fail(Code::UNSUPPORTED,
                "the state has cluster version {}; this build supports up to {}: use a newer release",
                progress.cluster_version, kClusterVersionMax);
  }
  return progress;
}

Result<SessionRow> decode_session(BytesView bytes) {
  wire::Reader reader(bytes);
  SessionRow session;
  session.counter = reader.u64();
  session.last_used = reader.i64();
  session.acknowledged_below = reader.u64();
  size_t replies = reader.count(limits::kSessionResultsMax, "replies");
  session.replies.reserve(replies);
  for (size_t i = 0; i < replies && reader.ok(); ++i) {
    uint64_t sequence = reader.u64();
    if (i > 0 && sequence <= session.replies.back().sequence) reader.refuse("replies out of order");
    session.replies.push_back({sequence, reader.bytes(kReplyBytesMax, "reply")});
  }
  session.owner = decode_owner(reader);
  session.share = decode_share(reader);
  ASPEN_CHECK(finish_row(reader, "session"));
  return session;
}

Result<HistoryRow> decode_history(BytesView bytes) {
  wire::Reader reader(bytes);
  HistoryRow row;
  row.until = reader.u64();
  row.record = decode_record_view(reader);
  ASPEN_CHECK(finish_row(reader, "history"));
  return row;
}

Result<ChangeRow> decode_changes(BytesView bytes) {
  wire::Reader reader(bytes);
  ChangeRow row;
  size_t count = reader.count(limits::kRevisionKeysMax, "changes");
  if (reader.ok() && count == 0) reader.refuse("no changes");
  row.items.reserve(count);
  for (size_t i = 0; i < count && reader.ok(); ++i) {
    ChangeRow::Item item{};
    uint8_t kind = reader.u8();
    item.kind = static_cast<Event::Kind>(kind);
    if (kind != 1 && kind != 2) reader.refuse(fmt::format("unknown change {}", kind));
    item.key = reader.bytes(limits::kKeyBytesMax, "key");
    item.previous = reader.u64();
    if (i > 0 && item.key <= row.items.back().key) reader.refuse("keys are not in order");
    row.items.push_back(item);
  }
  ASPEN_CHECK(finish_row(reader, "changes"));
  return row;
}

Result<LeaseRow> decode_lease(BytesView bytes, RowKind kind) {
  wire::Reader reader(bytes);
  LeaseRow lease;
  if (kind == RowKind::put_lease) lease.own_key.emplace(reader.bytes(limits::kKeyBytesMax, "key of a lease"));
  lease.ttl = reader.i64();
  if (lease.ttl == 0) {
    lease.for_put = reader.boolean();
    lease.ends = static_cast<DurationNs>(reader.u64_max(kLeaseTimeMax, "end of a lease"));
    lease.ttl = reader.i64();
    if (!lease.for_put && lease.ends == 0)
      reader.refuse("a lease in the second form that needs only the first");
  }
  lease.granted = reader.i64();
  lease.keys = reader.u64_max(limits::kLeaseKeysMax, "keys of a lease");
  lease.key_bytes = reader.u64_max(limits::kLeaseKeyBytesMax, "bytes of a lease's keys");
  lease.prefix = reader.bytes(limits::kKeyBytesMax, "prefix of a lease");
  if (!reader.at_end()) {
    lease.value_bytes = reader.u64_max(limits::kLeaseValueBytesMax, "bytes of a lease's values");
    if (lease.value_bytes == 0 && reader.at_end()) reader.refuse("no bytes of a lease's values");
  }
  lease.share = decode_share(reader);
  lease.prefixes = decode_prefixes(reader);
  ASPEN_CHECK(finish_row(reader, "lease"));
  return lease;
}

Result<DurationNs> decode_lease_time(BytesView bytes) {
  wire::Reader reader(bytes);
  const uint64_t time = reader.u64_max(kLeaseTimeMax, "lease time");
  ASPEN_CHECK(finish_row(reader, "lease time"));
  return static_cast<DurationNs>(time);
}

Result<QuotaRow> decode_quota(BytesView bytes) {
  wire::Reader reader(bytes);
  QuotaRow quota;
  for (uint64_t* number : {&quota.bytes_max, &quota.keys_max, &quota.bytes, &quota.keys}) {
    *number = reader.u64();
  }
  if (!reader.at_end()) {
    quota.cursor = reader.bytes(limits::kKeyBytesMax, "cursor");
    if (!reader.at_end()) quota.other = decode_other_use(reader);
    if (quota.cursor.empty() && !quota.other) reader.refuse("an empty cursor");
  }
  ASPEN_CHECK(finish_row(reader, "quota"));
  return quota;
}

Result<IndexRow> decode_index(BytesView bytes) {
  wire::Reader reader(bytes);
  IndexRow index;
  index.name = reader.bytes(limits::kIndexNameBytesMax, "index name");
  index.prefix = reader.bytes(limits::kKeyBytesMax, "index prefix");
  index.extractor = reader.bytes(limits::kExtractorBytesMax, "extractor");
  index.state = reader.u8();
  if (reader.ok() && (index.state < 1 || index.state > 3)) {
    reader.refuse(fmt::format("unknown index state {}", index.state));
  }
  index.cursor = reader.bytes(limits::kKeyBytesMax + 1, "cursor");
  index.records = reader.u64();
  if (!reader.at_end() && index.cut_from.emplace(reader.bytes(limits::kKeyBytesMax, "cut")).empty())
    index.cut_from.reset();
  ASPEN_CHECK(finish_row(reader, "index"));
  return index;
}

Result<RecordHead> decode_record_head(BytesView bytes) {
  wire::Reader reader(bytes);
  return read_record_head(reader);
}

Result<RecordHead> decode_history_head(BytesView bytes) {
  wire::Reader reader(bytes);
  (void)reader.u64();
  return read_record_head(reader);
}

Result<uint64_t> decode_history_end(BytesView bytes) {
  wire::Reader reader(bytes);
  const uint64_t until = reader.u64();
  if (!reader.ok()) return fail(Code::CORRUPT, "stored history without a valid beginning");
  return until;
}

Result<RecordView> decode_record(BytesView bytes) {
  wire::Reader reader(bytes);
  RecordView record = decode_record_view(reader);
  ASPEN_CHECK(finish_row(reader, "record"));
  return record;
}

}  // namespace aspen::kv::layout
