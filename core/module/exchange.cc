#include "core/module/exchange.h"

#include "core/module/pipe.h"

namespace aspen::module {

rt::Task<Result<Bytes>> exchange(rt::Cx& cx, net::Connection& connection, SubprotocolId subprotocol,
                                 Bytes request, DurationNs time) {
  ASPEN_CO_TRY(net::Stream * stream, connection.open_stream(subprotocol));
  co_return co_await exchange(cx, *stream, std::move(request), time);
}

rt::Task<Result<Bytes>> exchange(rt::Cx& cx, net::Stream& stream, Bytes request, DurationNs time) {
  const std::shared_ptr<Pipe> pipe = Pipe::of(stream, {});
  const OpenPipe open(pipe.get(), EndPipe{pipe});
  ASPEN_CO_CHECK(stream.send(std::move(request)));
  const TimeNs until = cx.after(time);
  Result<Bytes> reply = co_await pipe->next(cx, time);
  // An outcome that comes together with the cancel counts.
  if (!reply && cx.cancelled()) reply = co_await pipe->next(cx, until - cx.now());
  // Whatever the code of a reset, the handler may have run.
  if (!reply && pipe->close_message()) co_return fail(Code::CONNECTION_LOST, "{}", *pipe->close_message());
  co_return reply;
}

struct Responder::Request {
  net::Stream* stream = nullptr;
  Caller caller;
  bool received = false;
  ShareHold hold = {};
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
    constexpr size_t kReplyBytes = 64u << 10;  // an estimate of what the handler collects
    Result<ShareHold> hold =
        request->stream->connection().requests.take(bytes.size() + kReplyBytes, "request bytes");
    if (!hold) return request->stream->reset(hold.error().code, hold.error().message);
    request->hold = *std::move(hold);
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
