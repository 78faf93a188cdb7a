#include "core/modules/daemon/placement/mirror.h"

namespace aspen::daemon {

rt::Task<Result<>> Mirror::run(rt::Cx& cx) {
  for (;;) {
    if (revision_ != 0) std::ignore = co_await follow(cx);
    ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
    std::ignore = co_await refresh(cx);
  }
}

rt::Task<Result<>> Mirror::refresh(rt::Cx& cx) {
  ASPEN_CO_TRY(const kv::RangeReply rows, co_await read_span(cx, store_, span_));
  if (rows.revision <= revision_) co_return Result<>();
  const uint64_t before = std::exchange(revision_, rows.revision);
  std::set<Bytes> erased = keys_;
  for (const auto& [key, row] : rows.entries) {
    erased.erase(key);
    if (row.mod_revision > before) apply(key, &row);
  }
  for (const Bytes& key : erased) apply(key, nullptr);
  co_return Result<>();
}

rt::Task<Result<>> Mirror::follow(rt::Cx& cx) {
  ASPEN_CO_TRY(const auto watch, co_await store_.watch(cx, span_.start, span_.end, revision_ + 1));
  for (;;) {
    ASPEN_CO_TRY(const kv::ChangeSet changes, co_await watch->next(cx));
    if (changes.revision <= revision_) continue;
    revision_ = changes.revision;
    for (const kv::Event& event : changes.events) apply(event.key, event.record ? &*event.record : nullptr);
  }
}

void Mirror::apply(const Bytes& key, const kv::Record* row) {
  if (row != nullptr) {
    keys_.insert(key);
  } else {
    keys_.erase(key);
  }
  changed_(key.substr(1), row);
}

}  // namespace aspen::daemon
