#include "core/kv/range_read.h"

#include <algorithm>

#include "core/base/limits.h"
#include "core/base/mutant.h"
#include "core/kv/range_limits.h"

namespace aspen::kv {

RangePage::RangePage(const store::Reader& rows, layout::Generation generation, RangeRequest request,
                     const Patience& patience, uint64_t revision)
    : request_(std::move(request)), records_(rows, generation, request_, patience) {
  reply_.revision = revision;
}

Result<std::optional<RangeReply>> RangePage::step() {
  const size_t limit = request_.limit == 0 ? limits::kRangeEntriesMax
                                           : std::min<size_t>(request_.limit, limits::kRangeEntriesMax);
  for (;;) {
    ASPEN_TRY(std::optional<KeyRecord> entry, records_.next());
    if (!entry && records_.tired() && !ASPEN_MUTANT("kv-range-ends-early")) return std::nullopt;
    if (!entry) return std::move(reply_);
    bytes_ += entry->key.size() + entry->record.value.size();
    const bool reads_on =
        records_.bytes_read() <= limits::kRangeReadBytesMax || ASPEN_MUTANT("kv-range-reads-on");
    const bool full = bytes_ > limits::kRangeBytesMax || !reads_on;
    if (!reply_.entries.empty() && (reply_.entries.size() == limit || full)) {
      reply_.more = true;
      reply_.continuation = reply_.entries.back().key;
      if (!request_.reverse) reply_.continuation.push_back(ASPEN_MUTANT("kv-range-skips") ? '1' : '\0');
      return std::move(reply_);
    }
    reply_.entries.push_back(*std::move(entry));
  }
}

Result<RangeReply> RangePage::finish() {
  for (;;) {
    ASPEN_TRY(std::optional<RangeReply> reply, step());
    if (reply) return *std::move(reply);
  }
}

Result<RangeReply> read_range(const store::Reader& rows, layout::Generation generation,
                              const RangeRequest& request) {
  return RangePage(rows, generation, request, {}).finish();
}

}  // namespace aspen::kv
