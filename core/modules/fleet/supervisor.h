// Runs actor::Supervision over daemons' records: compares them with the state that it expects, turns the
// differences into its inputs, and says which records to write.
//
// An action is repeated until the records show it, so a failed write needs no handling. A new Supervisor
// starts from the records alone: it treats each member that is down as having just exited. Groups use it
// too, as one_for_one without a restart limit.
//
// A nested supervisor is a child with a Supervisor of its own. It has started once its children have, it ends
// by shutting them down, and giving up is its exit.
//
// The outermost supervisor gives up for good, so it does not count what a bad message has caused.
//
// Thread safety: none. Sans-I/O.
#pragma once

#include "core/modules/fleet/tree.h"

namespace aspen::daemon {

class Supervisor {
 public:
  struct Action {
    enum class Kind : uint8_t {
      start,
      stop,
      retire,  // mark its exit as final
      ask,     // to shut down; not repeated
      force,   // stop it, because its shutdown time is over
      renew,   // mark a job that has succeeded as shut down, so that it restarts with its siblings
    };
    Kind kind;
    size_t member;
  };

  // Requires: group.check() passes. `excuses_messages`: a crash that a message caused does not count.
  Supervisor(const Group& group, uint64_t seed, TimeNs now, bool excuses_messages = true);

  // Requires: `group` has the constructor's spec, but for children that its Tree has gained or lost.
  std::vector<Action> step(const Group& group, TimeNs now);
  TimeNs next_due() const;
  // Not empty once it has given up and all members are down.
  const std::string& failure() const { return failure_; }

 private:
  enum class Expect : uint8_t { down, start, starting, up, ask, asked, stop };
  struct Child {
    std::string name;
    Expect expect = Expect::down;
    std::pair<uint64_t, uint64_t> handled = {};  // the life and exit count of its last known exit
    bool blocks_next = false;                    // the next start waits until it runs
    bool has_started = false;
    bool removing = false;
    bool renews = false;                      // a restart includes it, so its jobs run again
    std::unique_ptr<Supervisor> nested = {};  // unless it is down
  };

  Supervisor(const actor::SupervisionOptions& options, uint64_t key, uint64_t seed, TimeNs now)
      : core_(options, {}, seed), strategy_(options.strategy), key_(key), seed_(seed), now_(now) {}

  // Its children restart together.
  bool is_grouped() const { return strategy_ != actor::Strategy::one_for_one; }
  void feed(const actor::Supervision::Input& input);
  void add(const Group& group, const Slot& slot, bool blocks_next);
  void nest(const Slot& slot);
  void mark_started(uint64_t key);
  // Takes over children that may be running.
  void adopt(const Group& group, const Layout& layout);
  void follow_spec(const Group& group, const Layout& layout);
  // Feeds the core until the records tell it nothing new.
  void settle(const Group& group, const Layout& layout);
  // These are true if they gave the core an input.
  bool compare(const Group& group, const Slot& slot);
  bool compare_nested(const Group& group, const Layout& layout, const Slot& slot);
  void exited(const Group& group, const Slot& slot);
  void renew_with(uint64_t failed);
  void collect(const Group& group, const Layout& layout, std::vector<Action>& actions);

  actor::Supervision core_;
  actor::Strategy strategy_;
  uint64_t key_;  // of its node; 0: the root
  uint64_t seed_;
  TimeNs now_;
  std::map<uint64_t, Child> children_;  // by key
  bool has_children_ = false;           // it has had some, so further ones were added while it ran
  bool excuses_messages_ = false;       // only the outermost one may
  bool by_message_ = false;             // a message caused the latest exit that it counted
  bool finished_ = false;
  std::string failure_;
};

// Whether a member that is not alive is to be started again.
bool should_restart(const Group& group, size_t index);

}  // namespace aspen::daemon
