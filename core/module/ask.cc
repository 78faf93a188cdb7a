#include "core/module/ask.h"

#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/rt/oneshot.h"
#include "core/rt/timeout.h"

namespace aspen::module {

rt::Task<Result<Bytes>> ask(rt::Cx& cx, PeerTable& peers, NodeId node, SubprotocolId subprotocol,
                            uint32_t version, Bytes request, DurationNs time) {
  Result<Bytes> reply = co_await rt::timeout(cx, time, [&](rt::Cx& task) -> rt::Task<Result<Bytes>> {
    ASPEN_CO_TRY(net::Connection * connection, co_await peers.connect(task, node));
    if (connection->version(subprotocol) < version)
      co_return fail(Code::UNSUPPORTED, "member {} runs an older release; upgrade it", node.short_string());
    co_return co_await exchange(task, *connection, subprotocol, std::move(request), time);
  });
  if (reply || reply.error().code == Code::UNSUPPORTED) co_return reply;
  co_return fail(Code::UNAVAILABLE, "member {} does not answer: {}", node.short_string(),
                 reply.error().message);
}

rt::Task<Result<>> audit(rt::Cx& cx, Audit& log, Caller caller, AuditEvent event) {
  const auto noted = std::make_shared<rt::Oneshot<bool>>();
  log.note(caller, std::move(event), [noted] { noted->set(true); });
  (void)co_await noted->recv(cx);
  co_return Result<>();
}

}  // namespace aspen::module
