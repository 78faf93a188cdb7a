#include "core/modules/eventlog/reader.h"

namespace aspen::eventlog {
namespace {

// Between looks for a log that does not exist yet.
constexpr DurationNs kMissingPauseMin = 10 * kMillisecond;
constexpr DurationNs kMissingPauseMax = 200 * kMillisecond;
// A log takes longer than this to lose its majority and to serve again.
constexpr DurationNs kUnbrokenTime = kSecond;

}  // namespace

Result<Reader> Reader::make(Router& router, CursorOrigins& origins, std::string name,
                            const ReadOptions& options) {
  Read read{.from = options.from, .count_max = kBatchRecordsMax};
  if (options.count_max > 0) read.count_max = std::min(read.count_max, options.count_max);
  if (options.from == From::offset) read.offset = options.offset;
  if (options.from == From::time) read.time = std::max<WallNs>(options.time, 0);
  if (options.from == From::cursor) {
    ASPEN_CHECK(module::check_name("cursor name", options.cursor));
    read.cursor = options.cursor;
  }
  return Reader(router, origins, std::move(name), std::move(read), options.follow, options.log_id);
}

rt::Task<Result<>> Reader::open(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await fetch(cx));
  co_return Result<>();
}

rt::Task<Result<>> Reader::check_last(rt::Cx& cx) {
  const Read last{.id = read_.id, .offset = read_.offset - 1, .count_max = 1};
  const Result<Events> found = expect<Events>(co_await router_.call(cx, name_, last));
  if (!found) co_return found.error().code == Code::COMPACTED ? Result<>() : std::unexpected(found.error());
  if (found->offset != last.offset || (!found->events.empty() && found->events[0].time == last_time_))
    co_return Result<>();
  co_return fail(Code::CORRUPT,
                 "{} has lost record {}, which this reader had read, and uses its offset again; read again "
                 "from an earlier offset or time",
                 title(name_), last.offset);
}

rt::Task<Result<bool>> Reader::fetch(rt::Cx& cx) {
  Result<Events> reply = expect<Events>(co_await router_.call(cx, name_, read_));
  const Code code = reply ? Code::OK : reply.error().code;
  if (code == Code::COMPACTED && wanted_id_ != 0 && read_.id == 0) {
    read_.id = wanted_id_;  // the error may be that of another log
    co_return co_await fetch(cx);
  }
  if (wanted_id_ != 0 && (reply ? reply->id != wanted_id_ : code == Code::NOT_FOUND))
    co_return deleted_log(name_, wanted_id_);
  if (code == Code::NOT_FOUND) {
    if (read_.from == From::end) read_.from = From::offset;  // all its records will be new
    if (!follow_) end_ = 0;
    co_return false;
  }
  if (!reply) co_return forward_error(std::move(reply));
  const bool doubtful =
      reply->events.empty() ? reply->end < read_.offset : cx.now() - last_read_at_ > kUnbrokenTime;
  if (follow_ && last_time_ != 0 && doubtful) ASPEN_CO_CHECK(co_await check_last(cx));
  if (!reply->events.empty()) {
    last_time_ = reply->events.back().time;
    last_read_at_ = cx.now();
  }
  // An end that is not reached was taken back by a power cut (Durability::interval).
  if (!follow_ && (!end_ || reply->events.empty())) end_ = std::min(reply->end, end_.value_or(reply->end));
  if (read_.from == From::cursor) origins_.note(name_, read_.cursor, reply->id);
  wanted_id_ = reply->id;
  read_ = {reply->id, From::offset, reply->offset, read_.time, {}, read_.count_max, reply->page, follow_};
  fetched_.reserve(reply->events.size());
  for (Event& event : reply->events) {
    if (end_ && read_.offset >= *end_) break;
    fetched_.push_back({read_.offset++, event.time, std::move(event.data), reply->id});
  }
  co_return true;
}

rt::Task<Result<std::vector<Record>>> Reader::next(rt::Cx& cx) {
  for (rt::Backoff pause(kMissingPauseMin, kMissingPauseMax);
       fetched_.empty() && (!end_ || read_.offset < *end_);) {
    ASPEN_CO_TRY(const bool exists, co_await fetch(cx));
    if (!exists && follow_) ASPEN_CO_CHECK(co_await cx.sleep(pause.next()));
  }
  co_return std::exchange(fetched_, {});
}

}  // namespace aspen::eventlog
