#include "core/revocation/exchange.h"

namespace aspen::revocation {

rt::Task<Result<Frame>> ask(rt::Cx& cx, module::PeerTable& peers, NodeId node, Frame request,
                            DurationNs time) {
  net::Connection* connection = peers.find(node);
  if (connection == nullptr)
    co_return fail(Code::UNAVAILABLE, "node {} is not connected", node.short_string());
  if (!connection->version(module::kRevocation)) {
    co_return fail(Code::UNSUPPORTED, "node {} runs a release without revocation; upgrade it",
                   node.short_string());
  }
  struct Pending {
    net::Stream* stream = nullptr;
    rt::Oneshot<Result<Bytes>> reply;
  };
  const auto pending = std::make_shared<Pending>();
  ASPEN_CO_TRY(pending->stream, connection->open_stream(module::kRevocation));
  pending->stream->on_frame([pending](Bytes frame) { pending->reply.set(std::move(frame)); });
  pending->stream->on_close([pending](const Error& why) {
    pending->stream = nullptr;
    pending->reply.set(fail(Code::CONNECTION_LOST, "{}", why.message));
  });
  if (Result<> sent = pending->stream->send(codec::encode(request)); !sent)
    pending->reply.set(std::unexpected(sent.error()));
  rt::Timer timer(cx.executor(), [&] {
    pending->reply.set(fail(Code::CONNECTION_LOST, "node {} did not answer", node.short_string()));
  });
  timer.arm(cx.after(time));
  Result<Result<Bytes>> bytes = co_await pending->reply.recv(cx);
  if (pending->stream != nullptr) pending->stream->reset(Code::CANCELLED);
  ASPEN_CO_CHECK(bytes);
  ASPEN_CO_CHECK(*bytes);
  ASPEN_CO_TRY(Frame reply, codec::decode<Frame>(**bytes, "revocation reply"));
  if (const auto* outcome = std::get_if<Outcome>(&reply); outcome != nullptr && outcome->error)
    co_return std::unexpected(*outcome->error);
  co_return reply;
}

struct Responder::Request {
  net::Stream* stream = nullptr;
  Caller caller;
  bool received = false;
};

void Responder::accept(net::Stream& stream) {
  const net::Connection& connection = stream.connection();
  std::erase_if(requests_, [](const auto& one) { return one.second.expired(); });
  if (requests_.count(connection.peer()) >= kStreamsPerPeerMax) return stream.reset(Code::OVERLOADED);
  const auto request =
      std::make_shared<Request>(Request{&stream, {connection.peer(), connection.membership()}});
  requests_.emplace(connection.peer(), request);
  stream.on_close([request](const Error&) { request->stream = nullptr; });
  stream.on_frame([this, request](Bytes bytes) {
    if (stopped_) return request->stream->reset(Code::SHUTDOWN);
    if (std::exchange(request->received, true)) return request->stream->reset(Code::PROTOCOL);
    context_.background.spawn(
        "revocation request",
        [this, request, bytes = std::move(bytes)](rt::Cx& cx) mutable {
          return answer(cx, request, std::move(bytes));
        },
        context_.executor.now() + kRequestTime);
  });
}

rt::Task<Result<>> Responder::answer(rt::Cx& cx, std::shared_ptr<Request> request, Bytes bytes) {
  Result<Frame> frame = codec::decode<Frame>(bytes, "revocation request");
  if (frame) frame = co_await handler_(cx, request->caller, *std::move(frame));
  if (request->stream == nullptr) co_return Result<>();
  if (!request->stream->send(frame ? codec::encode(*frame) : codec::encode(Outcome{frame.error()})))
    request->stream->reset(Code::OVERLOADED);
  co_return Result<>();
}

}  // namespace aspen::revocation
