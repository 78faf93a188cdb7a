#include "core/module/steps/sampling.h"

#include "core/module/mirror.h"

namespace aspen::coord {

rt::Task<Result<>> sample_objects(rt::Cx& cx, module::SystemStore& store, std::string prefix, AddGauges add,
                                  module::ObjectGauges& sampled) {
  constexpr uint32_t kPageObjects = 250;
  constexpr DurationNs kPagePause = 100 * kMillisecond;
  const module::ObjectGauges empty = sampled;
  const module::Span all{header_key(prefix), prefix_end(header_key(prefix))};
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kSecond)));
    module::ObjectGauges found = empty;
    uint64_t revision = UINT64_MAX;
    for (kv::RangeRequest rest{all.start, all.end, kPageObjects};;) {
      const Result<kv::RangeReply> page = co_await store.range_local(cx, rest);
      if (page) {
        revision = std::min(revision, page->revision);
        for (const kv::KeyRecord& row : page->entries) {
          if (const Result<Header> header = codec::decode<Header>(row.record.value, "object"))
            std::ignore = co_await add(cx, row.key.substr(all.start.size()), *header, found);
        }
        if (!page->more) break;
        rest.start = page->continuation;
      }
      ASPEN_CO_CHECK(co_await cx.sleep(page ? kPagePause : kSecond));
    }
    sampled = std::move(found);
    std::ignore = co_await module::await_change(cx, store, all, revision);
  }
}

rt::Task<Result<std::optional<Bytes>>> first_value(rt::Cx& cx, module::SystemStore& store, Bytes start,
                                                   Bytes end) {
  ASPEN_CO_TRY(kv::RangeReply rows, co_await store.range_local(cx, {std::move(start), std::move(end), 1}));
  co_return rows.entries.empty() ? std::nullopt : std::optional(std::move(rows.entries[0].record.value));
}

}  // namespace aspen::coord
