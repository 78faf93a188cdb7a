// What an Instance shares with the parts that keep state of their own: Deliveries, Quarantine, Checkpoints
// and Signer. They use the instance's public methods for the rest.
//
// Lifetime: a member of its instance, whose tasks keep it alive. Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/processor.h"
#include "core/modules/daemon/services.h"
#include "core/modules/daemon/work_queue.h"

namespace aspen::daemon {

class Instance;

class InstancePart {
 protected:
  explicit InstancePart(Instance& instance);

  // As those of Instance.
  void launch(const char* name, module::Ordered<> body);
  rt::Task<Result<>> until(rt::Cx& cx, std::function<bool()> condition);
  rt::Task<Result<>> update(rt::Cx& cx, std::function<void(Record&)> change);
  void advance();
  // The program or the store has answered.
  void note_activity();
  TimeNs now() const { return services_.node.executor.now(); }

  Instance& instance_;
  Services& services_;
  const std::string& name_;
  Storage& storage_;
  Stored& from_;
  const Owner& owner_;
  Processor& core_;
  rt::Notify& changed_;
};

}  // namespace aspen::daemon
