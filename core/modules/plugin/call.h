// One run of a plug-in's code (its start, a method or its stop), between the engine thread and the worker
// thread that it blocks.
//
// Invariants: the first outcome counts, so a cancelled call never looks complete.
// Thread safety: as noted.
#pragma once

#include <condition_variable>
#include <mutex>
#include <stop_token>

#include "core/base/bytes.h"
#include "core/modules/plugin/limits.h"
#include "core/rt/blocking.h"
#include "core/rt/cx.h"
#include "core/rt/notify.h"

namespace aspen::plugin {

struct Body {
  Bytes data = {};
  bool json = false;
};

class Call : public std::enable_shared_from_this<Call> {
 public:
  // `subject` begins its errors. `timeout` 0: none.
  Call(rt::Loop& loop, std::string subject, Body request, DurationNs timeout, bool streams)
      : subject(std::move(subject)),
        request(std::move(request)),
        timeout(timeout),
        loop_(loop),
        streams_(streams) {}

  // On the plug-in's threads. Waits while kWindowBytes are unread. A part that is refused fails the call.
  Result<> send(BytesView data, bool json);
  std::stop_token stop_token() const { return stop_.get_token(); }

  // On the engine thread, as are the following.
  void finish(Result<> outcome);
  // Drops the unread parts, unless it has finished. The plug-in's callback runs on `workers`.
  void cancel(Error why, rt::Offload& workers);
  // The unread parts; after the last, none or the error.
  rt::Task<Result<std::vector<Body>>> next(rt::Cx& cx);
  rt::Task<Result<>> finished(rt::Cx& cx);
  // Makes next() end without an error, after a cancel().
  void discard();

  const std::string subject;
  const Body request;
  const DurationNs timeout;
  std::string base;  // of relative paths in the request or the settings

 private:
  Error named(Error error) const;

  rt::Loop& loop_;
  const bool streams_;
  std::stop_source stop_;
  rt::Notify changed_;

  std::mutex mutex_;  // guards the rest
  std::condition_variable drained_;
  std::vector<Body> parts_;
  size_t unread_bytes_ = 0;
  bool sent_ = false;
  bool reader_waits_ = false;
  std::optional<Result<>> outcome_;
  std::optional<Error> refusal_;
};

}  // namespace aspen::plugin
