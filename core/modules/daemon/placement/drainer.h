// Moves daemons off this host: all of them while it is draining, and those of a registration that closes.
//
// The host does the work, so a drain continues when the operator's command ends, and includes a daemon that
// arrives late.
//
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/modules/daemon/host.h"

namespace aspen::daemon {

class Drainer {
 public:
  Drainer(Services& services, Host& host)
      : services_(services), host_(host), retry_(services.node.executor, [this] { sweep(); }) {}

  // The rules or the other hosts changed.
  void on_change();
  // The daemon's record changed.
  void on_record(const std::string& name);
  // Saves the registration's daemons, moves them, shuts down those that cannot move, and then removes it.
  void retire(uint64_t registration);
  // Waits until no registration of the kind is retiring. Ending one early would lose volatile state.
  rt::Task<Result<>> wait_retired(rt::Cx& cx, std::string kind);
  // Retires all registrations and waits for that.
  rt::Task<Result<>> hand_over(rt::Cx& cx);
  // Answers a Probe.
  Report report(const std::string& name) const;
  bool must_leave(const Instance& instance) const;
  void stop() { retry_.disarm(); }

 private:
  bool draining() const;
  bool has_crashed(const std::string& kind) const;
  rt::Task<Result<>> await_restarts(rt::Cx& cx);
  void sweep();
  void enqueue(const std::string& name);
  void start_moves();
  rt::Task<Result<>> work(rt::Cx& cx, std::string name);
  rt::Task<Result<>> shut_down(rt::Cx& cx, std::shared_ptr<Instance> instance);
  // Parks the kind's daemons; with `again`, those that are parked and have work.
  rt::Task<Result<>> park(rt::Cx& cx, std::string kind, bool again);
  // Waits while the kind's daemons that are leaving make progress.
  rt::Task<Result<>> wait_for_kind(rt::Cx& cx, const std::string& kind);
  rt::Task<Result<>> finish_retiring(rt::Cx& cx, std::string kind);
  rt::Task<Result<>> move(rt::Cx& cx, std::shared_ptr<Instance> instance);

  Services& services_;
  Host& host_;
  std::deque<std::string> queue_;
  std::set<std::string> pending_;  // queued or moving
  std::map<std::string, Error> obstacles_;
  size_t moves_ = 0;  // without those of hung daemons
  size_t small_moves_max_ = kMovesMax;
  std::set<std::string> preparing_;  // retiring kinds that wait for news of other hosts, or for checkpoints
  size_t retiring_ = 0;
  TimeNs progress_at_ = 0;
  rt::Backoff backoff_{kRecheckPeriod, kRestartDelayMax};
  rt::Timer retry_;
  rt::Notify changed_;
};

}  // namespace aspen::daemon
