// The configuration with which a survivor restarts its group (Core::force_sole_voter).
#pragma once

#include "core/base/limits.h"
#include "core/raft/types.h"

namespace aspen::raft {

// All others count as removed, so that none of them comes back with its old log.
inline Config sole_voter_of(const Config& before, const Member& self) {
  Config alone{.members = {self}};
  for (const auto* half : {&before.members, &before.leaving}) {
    for (const Member& one : *half) {
      if (one.node != self.node && alone.removed.size() < limits::kMembersMax)
        alone.removed.push_back({one.peer, one.node});
    }
  }
  return alone;
}

}  // namespace aspen::raft
