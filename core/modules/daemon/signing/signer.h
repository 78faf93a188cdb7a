// Gets the assignment of a signed daemon's Instance, and signs with it. Outputs wait for the assignment;
// events do not.
#pragma once

#include "core/modules/daemon/instance_part.h"

namespace aspen::daemon {

// Makes it a signed daemon. Errors: LIMIT_EXCEEDED.
Result<> mark_signed(const std::string& name, Record& record, rt::Env& env);

class Signer : InstancePart {
 public:
  explicit Signer(Instance& instance) : InstancePart(instance) {}

  // Only the first call has an effect.
  void claim_assignment(std::function<void()> on_stored);
  bool awaits_assignment() const { return assignment_.empty() && from_.record.policy.is_signed(); }
  // For the first `count` outputs. Empty unless the daemon is signed.
  std::vector<Bytes> seal(const std::list<Output>& outputs, size_t count) const;
  // None unless it has its assignment and has replayed its log.
  std::optional<Summary> summary() const;

 private:
  bool claimed_ = false;
  uint64_t inherited_ = 0;  // the end of the log at that time
  Bytes assignment_;        // its digest, once it is stored
};

}  // namespace aspen::daemon
