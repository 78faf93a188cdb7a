// A position in a log, from which batches of records are fetched. The members keep nothing about it, so it
// goes on at the next leader.
//
// Thread safety: none; the engine thread. One call at a time.
#pragma once

#include "core/eventlog/router.h"

namespace aspen::eventlog {

class Reader {
 public:
  // Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
  static Result<Reader> make(Router& router, std::string name, const ReadOptions& options);

  // Fixes the start, and without `follow` the end.
  rt::Task<Result<>> open(rt::Cx& cx);
  // Empty at the end. Cancelling loses nothing.
  rt::Task<Result<std::vector<Record>>> next(rt::Cx& cx);

 private:
  Reader(Router& router, std::string name, Read read, bool follow)
      : router_(router), name_(std::move(name)), read_(std::move(read)), follow_(follow) {}
  // Returns whether the log exists.
  rt::Task<Result<bool>> fetch(rt::Cx& cx);

  Router& router_;
  std::string name_;
  Read read_;  // the next request
  bool follow_;
  std::optional<uint64_t> end_;  // without `follow`, once it is known
  std::vector<Record> fetched_;
};

}  // namespace aspen::eventlog
