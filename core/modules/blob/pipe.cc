#include "core/modules/blob/pipe.h"

#include "core/modules/blob/limits.h"
#include "core/net/connection.h"

namespace aspen::blob {

rt::Task<Result<>> wait_until(rt::Cx& cx, rt::Notify& notify, TimeNs until) {
  rt::Timer timer(cx.executor(), [&notify] { notify.notify_all(); });
  if (until != kNever) timer.arm(until);
  co_return co_await notify.wait(cx);
}

std::shared_ptr<Pipe> Pipe::of(net::Stream& stream, std::shared_ptr<rt::Notify> arrived) {
  auto pipe = std::make_shared<Pipe>();
  pipe->stream_ = &stream;
  pipe->peer_ = stream.connection().peer().short_string();
  pipe->arrived_ = arrived ? std::move(arrived) : std::make_shared<rt::Notify>();
  stream.on_frame([pipe](Bytes frame) {
    if (pipe->closed_) return;
    if (pipe->frames_.size() > kWindowChunks || (pipe->stream_->incoming() && frame.size() > kChunkBytes))
      return pipe->stream_->reset(Code::PROTOCOL, "too much was sent ahead");
    pipe->frames_.push_back(std::move(frame));
    pipe->arrived_->notify_all();
  });
  stream.on_close([pipe](const Error& why) {
    const bool refused = why.code == Code::OVERLOADED || why.code == Code::UNAVAILABLE;
    pipe->stream_ = nullptr;
    pipe->closed_.emplace(refused ? why.code : Code::CONNECTION_LOST,
                          fmt::format("node {}: {}", pipe->peer_, why.message));
    pipe->arrived_->notify_all();
  });
  return pipe;
}

void Pipe::send(Bytes frame) {
  if (stream_ != nullptr && !stream_->send(std::move(frame))) stream_->reset(Code::OVERLOADED);
}

Result<std::optional<Bytes>> Pipe::take() {
  if (frames_.empty() && closed_) return std::unexpected(*closed_);
  if (frames_.empty()) return std::nullopt;
  Bytes frame = std::move(frames_.front());
  frames_.pop_front();
  return frame;
}

rt::Task<Result<Bytes>> Pipe::next(rt::Cx& cx, DurationNs patience) {
  for (const TimeNs until = cx.after(patience);;) {
    ASPEN_CO_TRY(std::optional<Bytes> frame, take());
    if (frame) co_return *std::move(frame);
    if (cx.now() >= until) co_return fail(Code::CONNECTION_LOST, "node {} did not answer", peer_);
    ASPEN_CO_CHECK(co_await wait_until(cx, *arrived_, until));
  }
}

void Pipe::end() {
  frames_.clear();
  closed_.emplace(Code::CANCELLED, "the request has ended");
  if (stream_ != nullptr && !stream_->incoming()) stream_->reset(Code::CANCELLED);
}

}  // namespace aspen::blob
