#include "core/kv_service/list_pages.h"

#include "core/base/defaults_gen.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/kv/index_undo.h"
#include "core/rt/timeout.h"

namespace aspen::node {
namespace {

constexpr uint64_t kLongBacklog = 10'000;  // revisions or changes

template <typename Request>
OpenLists::Place place_of(Request request, uint64_t revision) {
  request.limit = 0;
  if constexpr (requires { request.revision; }) request.revision = 0;
  return {revision, kv::encode(request)};
}

template <typename Request, typename Reply>
Request rest_after(Request request, const Reply& page) {
  (request.reverse ? request.end : request.start) = page.continuation;
  return request;
}

template <typename Reply>
bool expects_next_page(const Reply& page, uint32_t limit, uint64_t listed_at) {
  if (!page.more || ASPEN_MUTANT("node-list-holds-nothing")) return false;
  return listed_at != 0 || page.entries.size() != limit || limit >= limits::kRangeEntriesMax;
}

// INVALID_ARGUMENT: the store was restored to an earlier revision.
bool has_lost_revision(const rt::Cx& cx, const Error& error) {
  return error.code == Code::COMPACTED || error.code == Code::INVALID_ARGUMENT ||
         error.code == Code::LIMIT_EXCEEDED ||
         (error.code == Code::DEADLINE_EXCEEDED && cx.now() < cx.deadline());
}

void warn_of_lost_revision(uint64_t listed_at, uint64_t revision, const Error& why) {
  report_loss("a list of revision {} resumes at revision {} and is no snapshot: {}", listed_at, revision,
              why.message);
}

// Leaves time to read the page at the newest revision instead.
DurationNs time_for_the_past(const rt::Cx& cx) {
  return (cx.deadline() - cx.now()) / 2;
}

rt::Task<Result<kv::RangeReply>> later_range_page(rt::Cx& cx, Router& router, kv::RangeRequest request,
                                                  Freshness freshness, uint64_t listed_at) {
  const auto read_past = [&](rt::Cx& task) -> rt::Task<Result<kv::RangeReply>> {
    kv::RangeRequest past = request;
    if (!ASPEN_MUTANT("node-list-pages-of-the-present")) past.revision = listed_at;
    Result<kv::RangeReply> page = co_await router.range(task, std::move(past), freshness);
    if (page) page->revision = listed_at;
    co_return page;
  };
  // A stale read may come to a member that lacks the revision, and has no quorum to get it from.
  auto reading = freshness.stale() ? rt::timeout(cx, time_for_the_past(cx), read_past) : read_past(cx);
  Result<kv::RangeReply> past = co_await std::move(reading);
  if (past || !has_lost_revision(cx, past.error())) co_return past;
  ASPEN_CO_TRY(kv::RangeReply page, co_await router.range(cx, request, freshness));
  if (past.error().code == Code::DEADLINE_EXCEEDED && page.revision > listed_at) {  // it was only slow
    past = co_await rt::timeout(cx, time_for_the_past(cx), read_past);
    if (past) co_return past;
  }
  if (page.revision != listed_at) warn_of_lost_revision(listed_at, page.revision, past.error());
  co_return page;
}

// An index's id is the revision that created it. One that is still listed after a page made that page.
rt::Task<Result<kv::Index>> find_index(rt::Cx& cx, Router& router, Bytes name, uint64_t listed_at) {
  ASPEN_CO_TRY(const kv::IndexList list, co_await router.indexes(cx));
  for (const kv::Index& index : list.indexes) {
    if (index.name == name && index.id <= listed_at && index.state != kv::Index::State::dropping)
      co_return index;
  }
  co_return fail(Code::NOT_FOUND, "index \"{}\" was dropped during the scan; start the scan again", name);
}

// A page of an index scan after the first.
struct LaterIndexPage {
  Router& router;
  WatchClient& watches;
  kv::IndexScanRequest request;
  uint64_t listed_at;
  OpenLists::Undo undo;

  rt::Task<Result<kv::IndexScanReply>> read(rt::Cx& cx) {
    for (;;) {
      ASPEN_CO_TRY(kv::IndexScanReply page, co_await router.scan(cx, request));
      if (page.revision == listed_at) co_return page;
      ASPEN_CO_TRY(const kv::Index index, co_await find_index(cx, router, request.index, listed_at));
      // Only a long backlog is given up. A slow cluster alone must not tear a scan.
      const auto note = [&](rt::Cx& task) { return note_changes(task, index, page.revision); };
      const bool far_behind = page.revision >= (undo ? undo->upto() : listed_at) + kLongBacklog;
      auto noting = far_behind ? rt::timeout(cx, time_for_the_past(cx), note) : note(cx);
      const Result<> noted = co_await std::move(noting);
      if (!noted) {
        undo.reset();
        if (!has_lost_revision(cx, noted.error())) co_return std::unexpected(noted.error());
        warn_of_lost_revision(listed_at, page.revision, noted.error());
        co_return page;
      }
      ASPEN_CO_TRY(page, undo->apply(request, std::move(page)));
      if (!page.entries.empty() || !page.more) co_return page;
      request = rest_after(std::move(request), page);
    }
  }

