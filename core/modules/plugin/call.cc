#include "core/modules/plugin/call.h"

#include "core/base/codes.h"
#include "core/base/json_field.h"

namespace aspen::plugin {

Result<> Call::send(BytesView data, bool json) {
  std::unique_lock lock(mutex_);
  if (data.size() > kBodyBytesMax) {
    refusal_.emplace(Code::LIMIT_EXCEEDED, Applied::MAYBE,
                     fmt::format("its reply is {} bytes; at most {}, so stream it in smaller parts",
                                 data.size(), kBodyBytesMax));
  } else if (const Result<> readable = json ? check_json_depth("its reply", data) : Result<>(); !readable) {
    refusal_.emplace(readable.error().code, Applied::MAYBE, readable.error().message);
  } else if (std::exchange(sent_, true) && !streams_) {
    refusal_.emplace(code::REMOTE_ERROR, "it replied twice; its manifest must declare it as a stream");
  }
  if (refusal_) return std::unexpected(*refusal_);
  drained_.wait(lock, [this] { return outcome_ || unread_bytes_ < kWindowBytes; });
  if (outcome_) return fail(Code::CANCELLED, "the call has ended");
  parts_.push_back({Bytes(data), json});
  unread_bytes_ += data.size() + kPartOverheadBytes;
  if (std::exchange(reader_waits_, false))
    loop_.post([self = shared_from_this()] { self->changed_.notify_all(); });
  return {};
}

Error Call::named(Error error) const {
  error.message = fmt::format("{}: {}", subject, error.message);
  return error;
}

void Call::finish(Result<> outcome) {
  const std::lock_guard lock(mutex_);
  if (outcome_) return;
  if (refusal_) outcome = std::unexpected(*refusal_);
  outcome_ = outcome ? Result<>() : std::unexpected(named(std::move(outcome).error()));
  drained_.notify_all();
  changed_.notify_all();
}

void Call::cancel(Error why, rt::Offload& workers) {
  if (outcome_) return;  // only this thread writes it
  finish(std::unexpected(std::move(why)));
  (void)workers.submit([stop = stop_]() mutable { stop.request_stop(); }, [] {});
  const std::lock_guard lock(mutex_);
  parts_ = {};
}

void Call::discard() {
  const std::lock_guard lock(mutex_);
  parts_ = {};
  outcome_ = Result<>();
}

rt::Task<Result<std::vector<Body>>> Call::next(rt::Cx& cx) {
  for (;;) {
    {
      const std::lock_guard lock(mutex_);
      if (!parts_.empty() || (outcome_ && *outcome_)) {
        unread_bytes_ = 0;
        drained_.notify_all();
        co_return std::exchange(parts_, {});
      }
      if (outcome_) co_return std::unexpected(outcome_->error());
      reader_waits_ = true;
    }
    if (Result<> woken = co_await changed_.wait(cx); !woken) co_return std::unexpected(named(woken.error()));
  }
}

rt::Task<Result<>> Call::finished(rt::Cx& cx) {
  while (!outcome_) {
    if (Result<> woken = co_await changed_.wait(cx); !woken) co_return std::unexpected(named(woken.error()));
  }
  co_return *outcome_;
}

}  // namespace aspen::plugin
