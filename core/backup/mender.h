// Replaces a member's damaged copy of the default store, while the member keeps its log and its vote.
//
// The new state is made beside the old one. It comes from the member's own log if that has every entry, and
// otherwise from another member, as for a backup. The old state goes only when the new one is complete, so a
// failed attempt costs nothing.
//
// Thread safety: none; the engine thread. The exchange of the two states blocks it.
#pragma once

#include "core/backup/backups.h"

namespace aspen::node {

class Mender {
 public:
  // All outlive it. `cache_bytes` is as for Home::open_state.
  Mender(Replica& replica, Backups& backups, Home& home, size_t cache_bytes)
      : replica_(replica), backups_(backups), home_(home), cache_bytes_(cache_bytes) {}

  // Until cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);

 private:
  bool rebuilds() const { return replica_.can_rebuild() && !replica_.scrubber().is_outvoted(); }
  rt::Task<Result<>> mend(rt::Cx& cx);
  rt::Task<Result<>> make_copy(rt::Cx& cx);
  rt::Task<Result<>> replay(rt::Cx& cx, kv::StateMachine& copy);
  rt::Task<Result<>> fetch(rt::Cx& cx, kv::StateMachine& copy, FrameInbox& chunks);
  rt::Task<Result<>> exchange(rt::Cx& cx, bool skips_entries);

  Replica& replica_;
  Backups& backups_;
  Home& home_;
  const size_t cache_bytes_;
};

}  // namespace aspen::node
