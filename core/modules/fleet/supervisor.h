// Runs actor::Supervision over daemons' records: compares them with the state that it expects, turns the
// differences into its inputs, and says which records to write.
//
// An action is repeated until the records show it, so a failed write needs no handling. A new Supervisor
// starts from the records alone: it treats each member that is down as having just exited. Groups use it
// too, as one_for_one without a restart limit.
//
// Thread safety: none. Sans-I/O.
#pragma once

#include "core/modules/fleet/group_spec.h"

namespace aspen::daemon {

class Supervisor {
 public:
  struct Action {
    enum class Kind : uint8_t { start, stop, retire };  // retire: mark its exit as final
    Kind kind;
    size_t member;
  };

  // Requires: group.check() passes.
  Supervisor(const Group& group, uint64_t seed, TimeNs now);

  // Requires: `group` has the constructor's spec.
  std::vector<Action> step(const Group& group, TimeNs now);
  TimeNs next_due() const { return failure_.empty() ? core_.next_due() : kNever; }
  // Not empty once it has given up and all members are down.
  const std::string& failure() const { return failure_; }

 private:
  enum class Expect : uint8_t { down, start, starting, up, stop };
  struct Child {
    Expect expect = Expect::down;
    std::pair<uint64_t, uint64_t> handled = {};  // the life and exit count of its last known exit
    bool blocks_next = false;                    // the next start waits until it runs
  };

  void feed(const actor::Supervision::Input& input);
  // True if it gave the core an input.
  bool compare(const Group& group, size_t index);
  void exited(const Group& group, size_t index);

  actor::Supervision core_;
  std::vector<Child> children_;
  std::string failure_;
  TimeNs now_;
};

}  // namespace aspen::daemon
