// Requests and replies of the revocation subprotocol, each pair on a stream of its own.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/modules/revocation/protocol.h"

namespace aspen::revocation {

// Asks a connected node and waits for at most `time`. The error of an Outcome is returned as an error.
rt::Task<Result<Frame>> ask(rt::Cx& cx, module::PeerTable& peers, NodeId node, Frame request,
                            DurationNs time);

using module::Caller;

// Decodes requests, and sends a handler's error as an Outcome.
class Responder : public module::Responder {
 public:
  using Handler = std::function<rt::Task<Result<Frame>>(rt::Cx&, Caller, Frame)>;
  Responder(const module::Context& context, Handler handler);
};

}  // namespace aspen::revocation
