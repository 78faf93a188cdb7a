// Requests and replies of the revocation subprotocol, each pair on a stream of its own.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/peer_table.h"
#include "core/revocation/protocol.h"

namespace aspen::revocation {

// Asks a connected node and waits for at most `time`. The error of an Outcome is returned as an error.
rt::Task<Result<Frame>> ask(rt::Cx& cx, module::PeerTable& peers, NodeId node, Frame request,
                            DurationNs time);

struct Caller {
  NodeId node;
  crypto::Membership ticket;
};

// Runs `handler` as a background task for each request.
class Responder {
 public:
  using Handler = std::function<rt::Task<Result<Frame>>(rt::Cx&, Caller, Frame)>;
  Responder(const module::Context& context, Handler handler)
      : context_(context), handler_(std::move(handler)) {}

  void accept(net::Stream& stream);
  void stop() { stopped_ = true; }

 private:
  struct Request;
  rt::Task<Result<>> answer(rt::Cx& cx, std::shared_ptr<Request> request, Bytes bytes);

  module::Context context_;
  Handler handler_;
  // A request counts until both its stream and its task have ended.
  std::multimap<NodeId, std::weak_ptr<Request>> requests_;
  bool stopped_ = false;
};

}  // namespace aspen::revocation
