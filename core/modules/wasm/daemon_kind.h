// Hosts a daemon kind whose daemons are WebAssembly instances.
//
// Events are replayed after a restart or a migration, so a guest may do only what repeats exactly: its host
// calls read the event or add effects to it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/wasm/run.h"

namespace aspen::wasm {

// Answers the registration's work until it is closed.
rt::Task<Result<>> serve_daemons(rt::Cx& cx, Facilities& facilities, uint64_t registration, std::string kind,
                                 Deployment deployment);

}  // namespace aspen::wasm
