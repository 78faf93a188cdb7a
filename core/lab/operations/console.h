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
inline constexpr DurationNs kInsistTime = 120 * kSecond;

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
  // One that serves, or null.
  Machine* any_voter();

  // Deploys the application, sets it up and lets users in.
  bool open_application();
  // Waits for health, and for the last users.
  void close_application();
  // Requires: the cluster has settled.
  void audit_application();

  // Runs `command` on `machine`, or each time on any node, until it succeeds. It is a violation of `oracle`
  // if it fails with Code::INTERNAL, or still fails `patience` after the faults. False after any violation.
  bool insist(const char* oracle, const std::string& what, const VisitBody& command,
              Machine* machine = nullptr, DurationNs patience = kInsistTime);

  World& world;
  Cluster& cluster;
  Application application;
  Random random;
  DurationNs faults_mean = 0;  // the length of a period

 private:
  Result<> attempt(Machine& machine, const VisitBody& command, DurationNs time);
  void end_faults();

  FaultInjector& injector_;
  bool faulty_ = false;
};

// Errors: UNAVAILABLE with the problems.
rt::Task<Result<>> require_health(rt::Cx& cx, Visit at);

}  // namespace aspen::lab::operations
