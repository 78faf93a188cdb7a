// One request and one reply per stream, for subprotocols whose requests are rare.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"

namespace aspen::module {

// Waits for at most `time`. Errors: CONNECTION_LOST, and those of Connection::open_stream.
rt::Task<Result<Bytes>> exchange(rt::Cx& cx, net::Connection& connection, SubprotocolId subprotocol,
                                 Bytes request, DurationNs time);
// The same on a stream that was just opened.
rt::Task<Result<Bytes>> exchange(rt::Cx& cx, net::Stream& stream, Bytes request, DurationNs time);

// Runs `handler` as a background task for each request. Its error resets the stream.
class Responder {
 public:
  using Handler = std::function<rt::Task<Result<Bytes>>(rt::Cx&, Caller, Bytes)>;
  struct Limits {
    size_t requests_per_peer;
    DurationNs request_time;
  };
  Responder(const Context& context, Limits limits, Handler handler)
      : context_(context), limits_(limits), handler_(std::move(handler)) {}

  void accept(net::Stream& stream);
  void stop() { stopped_ = true; }

 private:
  struct Request;
  rt::Task<Result<>> answer(rt::Cx& cx, std::shared_ptr<Request> request, Bytes bytes);

  Context context_;
  Limits limits_;
  Handler handler_;
  // A request counts until both its stream and its task have ended.
  std::multimap<NodeId, std::weak_ptr<Request>> requests_;
  bool stopped_ = false;
};

}  // namespace aspen::module
