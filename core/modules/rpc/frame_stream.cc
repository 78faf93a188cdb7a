#include "core/modules/rpc/frame_stream.h"

#include "core/net/limits.h"

namespace aspen::rpc {
namespace {

// Null for a frame that has none.
template <typename Body>
Body* body_of(auto& frame) {
  return std::visit(
      [](auto& one) -> Body* {
        if constexpr (requires { one.body; }) return &one.body;
        return nullptr;
      },
      frame);
}

}  // namespace

FrameStream::FrameStream(rt::Executor& executor, net::Stream& stream, Callbacks callbacks, bool patient)
    : stream_(stream), callbacks_(std::move(callbacks)), backlog_(executor, stream, kBacklogBytesMax) {
  if (patient) {
    stream.make_patient(std::move(callbacks_.has_calls));
  } else {
    stream.await_while(std::move(callbacks_.has_calls));
  }
  stream.on_frame([this](Bytes bytes) {
    const Result<> handled = head_ ? receive_body(std::move(bytes)) : receive(bytes);
    if (!handled) close(handled.error());
  });
  stream.on_end([this] { close({Code::PROTOCOL, "the peer ended its half of the RPC stream"}); });
  stream.on_drain([this] { drain(); });
  stream.on_close(std::move(callbacks_.closed));
}

Result<> FrameStream::receive(BytesView bytes) {
  ASPEN_TRY(const Frame frame, codec::decode<Frame>(bytes, "RPC frame"));
  if (const auto* head = std::get_if<frame::Head>(&frame)) {
    head_ = head->frame;
    return {};
  }
  if (const auto* cancel = std::get_if<frame::Cancel>(&frame)) backlog_.withdraw(cancel->id);
  if (pings_ > 0 && std::holds_alternative<frame::Pong>(frame)) --pings_;
  if (!std::holds_alternative<frame::Ping>(frame)) return callbacks_.received(frame);
  send(frame::Pong{});
  return {};
}

Result<> FrameStream::receive_body(Bytes data) {
  const Bytes head = std::exchange(head_, std::nullopt).value_or(Bytes());
  ASPEN_TRY(Frame frame, codec::decode<Frame>(head, "RPC frame"));
  auto* body = body_of<BodyView>(frame);
  if (body == nullptr || !body->data.empty())
    return fail(Code::PROTOCOL, "an RPC head has no place for a body");
  if (data.size() > kBodyBytesMax)
    return fail(Code::PROTOCOL, "an RPC body is {} bytes; at most {}", data.size(), kBodyBytesMax);
  *body = BodyView::share(data, body->encoding);
  return callbacks_.received(frame);
}

FrameStream::Encoded FrameStream::encode(const Frame& frame) const {
  const auto* body = body_of<const BodyView>(frame);
  if (body == nullptr || !body->owner || stream_.version() < kHeadVersion) return {codec::encode(frame)};
  Frame bare = frame;
  body_of<BodyView>(bare)->data = {};
  return {codec::encode(Frame(frame::Head{codec::encode(bare)})), body->owner};
}

void FrameStream::enqueue(const Frame& frame, const rt::QueueTerms& terms) {
  Encoded encoded = encode(frame);
  std::ignore = backlog_.force(std::move(encoded.frame), terms, std::move(encoded.body));
}

bool FrameStream::try_send(const Frame& frame) {
  if (!backlog_.empty() || !stream_.writable()) return false;
  Encoded encoded = encode(frame);
  if (!stream_.offer(encoded.frame)) return false;
  if (encoded.body) backlog_.follow_with(std::move(encoded.body));
  return true;
}

void FrameStream::send(const Frame& frame) {
  if (std::holds_alternative<frame::Goodbye>(frame) && !backlog_.empty()) {
    goodbye_due_ = true;
  } else {
    enqueue(frame, {.flow = 0});
  }
}

void FrameStream::send_reply(const frame::Reply& reply, TimeNs deadline) {
  if (reply.body.data.size() <= limits::kSmallMessageBytes) return send(reply);
  enqueue(reply, {.key = reply.id, .deadline = deadline});
}

void FrameStream::ping() {
  ++pings_;
  send(frame::Ping{});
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
