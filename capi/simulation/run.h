// One run of a test: a world with a formed cluster, the hosts of the program, and the program's clock.
//
// That clock is the world's plus the idle time that was skipped (idle.h). It moves only in advance(), which
// returns as soon as the program has been handed something. So the program's work takes no virtual time.
//
// Thread safety: under `mutex`, except where noted.
#pragma once

#include <map>
#include <mutex>

#include "capi/simulation/aims.h"
#include "capi/simulation/faults.h"
#include "capi/simulation/gate.h"
#include "capi/simulation/hosted_node.h"
#include "capi/simulation/idle.h"
#include "capi/simulation/leaks.h"
#include "capi/simulation/limits.h"
#include "capi/simulation/search.h"
#include "capi/simulation/timeline.h"
#include "capi/simulation/waiters.h"

namespace aspen::simulation {

struct RunOptions {
  uint32_t members = 3;
  DurationNs busy_max = kBusyDefault;
  bool scheduled = false;  // this and the next as in aspen_sim_options_t
  bool unordered = false;
  Defaults defaults = {};
};

// What fails as one: the test, a member, or a program with all nodes that it opens.
struct Host {
  // A machine runs one node at a time. Its disk is that node's directory.
  struct Slot {
    std::string dir;
    std::string listen;
    std::unique_ptr<lab::Machine> machine;
    std::shared_ptr<HostedNode> node;  // the latest; null on a member
  };

  std::string name;
  std::vector<Slot> slots = {};
  uint64_t starts = 1;
  bool down = false;
  bool paused = false;
  bool disk_full = false;
  double disk_slowness = 1;
};

class Run {
 public:
  // Forms the cluster. Requires: there is no other world, and no real node.
  Run(const RunOptions& options, const Trial& trial);

  // These work on any thread, without the lock.
  TimeNs now() const { return now_; }
  WallNs epoch() const { return epoch_; }
  uint64_t seed() const { return seed_; }
  const std::string& ticket() const { return ticket_; }
  const RunOptions& options() const { return options_; }
  bool stopped() const { return stopped_; }
  void post(std::move_only_function<void()> work, bool waits = false);
  void completed() { handed_ = true; }
  // These two take the lock. As Waiters::wait.
  bool wait(const std::function<bool()>& ready, DurationNs timeout);
  void await_close(HostedNode& node);

  void take_inputs();
  // As aspen_sim_advance and aspen_sim_skip.
  void advance(TimeNs until);
  DurationNs skip(DurationNs most);
  DurationNs skipped() const { return skipped_; }
  // Within an event of the world, now() lags until this.
  void read_clock() { now_ = world_->now() - formed_ + skipped_; }
  void at(TimeNs time, std::function<void()> action) { agenda_.emplace(time, std::move(action)); }

  void fail(std::string_view reason);
  bool failed() const { return !failure_.empty(); }
  // Fails, and ends all nodes.
  void stop(std::string_view reason);
  // Ends all nodes.
  void stop_all(const std::string& why);
  // Destroys the world. Requires: stopped.
  Outcome end();
  std::string trace();

  void note(uint32_t host, std::string_view kind, std::string_view text, DurationNs lasted = 0);
  void called(uint32_t host, const char* name, const Result<>& outcome, TimeNs began);

  Result<uint32_t> add_host(const std::string& name);
  std::deque<Host>& hosts() { return hosts_; }
  bool is_member(uint32_t host) const { return host >= 1 && host <= options_.members; }
  uint32_t leader();
  // The program's nodes that have not closed.
  std::vector<HostedNode*> nodes();
  // Starts a machine for the node. Errors: SHUTDOWN, IN_USE, LIMIT_EXCEEDED.
  Result<lab::Machine*> place(const std::shared_ptr<HostedNode>& node);
  void crash(uint32_t host, const std::string& why);
  void restart(uint32_t host);
  // Requires: not ended.
  lab::World& world() { return *world_; }

  std::mutex mutex;
  lab::Random random;  // the program's
  Faults faults;
  Aims aims{*this};
  Gate gate;
  Leaks leaks{*this};

 private:
  struct Input {
    std::move_only_function<void()> work;
    int thread;
    bool waits;
  };

  void form();
  Host::Slot& add_slot(uint32_t host, std::string dir, std::string listen);
  void start(uint32_t host, lab::Machine& machine, node::NodeOptions options);
  void start_member(uint32_t host);
  void supervise(uint64_t round);
  std::string describe_calls();

  const RunOptions options_;
  const uint64_t seed_;
  std::optional<lab::World> world_;
  std::deque<Host> hosts_;
  std::string ticket_;
  TimeNs formed_ = 0;  // by the world's clock
  WallNs epoch_ = 0;
  DurationNs skipped_ = 0;
  std::atomic<TimeNs> now_ = 0;
  std::atomic<bool> handed_ = false;
  std::atomic<bool> stopped_ = false;
  std::multimap<TimeNs, std::function<void()>> agenda_;
  uint32_t leader_ = 0;
  std::string failure_;
  std::string trace_;  // once it has ended
  Timeline timeline_;
  Idle idle_{*this};
  Waiters waiters_{*this};

  std::mutex inbox_mutex_;
  std::vector<Input> inbox_;
  std::atomic<bool> has_input_ = false;
};

}  // namespace aspen::simulation
