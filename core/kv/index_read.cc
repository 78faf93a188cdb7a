#include "core/kv/index_read.h"

#include <algorithm>
#include <tuple>

#include "core/base/mutant.h"
#include "core/kv/index_limits.h"
#include "core/kv/limits.h"
#include "core/kv/range_limits.h"

namespace aspen::kv {
namespace {

constexpr size_t kScanBoundBytesMax = limits::kIndexEntryBytesMax + 1;

// Of one page. A large record is read once, however many entries it has.
struct EntryReader {
  const store::Reader& rows;
  uint32_t generation;
  bool keys_only;
  size_t read_bytes = 0;
  std::map<Bytes, store::RowPtr> large = {};

  Result<IndexEntry> read(BytesView entry) {
    constexpr size_t kLargeBytes = 1024;
    ASPEN_TRY(IndexEntryView view, parse_index_entry(entry));
    const auto known = large.find(view.key);
    const bool is_new = known == large.end();
    ASPEN_TRY(const store::RowPtr row,
              is_new ? rows.find(layout::record_key(generation, view.key)) : known->second);
    if (!row) return fail(Code::CORRUPT, "an index has an entry of a key that is absent");
    ASPEN_TRY(RecordView record, layout::decode_record(row->value()));
    if (is_new) read_bytes += record.value.size();
    if (is_new && record.value.size() > kLargeBytes) large.emplace(view.key, row);
    if (keys_only) record.value = {};
    return IndexEntry{Bytes(view.value), std::move(view.key), record.copy()};
  }
};

bool has_long_value(BytesView entry) {
  if (entry.size() <= limits::kCutIndexValueBytesMax) return false;
  const Result<IndexEntryView> view = parse_index_entry(entry);
  return view && view->value.size() > limits::kCutIndexValueBytesMax;
}

// By value and key, one way or the other, and none twice.
bool in_order(const std::vector<IndexEntry>& entries) {
  auto place = [](const IndexEntry& entry) { return std::tie(entry.value, entry.key); };
  const bool ascending = entries.size() < 2 || place(entries[0]) < place(entries[1]);
  return std::ranges::adjacent_find(entries, [&](const IndexEntry& a, const IndexEntry& b) {
           return ascending ? place(a) >= place(b) : place(a) <= place(b);
         }) == entries.end();
}

}  // namespace

Result<IndexScanReply> scan_index(const store::Reader& rows, uint32_t generation, const Index& index,
                                  const IndexScanRequest& request, size_t marks_max) {
  const size_t limit = request.limit == 0 ? limits::kRangeEntriesMax
                                          : std::min<size_t>(request.limit, limits::kRangeEntriesMax);
  const Bytes prefix = layout::index_entry_key(generation, index.id, {});
  const Bytes start = prefix + request.start;
  const Bytes end =
      prefix +
      (request.end.empty() || request.end > Extractor::kOmitted ? Bytes(Extractor::kOmitted) : request.end);
  if (start >= end) return IndexScanReply{};
  std::unique_ptr<store::Iterator> it = rows.scan({start, end}, marks_max);
  if (request.reverse) {
    it->seek_for_prev(end);
    if (it->valid() && it->key() >= end) it->prev();
  } else {
    it->seek(start);
  }
  IndexScanReply reply;
  auto go_on_after_last = [&] {
    const IndexEntry& last = reply.entries.back();
    reply.more = true;
    reply.continuation = index_entry(last.value, last.key);
    if (ASPEN_MUTANT("kv-index-scan-skips") && !request.reverse) reply.continuation = last.value + '\xff';
    if (!request.reverse) reply.continuation.push_back('\0');
  };
  EntryReader reader{rows, generation, request.keys_only};
  for (size_t bytes = 0; it->valid() && it->key() >= start && it->key() < end;
       request.reverse ? it->prev() : it->next()) {
    if (request.cut && has_long_value(it->key().substr(prefix.size()))) continue;
    ASPEN_TRY(IndexEntry entry, reader.read(it->key().substr(prefix.size())));
    bytes += entry.value.size() + entry.key.size() + entry.record.value.size();
    const bool full = bytes > limits::kRangeBytesMax || reader.read_bytes > limits::kRangeReadBytesMax;
    const bool too_long = entry.value.size() > limits::kIndexValueBytesMax;
    if (!reply.entries.empty() && (reply.entries.size() == limit || full || too_long)) {
      go_on_after_last();
      return reply;
    }
    if (too_long) {
      return fail(Code::LIMIT_EXCEEDED,
                  "the scan of index \"{}\" has come to key \"{}\", whose indexed value has over {} bytes; "
                  "shorten that value, or index a hash of it",
                  index.name, entry.key, limits::kIndexValueBytesMax);
    }
    reply.entries.push_back(std::move(entry));
  }
  ASPEN_CHECK(it->status());
  const std::optional<Bytes> tired_at = it->stopped_at();
  if (!tired_at || *tired_at < start || *tired_at >= end) return reply;
  if (reply.entries.size() < 2) {
    return IndexScanReply{.more = true, .continuation = request.reverse ? request.end : request.start};
  }
  reply.entries.pop_back();  // behind the one before there is more
  go_on_after_last();
  return reply;
}

Bytes encode(const IndexScanRequest& request) {
  wire::Writer writer;
  writer.bytes(request.index);
  writer.bytes(request.start);
  writer.bytes(request.end);
  writer.u64(request.limit);
  writer.boolean(request.reverse);
  writer.boolean(request.keys_only);
  if (request.cut) writer.boolean(true);
  return writer.take();
}

Result<IndexScanRequest> decode_index_scan_request(BytesView bytes) {
  wire::Reader reader(bytes);
  IndexScanRequest request;
  request.index = reader.bytes(limits::kIndexNameBytesMax, "index name");
  request.start = reader.bytes(kScanBoundBytesMax, "scan start");
  request.end = reader.bytes(kScanBoundBytesMax, "scan end");
  request.limit = static_cast<uint32_t>(reader.u64_max(UINT32_MAX, "scan limit"));
  request.reverse = reader.boolean();
  request.keys_only = reader.boolean();
  request.cut = !reader.at_end() && bytes.ends_with('\1') && reader.boolean();
  ASPEN_CHECK(reader.finish("index scan request"));
  return request;
}

Bytes encode(const IndexScanReply& reply) {
  wire::Writer writer;
  writer.u64(reply.entries.size());
  for (const IndexEntry& entry : reply.entries) {
    writer.bytes(entry.value);
    writer.bytes(entry.key);
    encode(writer, entry.record);
  }
  writer.boolean(reply.more);
  if (reply.more) writer.bytes(reply.continuation);
  writer.u64(reply.revision);
  return writer.take();
}

Result<IndexScanReply> decode_index_scan_reply(BytesView bytes) {
  wire::Reader reader(bytes);
  IndexScanReply reply;
  size_t entries = reader.count(limits::kRangeEntriesMax, "entries");
  reply.entries.reserve(entries);
  for (size_t i = 0; i < entries && reader.ok(); ++i) {
    Bytes value(reader.bytes(limits::kIndexValueBytesMax, "index value"));
    Bytes key(reader.bytes(limits::kKeyBytesMax, "key"));
    reply.entries.push_back({std::move(value), std::move(key), decode_record(reader)});
  }
  if (reader.ok() && !in_order(reply.entries)) reader.refuse("entries are not in order");
  reply.more = reader.boolean();
  if (reply.more) reply.continuation = reader.bytes(kScanBoundBytesMax, "continuation");
  reply.revision = reader.u64();
  ASPEN_CHECK(reader.finish("index scan reply"));
  return reply;
}

Bytes encode(const IndexList& list) {
  wire::Writer writer;
  writer.u64(list.indexes.size());
  for (Index index : list.indexes) {
    index.cut_from = Bytes();  // older clients do not know the field
    writer.u64(index.id);
    writer.bytes(encode(index));
  }
  return writer.take();
}

Result<IndexList> decode_index_list(BytesView bytes) {
  constexpr size_t kRowBytesMax = 16u << 10;
  wire::Reader reader(bytes);
  IndexList list;
  size_t count = reader.count(limits::kIndexesMax, "indexes");
  for (size_t i = 0; i < count && reader.ok(); ++i) {
    Index& index = list.indexes.emplace_back();
    index.id = reader.u64();
    auto row = layout::decode_index(reader.bytes(kRowBytesMax, "index"));
    if (!row) {
      if (reader.ok()) reader.refuse(row.error().message);
      break;
    }
    if (row->cut_from != Bytes()) reader.refuse("bytes after a listed index");
    index = {index.id,
             std::move(row->name),
             std::move(row->prefix),
             std::move(row->extractor),
             static_cast<Index::State>(row->state),
             std::move(row->cursor),
             row->records};
    if (i > 0 && index.id <= list.indexes[i - 1].id) reader.refuse("indexes are not in order");
  }
  ASPEN_CHECK(reader.finish("index list"));
  return list;
}

}  // namespace aspen::kv
