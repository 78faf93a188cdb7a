#include "core/module/exchange.h"

#include "core/rt/oneshot.h"

namespace aspen::module {

rt::Task<Result<Bytes>> exchange(rt::Cx& cx, net::Connection& connection, SubprotocolId subprotocol,
                                 Bytes request, DurationNs time) {
  const NodeId node = connection.peer();
  struct Pending {
    net::Stream* stream = nullptr;
    rt::Oneshot<Result<Bytes>> reply;
  };
  const auto pending = std::make_shared<Pending>();
  ASPEN_CO_TRY(pending->stream, connection.open_stream(subprotocol));
  pending->stream->on_frame([pending](Bytes frame) { pending->reply.set(std::move(frame)); });
  pending->stream->on_close([pending](const Error& why) {
    pending->stream = nullptr;
    pending->reply.set(fail(Code::CONNECTION_LOST, "{}", why.message));
  });
  if (Result<> sent = pending->stream->send(std::move(request)); !sent)
    pending->reply.set(std::unexpected(sent.error()));
  rt::Timer timer(cx.executor(), [&] {
    pending->reply.set(fail(Code::CONNECTION_LOST, "node {} did not answer", node.short_string()));
  });
  timer.arm(cx.after(time));
  Result<Result<Bytes>> bytes = co_await pending->reply.recv(cx);
  if (pending->stream != nullptr) pending->stream->reset(Code::CANCELLED);
  ASPEN_CO_CHECK(bytes);
  co_return *std::move(bytes);
}

struct Responder::Request {
  net::Stream* stream = nullptr;
  Caller caller;
  bool received = false;
};

void Responder::accept(net::Stream& stream) {
  const net::Connection& connection = stream.connection();
  std::erase_if(requests_, [](const auto& one) { return one.second.expired(); });
  if (requests_.count(connection.peer()) >= limits_.requests_per_peer) return stream.reset(Code::OVERLOADED);
  const auto request =
      std::make_shared<Request>(Request{&stream, {connection.peer(), connection.membership()}});
  requests_.emplace(connection.peer(), request);
  stream.on_close([request](const Error&) { request->stream = nullptr; });
  stream.on_frame([this, request](Bytes bytes) {
    if (stopped_) return request->stream->reset(Code::SHUTDOWN);
    if (std::exchange(request->received, true)) return request->stream->reset(Code::PROTOCOL);
    context_.background.spawn(
        "request",
        [this, request, bytes = std::move(bytes)](rt::Cx& cx) mutable {
          return answer(cx, request, std::move(bytes));
        },
        context_.executor.now() + limits_.request_time);
  });
}

rt::Task<Result<>> Responder::answer(rt::Cx& cx, std::shared_ptr<Request> request, Bytes bytes) {
  Result<Bytes> reply = co_await handler_(cx, request->caller, std::move(bytes));
  if (request->stream == nullptr) co_return Result<>();
  if (!reply) {
    request->stream->reset(reply.error().code, reply.error().message);
  } else if (!request->stream->send(*std::move(reply))) {
    request->stream->reset(Code::OVERLOADED);
  }
  co_return Result<>();
}

}  // namespace aspen::module
