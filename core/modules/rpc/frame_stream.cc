#include "core/modules/rpc/frame_stream.h"

#include "core/net/limits.h"

namespace aspen::rpc {

FrameStream::FrameStream(rt::Executor& executor, net::Stream& stream, Callbacks callbacks)
    : stream_(stream), callbacks_(std::move(callbacks)), backlog_(executor, stream, kBacklogBytesMax) {
  stream.make_patient(std::move(callbacks_.has_calls));
  stream.on_frame([this](const Bytes& bytes) {
    if (const Result<> handled = receive(bytes); !handled) close(handled.error());
  });
  stream.on_end([this] { close({Code::PROTOCOL, "the peer ended its half of the RPC stream"}); });
  stream.on_drain([this] { drain(); });
  stream.on_close(std::move(callbacks_.closed));
}

Result<> FrameStream::receive(BytesView bytes) {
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
  backlog_.flush();
  if (std::exchange(goodbye_due_, false)) send(frame::Goodbye{});
  callbacks_.writable();
}

void FrameStream::close(const Error& why) {
  stream_.reset(why.code, why.message);
}

}  // namespace aspen::rpc
