// A position in a log, from which batches of records are fetched. The members keep nothing about it, so it
// goes on at the next leader.
//
// Thread safety: none; the engine thread. One call at a time.
#pragma once

#include "core/modules/eventlog/cursor_origins.h"
#include "core/modules/eventlog/router.h"

namespace aspen::eventlog {

class Reader {
 public:
  // A start at a cursor is noted in `origins`. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
  static Result<Reader> make(Router& router, CursorOrigins& origins, std::string name,
                             const ReadOptions& options);

  // Fixes the start, and without `follow` the end.
  rt::Task<Result<>> open(rt::Cx& cx);
  // Empty at the end. Cancelling loses nothing.
  rt::Task<Result<std::vector<Record>>> next(rt::Cx& cx);

 private:
  Reader(Router& router, CursorOrigins& origins, std::string name, Read read, bool follow, uint64_t wanted_id)
      : router_(router),
        origins_(origins),
        name_(std::move(name)),
        read_(std::move(read)),
        follow_(follow),
        wanted_id_(wanted_id) {}
  // Returns whether the log exists.
  rt::Task<Result<bool>> fetch(rt::Cx& cx);
  // Errors: CORRUPT if a recovery or a power cut has taken back the last record that it read.
  rt::Task<Result<>> check_last(rt::Cx& cx);

  Router& router_;
  CursorOrigins& origins_;
  std::string name_;
  Read read_;  // the next request
  bool follow_;
  // 0: any. The first request does not carry it, because only one without an id confirms the leader.
  uint64_t wanted_id_;
  std::optional<uint64_t> end_;  // without `follow`, once it is known
  WallNs last_time_ = 0;         // of the record before the next one; 0: it has read none
  TimeNs last_read_at_ = 0;
  std::vector<Record> fetched_;
};

}  // namespace aspen::eventlog
