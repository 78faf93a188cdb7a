// A lease of the system keyspace that this node renews, and the time until which it certainly holds.
//
// Errors: those of SystemStore.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/system_store.h"
#include "core/rt/notify.h"

namespace aspen::module {

// A lease counts from when its renewal was requested, less an eighth for clock drift, so that its holder
// gives it up before the leader does (Gray and Cheriton, "Leases", 1989).
constexpr TimeNs lease_end(TimeNs requested, DurationNs ttl) {
  return requested + ttl - (ttl / 8);
}

struct LeaseOptions {
  DurationNs ttl = 0;
  DurationNs period = ttl / 4;  // between renewals
  bool for_steps = false;       // as SystemStore::grant_for_steps
};

class Lease {
 public:
  Lease(SystemStore& store, LeaseOptions options) : store_(store), options_(options) {}

  // Renews the lease, and replaces it if it expires, until cancelled.
  rt::Task<Result<>> keep(rt::Cx& cx);
  // One step of keep(), to repeat at due(). After NOT_FOUND, the next call grants a new lease.
  rt::Task<Result<>> renew(rt::Cx& cx);
  // Waits until there is a lease.
  rt::Task<Result<kv::LeaseId>> get(rt::Cx& cx);
  // Frees its keys at once. If that takes longer than `time_max`, the lease is left to expire.
  rt::Task<Result<>> revoke(rt::Cx& cx, DurationNs time_max = kSecond);

  // 0: there is none.
  kv::LeaseId id() const { return id_; }
  TimeNs due() const { return requested_ + options_.period; }
  TimeNs end() const { return lease_end(requested_, options_.ttl); }
  // Whether that lease has certainly not expired.
  bool holds(kv::LeaseId id, TimeNs now) const { return id != 0 && id == id_ && now < end(); }

 private:
  SystemStore& store_;
  const LeaseOptions options_;
  kv::LeaseId id_ = 0;
  TimeNs requested_ = 0;  // the last renewal that succeeded
  rt::Notify granted_;
};

}  // namespace aspen::module
