// The rows of the inputs' headers: a BatchHeaders at (0, 1, the batch's first position).
#include "core/base/mutant.h"
#include "core/modules/daemon/event_headers.h"
#include "core/modules/daemon/storage.h"

namespace aspen::daemon {

bool is_headers_key(BytesView key) {
  constexpr size_t kSuffixBytes = 25;  // the name's end and three numbers
  return key.size() > kSuffixBytes &&
         key.substr(key.size() - kSuffixBytes).starts_with(Bytes(16, '\0') + '\1');
}

rt::Task<Result<>> Storage::check_stores_headers(rt::Cx& cx) {
  return check_stores(cx, headers_key(0));
}

// The store checks a transaction's cluster version before its comparisons, which here cannot both hold.
rt::Task<Result<>> Storage::check_stores(rt::Cx& cx, Bytes unused, Bytes value) {
  kv::Transaction probe{.compares = {kv::key_absent(unused), kv::key_present(unused)}};
  probe.then.push_back({.key = unused, .value = std::move(value), .nested = {}});
  ASPEN_CO_CHECK(co_await store_.write(cx, std::move(probe)));
  co_return Result<>();
}

rt::Task<Result<>> Storage::read_headers(rt::Cx& cx, std::vector<Batch>& batches,
                                         std::vector<uint64_t> firsts, uint64_t revision) {
  if (ASPEN_MUTANT("daemon-replay-forgets-headers")) co_return Result<>();
  kv::RangeRequest range{.start = headers_key(firsts.front()),
                         .end = headers_key(firsts.back()) + '\0',
                         .limit = kPageRows,
                         .revision = revision};
  std::map<Bytes, Bytes> rows;
  for (bool more = true; more;) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await store_.range(cx, range));
    for (kv::KeyRecord& row : page.entries) rows.emplace(row.key, std::move(row.record.value));
    more = page.more;
    range.start = page.continuation;
  }
  for (Batch& batch : batches) {
    if (!std::ranges::binary_search(firsts, batch.first)) continue;
    Result<BatchHeaders> row = codec::decode<BatchHeaders>(rows[headers_key(batch.first)], "stored row");
    if (!row || !attach_headers(batch, std::move(*row)))
      co_return fail(Code::CORRUPT, "the headers of {} are damaged at event {}", label(name_), batch.first);
  }
  co_return Result<>();
}

}  // namespace aspen::daemon
