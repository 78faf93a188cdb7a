#include "core/kv/index_omissions.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/index_limits.h"
#include "core/kv/index_numbers.h"
#include "core/kv/range_read.h"

namespace aspen::kv {
namespace {

constexpr size_t kSurveyStepBytes = 1U << 20U;
constexpr size_t kAddedEntryBytesMax = 64U << 20U;

struct OmittedRecords {
  const store::Reader& rows;
  uint32_t generation;
  const Indexes& indexes;
  const Index& index;
  Omissions& known = indexes.omissions(index.id);

  // Both surveys return the key to go on with.
  Result<std::optional<Bytes>> survey_records(const Bytes& from) {
    std::optional<Bytes> next;
    size_t count = 0;
    size_t bytes = 0;
    const auto look = [&](BytesView key, const RecordView& record) -> Result<bool> {
      if (count++ == limits::kRangeRowsMax || bytes >= kSurveyStepBytes) {
        next.emplace(key);
        return false;
      }
      bytes += record.value.size();
      ++known.surveyed;
      if (indexes.stored(index.id, key, record.value).omits) known.keys.emplace(key);
      return true;
    };
    ASPEN_CHECK(
        for_each_record(rows, generation, std::max(from, index.prefix), prefix_end(index.prefix), look));
    return next;
  }

  Result<std::optional<Bytes>> survey_entries(const Bytes& from) {
    const Bytes prefix = layout::index_entry_key(generation, index.id, Extractor::kOmitted);
    const std::unique_ptr<store::Iterator> it = rows.iterate_prefix(prefix);
    it->seek(layout::index_entry_key(generation, index.id, index_entry(Extractor::kOmitted, from)));
    for (; it->valid() && it->key().starts_with(prefix); it->next()) {
      ASPEN_TRY(IndexEntryView entry, parse_index_entry(it->key().substr(layout::kIndexEntryPrefixBytes)));
      if (known.keys.size() > limits::kIndexOmittedMax) return entry.key;
      known.keys.insert(std::move(entry.key));
    }
    ASPEN_CHECK(it->status());
    return std::nullopt;
  }

  // Forgets the records that are no longer omitted. Returns the key at which a limit was reached.
  Result<std::optional<Bytes>> add_entries(const IndexScanRequest& request, Overlay& entries) {
    size_t count = 0;
    size_t bytes = 0;
    size_t added = 0;
    for (auto key = known.keys.begin(); key != known.keys.end();) {
      ASPEN_TRY(const store::RowPtr row, rows.find(layout::record_key(generation, *key)));
      ASPEN_TRY(const RecordView record, row ? layout::decode_record(row->value()) : RecordView());
      if (!row || !indexes.stored(index.id, *key, record.value).omits) {
        key = known.keys.erase(key);
        continue;
      }
      bytes += record.value.size();
      if (++count > limits::kIndexOmittedMax || bytes > limits::kIndexOmittedBytesMax) return *key;
      const Bytes packed_key = index_entry({}, *key);
      for (const Bytes& value : indexes.extractor(index.id).extract(record.value)) {
        const Bytes entry = value + packed_key;
        if (!scan_covers(index, request, entry)) continue;
        added += entry.size();
        if (added > kAddedEntryBytesMax) return *key;
        entries.put(layout::index_entry_key(generation, index.id, entry), {});
      }
      ++key;
    }
    return std::nullopt;
  }
};

std::unexpected<Error> too_many_omitted(const Index& index, const Bytes& key, uint32_t cluster_version) {
  if (index.cut_from && cluster_version >= kClusterVersionWholeIndexes)
    return fail(Code::UNAVAILABLE, "the index \"{}\" is not built yet for its large records", index.name);
  return fail(Code::LIMIT_EXCEEDED,
              R"(index "{}" has too many records that are too large for it, such as "{}"; {})", index.name,
              key,
              index.cut_from ? "finish the upgrade of the cluster" : "split their arrays over several keys");
}

Result<IndexScanReply> scan_whole(const store::Reader& rows, uint32_t generation, const Indexes& indexes,
                                  const Index& index, const IndexScanRequest& request, size_t marks_max,
                                  uint32_t cluster_version) {
  OmittedRecords omitted{rows, generation, indexes, index};
  Omissions& known = omitted.known;
  const auto again = [&] {
    return IndexScanReply{.more = true, .continuation = request.reverse ? request.end : request.start};
  };
  if (known.unknown_from && known.keys.size() <= limits::kIndexOmittedMax) {
    const Bytes from = *known.unknown_from;
    ASPEN_TRY(known.unknown_from,
              index.cut_from ? omitted.survey_records(from) : omitted.survey_entries(from));
    if (known.unknown_from) return again();
  }
  if (known.keys.empty()) return scan_index_by_value(rows, generation, index, request, marks_max);
  Overlay entries(rows);
  ASPEN_TRY(const std::optional<Bytes> beyond, omitted.add_entries(request, entries));
  if (beyond) return too_many_omitted(index, *beyond, cluster_version);
  if (known.unknown_from) return again();
  return scan_index_by_value(entries, generation, index, request, marks_max);
}

// The page may be left empty, with a continuation beyond its start.
void cut_entries(std::vector<IndexEntry>& entries, const Extractor& extractor, bool keys_only) {
  std::map<Bytes, std::vector<Bytes>> values;  // by key
  std::erase_if(entries, [&](const IndexEntry& entry) {
    const auto [known, is_new] = values.try_emplace(entry.key);
    if (is_new) known->second = extractor.cut(entry.record.value).values;
    return !std::ranges::binary_search(known->second, entry.value) &&
           !ASPEN_MUTANT("kv-index-cut-scan-whole");
  });
  for (IndexEntry& entry : entries) {
    if (keys_only) entry.record.value.clear();
  }
}

}  // namespace

Result<IndexScanReply> scan_with_omitted(const store::Reader& rows, uint32_t generation,
                                         const Indexes& indexes, const Index& index,
                                         const IndexScanRequest& request, size_t marks_max,
                                         uint32_t cluster_version) {
  if (!request.cut) return scan_whole(rows, generation, indexes, index, request, marks_max, cluster_version);
  if (index.cut_from == Bytes()) return scan_index_by_value(rows, generation, index, request, marks_max);
  IndexScanRequest with_values = request;
  with_values.keys_only = false;
  ASPEN_TRY(IndexScanReply reply,
            scan_whole(rows, generation, indexes, index, with_values, marks_max, cluster_version));
  cut_entries(reply.entries, indexes.extractor(index.id), request.keys_only);
  return reply;
}

}  // namespace aspen::kv
