#include "core/module/pipe.h"

#include "core/net/limits.h"

namespace aspen::module {

std::shared_ptr<Pipe> Pipe::of(net::Stream& stream, Limits limits, std::shared_ptr<rt::Notify> arrived) {
  auto pipe = std::make_shared<Pipe>();
  pipe->stream_ = &stream;
  pipe->peer_ = stream.connection().peer().short_string();
  pipe->arrived_ = arrived ? std::move(arrived) : std::make_shared<rt::Notify>();
  stream.on_frame([pipe, limits](Bytes frame) {
    if (pipe->closed_) return;
    if (pipe->frames_.size() > limits.frames_ahead ||
        (pipe->stream_->incoming() && frame.size() > limits.request_frame_bytes))
      return pipe->stream_->reset(Code::PROTOCOL, "too much was sent ahead");
    pipe->frames_.push_back(std::move(frame));
    pipe->arrived_->notify_all();
  });
  stream.on_close([pipe](const Error& why) {
    const bool refused = why.code == Code::OVERLOADED || why.code == Code::UNAVAILABLE;
    pipe->stream_ = nullptr;
    pipe->close_message_ = why.message;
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
  for (TimeNs until = cx.after(patience);;) {
    ASPEN_CO_TRY(std::optional<Bytes> frame, take());
    if (frame) co_return *std::move(frame);
    if (cx.now() >= until && has_advanced()) until = cx.after(patience);
    if (cx.now() >= until) co_return fail(Code::CONNECTION_LOST, "node {} did not answer", peer_);
    ASPEN_CO_CHECK(co_await wait_until(cx, *arrived_, until));
  }
}

bool Pipe::has_advanced() {
  if (stream_ == nullptr) return false;
  const uint64_t before = std::exchange(progress_, stream_->progress());
  return progress_ - before > limits::kSmallMessageBytes;
}

void Pipe::end() {
  frames_.clear();
  closed_.emplace(Code::CANCELLED, "the request has ended");
  if (stream_ != nullptr && !stream_->incoming()) stream_->reset(Code::CANCELLED);
}

}  // namespace aspen::module
