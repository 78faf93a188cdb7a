// A live migration, as its source runs it. The source takes events throughout. It also processes them,
// unless it is paused: then the target begins exactly at the checkpoint, and replays nothing.
//
//   snapshot   the program returns its state
//   transfer   the state goes to the store as a checkpoint
//   restore    the target loads it and opens the subscriptions
//   replay     the target processes the log until it has caught up
//   cutover    the target takes the next epoch in one transaction, which fences the source
//   complete   the target reads the last inputs and serves
//
// A parked source has its checkpoint already, and stores only the phases `restore` and `cutover`.
//
// To abandon a migration, the source clears its id from the record. That write and the cutover exclude each
// other, so the outcome is known even if the target never answers.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

// Whether a migration has failed through its target, so that another may succeed.
bool is_fault_of_target(const Error& error);

class Migration {
 public:
  // Requires: `source` is reserved.
  Migration(Services& services, Instance& source, const Migrate& request, bool pause);
  // The first attempt pauses if the target has another version, or this host is draining or closing.
  static bool should_pause(const Services& services, const Instance& source, const NodeId& target);

  // Moved; or Retry if the source lost the daemon otherwise. After an error the source still serves.
  // Errors: kDiverged if the target needs a pause.
  rt::Task<Result<Answer>> run(rt::Cx& cx);

 private:
  rt::Task<Result<Answer>> conclude(rt::Cx& cx, Result<> outcome);
  rt::Task<Result<>> watch_record(rt::Cx& cx);
  rt::Task<Result<>> run_phases(rt::Cx& cx);
  rt::Task<Result<>> enter(rt::Cx& cx, Phase phase);
  rt::Task<Result<>> step_target(rt::Cx& cx);
  rt::Task<Result<>> catch_up(rt::Cx& cx);
  Error explain(const Error& cause) const;

  Services& services_;
  Instance& source_;
  Storage storage_;
  Migrate request_;
  uint64_t id_;
  Phase phase_ = Phase::snapshot;
  TimeNs phase_began_ = 0;
  TimeNs paused_at_ = 0;
  bool pause_;
  bool recorded_ = false;
  Moved moved_;
};

}  // namespace aspen::daemon
