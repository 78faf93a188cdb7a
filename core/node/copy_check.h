// Refuses to start a copy of a running member's directory. Both would vote and acknowledge as one member.
//
// DIR/last-run records the member's address and where its directory was (boot, device, inode). A directory
// found elsewhere was copied, moved or restored, which look alike on disk. The check therefore dials the
// recorded address, and refuses only if the member's key answers there.
//
// Thread safety: the engine thread. Blocks on the disk.
#pragma once

#include <string>

#include "core/group/platform.h"
#include "core/rt/cx.h"
#include "core/rt/task.h"

namespace aspen::node {

// Waits up to a second for an answer. Errors: IN_USE, and those of opening the directory.
rt::Task<Result<>> refuse_copy(rt::Cx& cx, Platform& platform, std::string dir);

// A failure is only logged, because a member has to start on a full disk.
void record_run(const std::string& dir, const std::string& address);

}  // namespace aspen::node
