// The way from any node to the leader's admin module.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/exchange.h"
#include "core/modules/admin/protocol.h"
#include "core/modules/revocation/host.h"

namespace aspen::admin {

// Administration needs of its node what revocation does.
using Host = revocation::Host;

// Retries until the task's deadline, so the request must be idempotent.
rt::Task<Result<Outcome>> ask_leader(rt::Cx& cx, module::PeerTable& peers, Host& host, Frame request);

}  // namespace aspen::admin
