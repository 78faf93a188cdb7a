#include "core/modules/revocation/exchange.h"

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
  ASPEN_CO_TRY(const Bytes bytes,
               co_await module::exchange(cx, *connection, module::kRevocation, codec::encode(request), time));
  if (ASPEN_BUGGIFY("revocation-reply-lost")) co_return fail(Code::CONNECTION_LOST, "the reply was lost");
  ASPEN_CO_TRY(Frame reply, codec::decode<Frame>(bytes, "revocation reply"));
  if (const auto* outcome = std::get_if<Outcome>(&reply); outcome != nullptr && outcome->error)
    co_return std::unexpected(*outcome->error);
  co_return reply;
}

Responder::Responder(const module::Context& context, Handler handler)
    : module::Responder(
          context, {kStreamsPerPeerMax, kRequestTime},
          [handler = std::move(handler)](rt::Cx& cx, Caller caller, Bytes bytes) -> rt::Task<Result<Bytes>> {
            Result<Frame> frame = codec::decode<Frame>(bytes, "revocation request");
            if (frame) frame = co_await handler(cx, std::move(caller), *std::move(frame));
            co_return frame ? codec::encode(*frame) : codec::encode(Outcome{frame.error()});
          }) {}

}  // namespace aspen::revocation
