// A live migration, as its source runs it. The source serves throughout.
//
//   snapshot   the program returns its state
//   transfer   the state goes to the store as a checkpoint
//   restore    the target loads it and opens the subscriptions
//   replay     the target processes the log until it has caught up
//   cutover    the target takes the next epoch in one transaction, which fences the source
//   complete   the target reads the last inputs and serves
//
// To abandon a migration, the source clears its id from the record. That write and the cutover exclude each
// other, so the outcome is known even if the target never answers.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/daemon/instance.h"

namespace aspen::daemon {

class Migration {
 public:
  // Requires: `source` is reserved.
  Migration(Services& services, Instance& source, const Migrate& request);

  // Moved; or Retry if the source lost the daemon otherwise. After an error the source still serves.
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
  bool recorded_ = false;
  Moved moved_;
};

}  // namespace aspen::daemon
