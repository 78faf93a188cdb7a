// Two things that operations on members wait for.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/roles.h"

namespace aspen::module {

// Connects, and exchanges one request for its reply, within `time`. Errors: UNSUPPORTED if the node lacks
// that version of the subprotocol; else UNAVAILABLE.
rt::Task<Result<Bytes>> ask(rt::Cx& cx, PeerTable& peers, NodeId node, SubprotocolId subprotocol,
                            uint32_t version, Bytes request, DurationNs time);
// Audit::note.
rt::Task<Result<>> audit(rt::Cx& cx, Audit& log, Caller caller, AuditEvent event);

}  // namespace aspen::module
