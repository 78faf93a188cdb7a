#include "core/eventlog/reader.h"

namespace aspen::eventlog {
namespace {

// Between looks for a log that does not exist yet.
constexpr DurationNs kMissingPauseMin = 10 * kMillisecond;
constexpr DurationNs kMissingPauseMax = 200 * kMillisecond;

}  // namespace

Result<Reader> Reader::make(Router& router, std::string name, const ReadOptions& options) {
  Read read{.from = options.from, .count_max = kBatchRecordsMax};
  if (options.count_max > 0) read.count_max = std::min(read.count_max, options.count_max);
  if (options.from == From::offset) read.offset = options.offset;
  if (options.from == From::time) read.time = std::max<WallNs>(options.time, 0);
  if (options.from == From::cursor) {
    ASPEN_CHECK(module::check_name("cursor name", options.cursor));
    read.cursor = options.cursor;
  }
  return Reader(router, std::move(name), std::move(read), options.follow);
}

rt::Task<Result<>> Reader::open(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await fetch(cx));
  co_return Result<>();
}

rt::Task<Result<bool>> Reader::fetch(rt::Cx& cx) {
  Result<Events> reply = expect<Events>(co_await router_.call(cx, name_, read_));
  if (!reply && reply.error().code == Code::NOT_FOUND && read_.id == 0) {
    if (read_.from == From::end) read_.from = From::offset;  // all its records will be new
    if (!follow_) end_ = 0;
    co_return false;
  }
  if (!reply) co_return forward_error(std::move(reply));
  // An end that is not reached was taken back by a power cut (Durability::interval).
  if (!follow_ && (!end_ || reply->events.empty())) end_ = std::min(reply->end, end_.value_or(reply->end));
  read_ = {reply->id, From::offset, reply->offset, read_.time, {}, read_.count_max, reply->page, follow_};
  fetched_.reserve(reply->events.size());
  for (Event& event : reply->events) {
    if (end_ && read_.offset >= *end_) break;
    fetched_.push_back({read_.offset++, event.time, std::move(event.data)});
  }
  co_return true;
}

rt::Task<Result<std::vector<Record>>> Reader::next(rt::Cx& cx) {
  for (DurationNs pause = kMissingPauseMin; fetched_.empty() && (!end_ || read_.offset < *end_);) {
    ASPEN_CO_TRY(const bool exists, co_await fetch(cx));
    if (exists || !follow_) continue;
    ASPEN_CO_CHECK(co_await cx.sleep(pause));
    pause = std::min(2 * pause, kMissingPauseMax);
  }
  co_return std::exchange(fetched_, {});
}

}  // namespace aspen::eventlog
