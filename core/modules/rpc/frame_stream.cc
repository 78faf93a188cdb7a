#include "core/modules/rpc/frame_stream.h"

namespace aspen::rpc {

FrameStream::FrameStream(rt::Executor& executor, net::Stream& stream, Callbacks callbacks)
    : executor_(executor),
      stream_(stream),
      callbacks_(std::move(callbacks)),
      challenge_(executor, [this] { close({Code::UNAVAILABLE, "the node stopped responding"}); }) {
  stream.on_frame([this](const Bytes& bytes) {
    if (const Result<> handled = receive(bytes); !handled) close(handled.error());
  });
  stream.on_end([this] { close({Code::PROTOCOL, "the peer ended its half of the RPC stream"}); });
  stream.on_drain([this] { drain(); });
  stream.on_close(std::move(callbacks_.closed));
}

Result<> FrameStream::receive(BytesView bytes) {
  challenge_.disarm();
  ASPEN_TRY(const Frame frame, codec::decode<Frame>(bytes, "RPC frame"));
  if (!std::holds_alternative<frame::Ping>(frame)) return callbacks_.received(frame);
  send(frame::Pong{});
  return {};
}

bool FrameStream::try_send(const Frame& frame) {
  blocked_ = blocked_ || !stream_.send(codec::encode(frame));
  return !blocked_;
}

void FrameStream::send(const Frame& frame) {
  if (try_send(frame)) return;
  // The stream consumes a frame that it refuses. Encoding again here spares the usual path a copy.
  backlog_bytes_ += sizeof(Bytes) + backlog_.emplace_back(codec::encode(frame)).size();
  stream_.set_queued(backlog_bytes_);
  if (backlog_bytes_ > kBacklogPauseBytes) stream_.pause();
}

void FrameStream::drain() {
  challenge_.disarm();  // the peer acknowledges data, and its pong may be behind the pause
  while (!backlog_.empty() && stream_.send(backlog_.front())) {
    backlog_bytes_ -= sizeof(Bytes) + backlog_.front().size();
    backlog_.pop_front();
  }
  stream_.set_queued(backlog_bytes_);
  if (backlog_bytes_ <= kBacklogPauseBytes) stream_.resume();
  blocked_ = !backlog_.empty();
  if (!blocked_ && callbacks_.writable) callbacks_.writable();
}

void FrameStream::challenge() {
  if (challenge_.armed()) return;
  send(frame::Ping{});
  challenge_.arm(executor_.now() + kChallengeTime);
}

void FrameStream::close(const Error& why) {
  stream_.reset(why.code, why.message);
}

}  // namespace aspen::rpc
