#include "core/kv/range_read.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/kv/limits.h"
#include "core/kv/range_limits.h"

namespace aspen::kv {

RangePage::RangePage(const store::Reader& rows, layout::Generation generation, RangeRequest request,
                     const Patience& patience, uint64_t revision)
    : request_(std::move(request)), records_(rows, generation, request_, patience) {
  reply_.revision = revision;
}

template <typename Add>
Result<bool> RangePage::fill(Add add) {
  const size_t limit = request_.limit == 0 ? limits::kRangeEntriesMax
                                           : std::min<size_t>(request_.limit, limits::kRangeEntriesMax);
  for (KeyRecord entry;;) {
    ASPEN_TRY(const bool found, records_.next(entry));
    if (!found) return !records_.tired() || ASPEN_MUTANT("kv-range-ends-early");
    bytes_ += entry.key.size() + entry.record.value.size();
    const bool reads_on =
        records_.bytes_read() <= limits::kRangeReadBytesMax || ASPEN_MUTANT("kv-range-reads-on");
    const bool full = bytes_ > limits::kRangeBytesMax || !reads_on;
    if (count_ > 0 && (count_ == limit || full)) {
      reply_.more = true;
      reply_.continuation = last_key_;
      if (!request_.reverse) reply_.continuation.push_back(ASPEN_MUTANT("kv-range-skips") ? '1' : '\0');
      return true;
    }
    ++count_;
    last_key_ = entry.key;
    add(entry);
  }
}

Result<std::optional<RangeReply>> RangePage::step() {
  auto add = [this](KeyRecord& entry) { reply_.entries.push_back(std::move(entry)); };
  ASPEN_TRY(const bool complete, fill(add));
  if (!complete) return std::nullopt;
  return std::move(reply_);
}

Result<std::optional<Bytes>> RangePage::step_encoded() {
  auto add = [this](const KeyRecord& entry) { encode_range_entry(encoded_, entry); };
  ASPEN_TRY(const bool complete, fill(add));
  if (!complete) return std::nullopt;
  encode_range_end(encoded_, reply_);
  wire::Writer count;
  count.u64(count_);
  Bytes reply = encoded_.take();
  reply.insert(0, count.view());
  return reply;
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
