// Gives hosts that start later their share of the daemons.
//
// A round places each daemon again, and moves it if another host of the same version is strictly better. Each
// move lowers the cost of the whole placement, so daemons do not oscillate. One host judges for all, and
// counts the moves that are under way. A daemon stays on a host that a program chose for it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/host.h"
#include "core/modules/daemon/placement/types.h"

namespace aspen::daemon {

// Of one kind, or of all that the ticket may use. Errors: NOT_FOUND (the kind), UNAVAILABLE (placement is
// frozen), PERMISSION_DENIED; that of the first move that failed.
rt::Task<Result<Rebalanced>> rebalance(rt::Cx& cx, Services& services, std::string kind);

// Runs a slow round over this host's own daemons, once the hosts have stopped changing.
class Balancer {
 public:
  Balancer(Services& services, Host& host) : services_(services), host_(host) {}

  // The rules or the other hosts changed.
  void on_change();

 private:
  bool has_surplus(const Instance& instance) const;
  rt::Task<Result<>> run(rt::Cx& cx);

  Services& services_;
  Host& host_;
  TimeNs due_ = kNever;  // of the next round
  bool running_ = false;
};

}  // namespace aspen::daemon