  rt::Task<Result<>> note_changes(rt::Cx& cx, const kv::Index& index, uint64_t upto) {
    if (upto < listed_at) co_return fail(Code::INVALID_ARGUMENT, "the store was restored");
    if (!undo) {
      ASPEN_CO_TRY(kv::Extractor extractor, kv::Extractor::parse(index.extractor));
      undo = std::make_shared<kv::IndexUndo>(index, std::move(extractor), listed_at);
    }
    const uint64_t known = undo->upto();
    if (known >= upto) co_return Result<>();
    const kv::WatchRequest changes{.start = index.prefix,
                                   .end = prefix_end(index.prefix),
                                   .first_revision = known + 1,
                                   .previous = true,
                                   .progress_every = limits::kWatchProgressMin};
    ASPEN_CO_TRY(const std::unique_ptr<Watch> watch, co_await watches.open(cx, changes));
    watch->ask_mark();
    const TimeNs late = cx.after(time_for_the_past(cx));
    for (size_t read = 0; undo->upto() < upto;) {
      if (read >= kLongBacklog && cx.now() >= late)
        co_return fail(Code::LIMIT_EXCEEDED, "its changes are too many to read in time");
      ASPEN_CO_TRY(WatchItem item, co_await watch->next(cx));
      read += item.events.size();
      if (item.events.empty() && item.revision < upto) {  // a follower that is about to apply it
        ASPEN_CO_CHECK(co_await cx.sleep(2 * kMillisecond));
        watch->ask_mark();
      }
      ASPEN_CO_CHECK(undo->note({item.revision, std::move(item.events)}, request));
    }
    // The events of the oldest revision that is kept lack their previous records.
    const Bytes any_key = index.prefix.empty() ? Bytes(1, '\0') : index.prefix;
    ASPEN_CO_CHECK(co_await router.get(cx, {.key = any_key, .revision = known}));
    co_return Result<>();
  }
};

}  // namespace

bool reads_latest_pages(Defaults release) {
  return std::string_view(release.value(defaults::kListPages)) == "latest";
}

rt::Task<Result<kv::RangeReply>> range_page(rt::Cx& cx, Router& router, kv::RangeRequest request,
                                            Freshness freshness, uint64_t listed_at) {
  auto reading = listed_at == 0 || request.revision != 0
                     ? router.range(cx, request, freshness)
                     : later_range_page(cx, router, request, freshness, listed_at);
  ASPEN_CO_TRY(kv::RangeReply page, co_await std::move(reading));
  if (listed_at != 0) router.history.take_list(place_of(request, listed_at));
  if (expects_next_page(page, request.limit, listed_at)) {
    const uint64_t revision = request.revision != 0 ? request.revision : page.revision;
    router.history.put_list(place_of(rest_after(std::move(request), page), revision), nullptr, cx.now());
  }
  co_return page;
}

rt::Task<Result<kv::IndexScanReply>> index_page(rt::Cx& cx, Router& router, WatchClient& watches,
                                                kv::IndexScanRequest request, uint64_t listed_at) {
  Result<kv::IndexScanReply> page;
  OpenLists::Undo undo;
  if (listed_at == 0) {
    page = co_await router.scan(cx, request);
  } else {
    LaterIndexPage later{router, watches, request, listed_at,
                         router.history.take_list(place_of(request, listed_at))};
    page = co_await later.read(cx);
    undo = std::move(later.undo);
  }
  if (page && expects_next_page(*page, request.limit, listed_at)) {
    router.history.put_list(place_of(rest_after(std::move(request), *page), page->revision), std::move(undo),
                            cx.now());
  }
  co_return page;
}

rt::Task<Result<kv::IndexScanReply>> latest_index_page(rt::Cx& cx, Router& router,
                                                       kv::IndexScanRequest request, uint64_t listed_at) {
  ASPEN_CO_TRY(kv::IndexScanReply page, co_await router.scan(cx, request));
  if (listed_at != 0) ASPEN_CO_CHECK(co_await find_index(cx, router, request.index, listed_at));
  co_return page;
}

}  // namespace aspen::node
