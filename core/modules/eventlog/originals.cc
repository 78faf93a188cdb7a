#include "core/modules/eventlog/originals.h"

namespace aspen::eventlog {
namespace {

constexpr uint64_t kScanBytesMax = 256U << 20U;
// How far back each scan of a search starts. Most resends are of recent records, or of a whole input.
constexpr uint64_t kScanDistancesBytes[] = {1U << 20U, 16U << 20U, UINT64_MAX, kScanBytesMax};

}  // namespace

rt::Task<Result<Remark>> Originals::compare(rt::Cx& cx, uint64_t session, const Append& append,
                                            Appended skipped, ProducerRow producer) {
  wire::Reader reader(append.records);
  std::vector<BytesView> duplicates(std::min<uint64_t>(skipped.duplicates, append.count));
  for (BytesView& record : duplicates) record = reader.bytes(kRecordBytesMax, "record");
  const Records records = duplicates;
  if (*append.on_change == ChangedResend::refuse_renumbered)
    co_return co_await search(cx, {session, append, records, producer.end});
  if (skipped.offset != kUnknownOffset) co_return co_await compare_at(cx, records, skipped.offset);

  const uint64_t run_sequence = producer.sequence + 1 - producer.run;
  const uint64_t run_offset = producer.end - producer.run;
  if (append.sequence >= run_sequence) co_return Remark::uncompared;  // the producer was forgotten meanwhile
  const size_t earlier = std::min<uint64_t>(run_sequence - append.sequence, records.size());
  ASPEN_CO_TRY(const Remark of_run, co_await compare_at(cx, records.subspan(earlier), run_offset));
  if (of_run != Remark::none) co_return of_run;
  // With this rule every resend may differ, and each would cost a full search.
  if (*append.on_change == ChangedResend::skip) co_return Remark::uncompared;
  co_return co_await search(cx, {session, append, records.first(earlier), run_offset});
}

rt::Task<Result<Remark>> Originals::compare_at(rt::Cx& cx, Records records, uint64_t offset) {
  while (!records.empty()) {
    const Query query{{offset, 0, 0}, 0, static_cast<uint32_t>(records.size())};
    ASPEN_CO_TRY(const Found found, co_await find_(cx, query));
    if (found.records.empty() || found.start.offset != offset) co_return Remark::uncompared;
    for (const Record& original : found.records) {
      if (original.data != records.front()) co_return Remark::changed;
      records = records.subspan(1);
    }
    offset += found.records.size();
  }
  co_return Remark::none;
}

rt::Task<Result<Remark>> Originals::search(rt::Cx& cx, Wanted wanted) {
  if (wanted.before == 0) co_return Remark::uncompared;
  const auto known = progress_.find(wanted.append.producer);
  if (known != progress_.end() && known->second.sequence <= wanted.append.sequence) {
    const Progress last = known->second;
    const Mark from{last.offset, 0, 0};
    ASPEN_CO_TRY(const Scan next, co_await scan(cx, wanted, from));
    const bool earliest = last.earliest && last.session == wanted.session && next.start.offset == last.offset;
    if (next.matched) {
      remember(wanted, next.end, earliest);
      co_return Remark::none;
    }
    if (earliest && next.end >= wanted.before) co_return Remark::changed;
  }
  const Query at_end{{wanted.before, 0, 0}, 0, 0};
  ASPEN_CO_TRY(const Found end, co_await find_(cx, at_end));
  for (const uint64_t distance : kScanDistancesBytes) {
    const Mark from{0, end.start.position - std::min(distance, end.start.position), 0};
    ASPEN_CO_TRY(const Scan part, co_await scan(cx, wanted, from));
    const bool earliest = part.start.position == 0;
    if (part.matched) {
      remember(wanted, part.end, earliest);
      co_return Remark::none;
    }
    if (from.position == 0 && part.end >= wanted.before)
      co_return earliest ? Remark::changed : Remark::uncompared;
  }
  co_return Remark::uncompared;
}

rt::Task<Result<Originals::Scan>> Originals::scan(rt::Cx& cx, Wanted wanted, Mark from) {
  Query query{from, 0, static_cast<uint32_t>(wanted.records.size())};
  Scan result;
  for (bool first = true;; first = false) {
    query.count_max = std::min<uint32_t>(4 * query.count_max, kBatchRecordsMax);
    ASPEN_CO_TRY(const Found found, co_await find_(cx, query));
    if (first) result = {found.start, found.start.offset};
    if (found.records.empty() || found.start.offset != result.end ||
        found.start.position - result.start.position > kScanBytesMax)
      co_return result;
    for (const Record& record : found.records) {
      if (record.offset >= wanted.before) co_return result;
      ++result.end;
      if (record.data == wanted.records.front()) wanted.records = wanted.records.subspan(1);
      result.matched = wanted.records.empty();
      if (result.matched) co_return result;
    }
    query.from = {result.end, 0, 0};
    query.hint = found.page;
  }
}

void Originals::remember(const Wanted& wanted, uint64_t offset, bool earliest) {
  const Append& append = wanted.append;
  if (progress_.size() >= kProducersMax && !progress_.contains(append.producer)) clear();
  // Then a higher number does not mean a later record.
  if (*append.on_change == ChangedResend::refuse_renumbered) earliest = false;
  progress_[append.producer] = {wanted.session, append.sequence + wanted.records.size(), offset, earliest};
}

}  // namespace aspen::eventlog
