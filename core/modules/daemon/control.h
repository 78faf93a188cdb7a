// The caller's side of one operation on a daemon: spawn, subscribe, migrate or stop.
//
// Each can be repeated safely, so it reads the record, asks the host, and starts over if the host has
// changed.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/daemons.h"
#include "core/modules/daemon/services.h"

namespace aspen::daemon {

Info describe(const std::string& name, const Stored& stored);
// Checks what a user has chosen for a new daemon.
Result<> check_spawn(const Record& record);

class Control {
 public:
  // Unless `life` is 0, it refuses a daemon that has another one.
  Control(Services& services, const std::string& name, uint64_t life = 0)
      : services_(services), name_(name), storage_(services.storage(name, life)) {}

  // Takes the kind, settings, policy and subscriptions from `record`, and its nonce unless that is 0.
  // With `wait`, it waits for a host that fits.
  rt::Task<Result<Info>> spawn(rt::Cx& cx, Record record, std::optional<NodeId> on, bool wait);
  rt::Task<Result<>> subscribe(rt::Cx& cx, std::string pattern);
  rt::Task<Result<>> follow(rt::Cx& cx, std::string log_name, uint64_t start);
  rt::Task<Result<>> retry(rt::Cx& cx, uint64_t id);
  // Without `to`, or with `or_other`, it tries further hosts if the daemon cannot start on one.
  rt::Task<Result<Migrated>> migrate(rt::Cx& cx, std::optional<NodeId> to, bool or_other = false);
  // Balancing is to leave the daemon on that host. A failure is only logged.
  rt::Task<void> pin(rt::Cx& cx, NodeId host);
  rt::Task<Result<>> stop(rt::Cx& cx);
  rt::Task<Result<Statistics>> inspect(rt::Cx& cx);
  rt::Task<Result<Certificate>> certificate(rt::Cx& cx);
  // Returns the daemon with a new checkpoint.
  rt::Task<Result<Stored>> save(rt::Cx& cx);
  // Makes this node's ticket the only author of the daemon ("") and of its subscriptions, where `wanted`.
  rt::Task<Result<>> become_author(rt::Cx& cx,
                                   std::function<bool(const Stored&, const std::string& pattern)> wanted);

 private:
  rt::Task<Result<Info>> spawn_once(rt::Cx& cx, const Record& record, std::optional<NodeId> on);
  rt::Task<Result<Migrated>> migrate_once(rt::Cx& cx, std::optional<NodeId> to);
  rt::Task<Result<Stored>> locate(rt::Cx& cx);
  rt::Task<Result<>> add_subscription(rt::Cx& cx, std::string pattern);
  // As locate(), once the host is connected. Errors: UNSUPPORTED if it lacks kKeptWorkVersion.
  rt::Task<Result<Stored>> locate_recent(rt::Cx& cx);
  // A Retry is returned after a delay.
  rt::Task<Result<Answer>> ask(rt::Cx& cx, NodeId host, Command command);
  rt::Task<Result<>> back_off(rt::Cx& cx, std::string reason);
  // Corrects an error for the attempts before it.
  template <typename T>
  Result<T> overall(Result<T> result) const {
    if (!result && maybe_applied_) result.error().applied = Applied::MAYBE;
    return result;
  }

  Services& services_;
  std::string name_;
  Storage storage_;
  rt::Backoff backoff_ = kRetries;
  bool maybe_applied_ = false;
  std::optional<NodeId> chosen_;  // the host of the current attempt
  std::set<NodeId> tried_;
  uint32_t deaths_ = 0;  // of hosts during the spawn
};

}  // namespace aspen::daemon
