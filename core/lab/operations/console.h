// What the operator's steps share: commands that are repeated until they succeed, the wait for strict health,
// and the time during which faults happen.
//
// With faults all the time a cluster is hardly ever healthy, and an operator would never take a step. So each
// step has a period of faults, and what it has not finished by then has to succeed after it.
//
// Thread safety: none.
#pragma once

#include "core/lab/fault_injector.h"
#include "core/lab/operations/application.h"
#include "core/modules/monitor/types.h"

namespace aspen::lab::operations {

inline constexpr const char* kHealthIsTrue = "health is true";

class Console {
 public:
  Console(World& world, Cluster& cluster, FaultInjector& injector);

  // Starts a period of faults and lets a part of it pass. Only `expendable`, if any, may lose its data.
  void begin_faults(std::optional<size_t> expendable = std::nullopt);
  void await_calm();
  // A member whose data all others can replace, if there is one. Requires: the cluster is healthy.
  std::optional<size_t> any_expendable();
  // Waits as `aspen health --strict` would, and then checks that nothing lacks a copy.
  bool await_health();

  // Runs `command` on `machine`, or each time on any node, until it succeeds. It is a violation of `oracle`
  // if it fails with Code::INTERNAL, or still fails long after the faults. False after any violation.
  bool insist(const char* oracle, const std::string& what, const VisitBody& command,
              Machine* machine = nullptr);

  World& world;
  Cluster& cluster;
  Application application;
  Random random;
  DurationNs faults_mean = 0;  // the length of a period

 private:
  Result<> attempt(Machine& machine, const VisitBody& command);
  void end_faults();

  FaultInjector& injector_;
  bool faulty_ = false;
};

// Errors: UNAVAILABLE with the problems.
rt::Task<Result<>> require_health(rt::Cx& cx, Visit at);

}  // namespace aspen::lab::operations
