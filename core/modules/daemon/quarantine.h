// Copies an Instance's failed inputs and refused outputs to its quarantine.
//
// Invariants: an input is copied after its outcome is stored, and before a checkpoint includes it. So a
// replay finds any that is missing, and the Tally skips the others. A volatile daemon has no outcomes, and
// its quarantine can be ahead of its state. So it skips the inputs that are in its quarantine.
#pragma once

#include "core/modules/daemon/instance_part.h"

namespace aspen::daemon {

class Quarantine : InstancePart {
 public:
  explicit Quarantine(Instance& instance) : InstancePart(instance) {}

  // Begins to copy the failed inputs whose outcomes are stored.
  void consider();
  // Whether an input up to that position has yet to be copied.
  bool has_failed(uint64_t through) const;
  rt::Task<Result<>> keep(rt::Cx& cx, std::vector<Quarantined> rows);
  // Takes an input that crashed the daemon out of the log. Returns the error for its caller.
  rt::Task<Result<Error>> take_from_log(rt::Cx& cx, Suspect suspect, std::string reason);

  rt::Task<Result<>> load_kept(rt::Cx& cx);
  // `position` and `time` are those of a logged input. Requires: load_kept().
  void skip_if_kept(Input& input, uint64_t position = 0, WallNs time = 0);

 private:
  bool drops_failures() const;
  rt::Task<Result<>> keep_failed(rt::Cx& cx);

  bool keeping_ = false;  // a write is under way
  bool keeping_failed_ = false;
  // The quarantined inputs that a volatile daemon may get again. A record is its subscription, sequence and
  // time; a logged input is 0, its position and its batch's time.
  std::optional<std::set<std::tuple<uint64_t, uint64_t, WallNs>>> kept_;
};

}  // namespace aspen::daemon
