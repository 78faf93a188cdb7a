#include "core/module/mirror.h"

#include "core/base/mutant.h"
#include "core/rt/backoff.h"
#include "core/rt/timeout.h"

namespace aspen::module {
namespace {

constexpr DurationNs kMirrorRetryMin = 100 * kMillisecond;
constexpr DurationNs kMirrorRetryMax = kSecond;
constexpr DurationNs kWatchOpenTime = 3 * kSecond;

}  // namespace

Span Span::key(Area area, BytesView rest) {
  return {system_key(area, rest), system_key(area, rest) + '\0'};
}

Span Span::prefix(Area area, BytesView rest) {
  return {system_key(area, rest), prefix_end(system_key(area, rest))};
}

Span Span::names(Area area, BytesView prefix) {
  return {system_key(area, crypto::lowest_name(prefix)), prefix_end(system_key(area, prefix))};
}

rt::Task<Result<kv::RangeReply>> read_span(rt::Cx& cx, SystemStore& store, Span span, bool local) {
  for (kv::RangeReply all;;) {
    kv::RangeRequest rest{.start = all.more ? all.continuation : span.start, .end = span.end};
    rest.revision = all.revision;
    Result<kv::RangeReply> page = co_await (local ? store.range_local(cx, rest) : store.range(cx, rest));
    if (!page && page.error().code == Code::COMPACTED && all.more) {
      all = {};
      continue;
    }
    ASPEN_CO_CHECK(page);
    if (all.revision == 0) all.revision = page->revision;
    std::ranges::move(page->entries, std::back_inserter(all.entries));
    all.continuation = std::move(page->continuation);
    all.more = page->more;
    if (!all.more) co_return all;
  }
}

rt::Task<Result<>> await_change(rt::Cx& cx, SystemStore& store, Span span, uint64_t revision) {
  ASPEN_CO_TRY(const auto watch, co_await store.watch(cx, span.start, span.end, revision + 1));
  ASPEN_CO_CHECK(co_await watch->next(cx));
  co_return Result<>();
}

rt::Task<Result<>> Mirror::run(rt::Cx& cx) {
  for (auto backoff = rt::Backoff::eager(kMirrorRetryMin, kMirrorRetryMax);;) {
    const uint64_t before = revision_;
    if (before != 0) std::ignore = co_await follow(cx);
    if (revision_ != before) backoff.reset();
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
    std::ignore = co_await refresh(cx, options_.local);
  }
}

rt::Task<Result<>> Mirror::refresh(rt::Cx& cx, bool local) {
  ASPEN_CO_TRY(const kv::RangeReply read, co_await read_span(cx, store_, span_, local));
  if (read.revision <= revision_) co_return Result<>();
  revision_ = read.revision;
  for (const auto& [key, row] : read.entries) {
    // A restore brings back older rows.
    const auto known = rows_.find(key);
    if (known == rows_.end() || known->second.mod_revision < row.mod_revision ||
        (known->second.mod_revision > row.mod_revision && !ASPEN_MUTANT("mirror-keeps-lost-rows")))
      apply(key, &row);
  }
  for (auto next = rows_.begin(); next != rows_.end();) {
    const Bytes key = next++->first;
    if (!std::ranges::binary_search(read.entries, key, {}, &kv::KeyRecord::key)) apply(key, nullptr);
  }
  if (options_.on_revision) options_.on_revision();
  co_return Result<>();
}

rt::Task<Result<>> Mirror::follow(rt::Cx& cx) {
  const auto open = [this](rt::Cx& task) {
    return store_.watch(task, span_.start, span_.end, revision_ + 1);
  };
  ASPEN_CO_TRY(const auto watch,
               co_await (options_.local ? rt::timeout(cx, kWatchOpenTime, open) : open(cx)));
  for (;;) {
    ASPEN_CO_TRY(const kv::ChangeSet changes, co_await watch->next(cx));
    if (changes.revision <= revision_) continue;
    revision_ = changes.revision;
    for (const kv::Event& event : changes.events) apply(event.key, event.record ? &*event.record : nullptr);
    if (options_.on_revision) options_.on_revision();
  }
}

void Mirror::apply(const Bytes& key, const kv::Record* row) {
  if (row == nullptr) {
    rows_.erase(key);
  } else {
    rows_[key] = options_.on_row ? kv::Record{.mod_revision = row->mod_revision} : *row;
  }
  if (options_.on_row) options_.on_row(key.substr(1), row);
}

}  // namespace aspen::module
