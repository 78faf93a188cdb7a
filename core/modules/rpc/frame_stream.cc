#include "core/modules/rpc/frame_stream.h"

#include "core/net/limits.h"

namespace aspen::rpc {

FrameStream::FrameStream(rt::Executor& executor, net::Stream& stream, Callbacks callbacks)
    : executor_(executor),
      stream_(stream),
      callbacks_(std::move(callbacks)),
      challenge_(executor,
                 [this] {
                   // The ping or the pong may be behind a large frame.
                   if (progress() - challenged_progress_ > limits::kSmallMessageBytes) return challenge();
                   close({Code::UNAVAILABLE, "the node stopped responding"});
                 }),
      backlog_(executor, stream, kBacklogBytesMax) {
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
  if (const auto* cancel = std::get_if<frame::Cancel>(&frame)) backlog_.withdraw(cancel->id);
  if (!std::holds_alternative<frame::Ping>(frame)) return callbacks_.received(frame);
  send(frame::Pong{});
  return {};
}

bool FrameStream::try_send(const Frame& frame) {
  return backlog_.empty() && stream_.writable() && stream_.send(codec::encode(frame));
}

void FrameStream::send(const Frame& frame) {
  if (std::holds_alternative<frame::Goodbye>(frame) && !backlog_.empty()) {
    goodbye_due_ = true;
  } else {
    std::ignore = backlog_.force(codec::encode(frame), {.flow = 0});
  }
}

void FrameStream::send_reply(const frame::Reply& reply, TimeNs deadline) {
  if (reply.body.data.size() <= limits::kSmallMessageBytes) return send(reply);
  std::ignore = backlog_.force(codec::encode(Frame(reply)), {.key = reply.id, .deadline = deadline});
}

void FrameStream::drain() {
  challenge_.disarm();  // the peer acknowledges data, and its pong may be behind the pause
  backlog_.flush();
  if (std::exchange(goodbye_due_, false)) send(frame::Goodbye{});
  callbacks_.writable();
}

void FrameStream::challenge() {
  if (challenge_.armed()) return;
  send(frame::Ping{});
  challenged_progress_ = progress();
  challenge_.arm(executor_.now() + kChallengeTime);
}

void FrameStream::close(const Error& why) {
  stream_.reset(why.code, why.message);
}

}  // namespace aspen::rpc
