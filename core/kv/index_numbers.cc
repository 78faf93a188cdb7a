#include "core/kv/index_numbers.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "core/kv/index_limits.h"
#include "core/kv/limits.h"
#include "core/kv/range_limits.h"
#include "core/kv/tuple.h"

namespace aspen::kv {
namespace {

static_assert(std::numeric_limits<long double>::digits >= 64, "must hold every integer and double exactly");

// Type codes of the tuple format.
constexpr BytesView kIntegersBegin = "\x0c";
constexpr BytesView kIntegersEnd = "\x1d";
constexpr int kZeroCode = 0x14, kFloatCode = 0x20, kDoubleCode = 0x21;

bool in_lower_half(const IndexEntry& entry) {
  return entry.value < kIntegersEnd;
}

// The number that a packed value or a bound begins with.
struct LeadingNumber {
  long double value = 0;
  BytesView rest;

  bool has_key() const { return rest.starts_with('\x01'); }  // as a continuation does
  bool after_all_keys() const { return rest >= "\x02"; }
};

std::optional<LeadingNumber> leading_number(BytesView packed) {
  if (packed < kIntegersBegin) return std::nullopt;
  const int code = static_cast<uint8_t>(packed[0]);
  size_t size = 1;
  if (packed < kIntegersEnd) size += static_cast<size_t>(std::abs(code - kZeroCode));
  if (code == kFloatCode) size += sizeof(float);
  if (code == kDoubleCode) size += sizeof(double);
  const Result<Tuple> first = unpack(packed.substr(0, size));
  if (!first) return std::nullopt;
  long double value = std::numeric_limits<long double>::quiet_NaN();
  if (const auto* number = first->front().get<int64_t>()) value = static_cast<long double>(*number);
  if (const auto* number = first->front().get<uint64_t>()) value = static_cast<long double>(*number);
  if (const auto* number = first->front().get<float>()) value = static_cast<long double>(*number);
  if (const auto* number = first->front().get<double>()) value = static_cast<long double>(*number);
  if (std::isnan(value)) return std::nullopt;
  return LeadingNumber{value, packed.substr(size)};
}

Bytes bound_among_integers(BytesView bound) {
  const auto number = leading_number(bound);
  if (!number || bound < kIntegersEnd) return Bytes(std::min(bound, kIntegersEnd));
  const long double whole = std::ceil(number->value);
  if (whole < -0x1p63L) return Bytes(kIntegersBegin);
  if (whole >= 0x1p64L) return Bytes(kIntegersEnd);
  const Bytes packed =
      *(whole < 0 ? pack({static_cast<int64_t>(whole)}) : pack({static_cast<uint64_t>(whole)}));
  return whole == number->value && (number->has_key() || number->after_all_keys()) ? packed + '\xff' : packed;
}

Bytes bound_among_doubles(BytesView bound) {
  const auto number = leading_number(bound);
  if (!number || (bound[0] == kDoubleCode && number->has_key())) return Bytes(std::max(bound, kIntegersEnd));
  auto nearest = static_cast<double>(number->value);
  const auto rounded = static_cast<long double>(nearest);
  const bool after = rounded < number->value || (rounded == number->value && number->after_all_keys());
  if (nearest == 0) nearest = after ? 0.0 : -0.0;
  return *pack({nearest}) + (after ? "\xff" : "");
}

// Whether an entry of the lower half sorts before one of the upper half.
bool lower_comes_first(const IndexEntry& lower, const IndexEntry& upper) {
  const auto a = leading_number(lower.value), b = leading_number(upper.value);
  return !a || !b || a->value <= b->value;
}

// Whether a scan takes `first`, from the half that it meets first in byte order, before `second`.
bool takes_first(const IndexEntry& first, const IndexEntry& second) {
  return in_lower_half(first) ? lower_comes_first(first, second) : lower_comes_first(second, first);
}

void resume_after(IndexScanReply& reply, const IndexEntry& last, bool reverse) {
  reply.more = true;
  reply.continuation = index_entry(last.value, last.key);
  if (!reverse) reply.continuation.push_back('\0');
}

size_t first_half_size(const std::vector<IndexEntry>& entries) {
  const auto same = [&](const IndexEntry& entry) {
    return in_lower_half(entry) == in_lower_half(entries[0]);
  };
  return static_cast<size_t>(std::ranges::partition_point(entries, same) - entries.begin());
}

IndexScanReply merge_halves(IndexScanReply first, IndexScanReply second, const IndexScanRequest& request) {
  if ((first.entries.empty() && first.more) || (second.entries.empty() && second.more)) {  // only tombstones
    return {.more = true, .continuation = request.reverse ? request.end : request.start};
  }
  if (first.entries.empty()) return second;
  if (second.entries.empty()) return first;
  const size_t limit =
      std::min<size_t>(request.limit == 0 ? UINT32_MAX : request.limit, limits::kRangeEntriesMax);
  size_t i = 0, j = 0, bytes = 0;
  const IndexEntry* last = &first.entries.front();
  while (i + j < limit) {
    const bool first_left = i < first.entries.size(), second_left = j < second.entries.size();
    // An entry that was not read may be the next one.
    if ((!first_left && first.more) || (!second_left && second.more) || (!first_left && !second_left)) break;
    const bool from_first = !second_left || (first_left && takes_first(first.entries[i], second.entries[j]));
    const IndexEntry& next = from_first ? first.entries[i] : second.entries[j];
    bytes += next.value.size() + next.key.size() + next.record.value.size();
    if (i + j > 0 && bytes > limits::kRangeBytesMax) break;
    last = &next;
    ++(from_first ? i : j);
  }
  if (first.more || second.more || i + j < first.entries.size() + second.entries.size()) {
    resume_after(first, *last, request.reverse);
  }
  first.entries.resize(i);
  second.entries.resize(j);
  std::ranges::move(second.entries, std::back_inserter(first.entries));
  return first;
}

}  // namespace

Result<IndexScanReply> scan_index_by_value(const store::Reader& rows, uint32_t generation, const Index& index,
                                           const IndexScanRequest& request, size_t marks_max) {
  if (!BytesView(index.extractor).starts_with("json:")) {
    ASPEN_TRY(IndexScanReply reply, scan_index(rows, generation, index, request, marks_max));
    if (const size_t size = first_half_size(reply.entries); size < reply.entries.size()) {
      reply.entries.resize(size);
      resume_after(reply, reply.entries.back(), request.reverse);
    }
    return reply;
  }
  const auto scan_half = [&](Bytes (*translate)(BytesView)) -> Result<IndexScanReply> {
    IndexScanRequest half = request;
    half.start = translate(request.start);
    half.end = translate(request.end.empty() ? BytesView("\xff") : BytesView(request.end));
    if (half.start >= half.end) return IndexScanReply{};
    return scan_index(rows, generation, index, half, marks_max);
  };
  ASPEN_TRY(IndexScanReply first, scan_half(request.reverse ? bound_among_doubles : bound_among_integers));
  ASPEN_TRY(IndexScanReply second, scan_half(request.reverse ? bound_among_integers : bound_among_doubles));
  return merge_halves(std::move(first), std::move(second), request);
}

IndexScanRequest as_stored(IndexScanRequest request, const Index& index) {
  if (BytesView(index.extractor).starts_with("number:")) {  // which lists all of them as doubles
    request.start = with_first_as_double(std::move(request.start));
    request.end = with_first_as_double(std::move(request.end));
  }
  return request;
}

bool scan_covers(const Index& index, const IndexScanRequest& request, BytesView entry) {
  const BytesView end = request.end.empty() ? BytesView("\xff") : BytesView(request.end);
  if (!BytesView(index.extractor).starts_with("json:")) return entry >= request.start && entry < end;
  const auto translate = entry < kIntegersEnd ? bound_among_integers : bound_among_doubles;
  return entry >= translate(request.start) && entry < translate(end);
}

void restore_numeric_order(std::vector<IndexEntry>& entries) {
  const size_t middle = first_half_size(entries);
  if (middle == entries.size()) return;
  std::vector<IndexEntry> merged;
  for (size_t i = 0, j = middle; merged.size() < entries.size();) {
    const bool from_first = j == entries.size() || (i < middle && takes_first(entries[i], entries[j]));
    merged.push_back(std::move(entries[from_first ? i++ : j++]));
  }
  entries = std::move(merged);
}

}  // namespace aspen::kv
