// Exporting a daemon's state, and spawning a daemon that begins with a state.
//
// The caller uploads the state as the new daemon's first checkpoint. Meanwhile the record is in phase
// `stopping` and the caller owns it under a lease: the daemon does not exist yet, and if the caller dies,
// hosts delete the rows. The host's spawn then replaces that record.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/services.h"

namespace aspen::daemon {

// Refers to a stored checkpoint.
struct Snapshot {
  static constexpr uint64_t kKind = 1;
  std::string name;
  uint64_t life = 0;
  uint64_t revision = 0;  // at which the checkpoint was current
  CheckpointId checkpoint = {};
  std::vector<Ancestor> ancestry = {};   // of that daemon
  std::optional<uint32_t> version = {};  // of the code that took it; not one of its fields
  std::optional<Subject> subject = {};   // if the daemon is signed; likewise

  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameField);
    field("life", self.life);
    field("revision", self.revision);
    field("checkpoint", self.checkpoint);
    field("ancestry", self.ancestry, {.count = kAncestorsMax});
  }
};

// Includes every event that was acknowledged before the call.
rt::Task<Result<Snapshot>> save_snapshot(rt::Cx& cx, Services& services, std::string name, uint64_t life);

// Like Control::spawn, with the program's state only: no timers, outputs or subscriptions. The first records
// the ancestry.
rt::Task<Result<Info>> spawn_from(rt::Cx& cx, Services& services, std::string name, Record record,
                                  std::optional<NodeId> on, Snapshot parent, bool wait = false);
rt::Task<Result<Info>> spawn_from(rt::Cx& cx, Services& services, std::string name, Record record,
                                  std::optional<NodeId> on, std::vector<Bytes> parts, bool wait);

}  // namespace aspen::daemon
