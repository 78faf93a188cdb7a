// A node's leases for claims: one per ttl, granted on demand, renewed while in use and revoked when idle.
//
// A lease that was given up is never used again.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/lease.h"
#include "core/module/module.h"
#include "core/rt/event.h"

namespace aspen::coord {

// Uses an event as a condition variable.
inline void notify_all(rt::Event& event) {
  event.set();
  event.reset();
}

struct SharedLease {
  SharedLease(module::SystemStore& store, module::LeaseOptions options)
      : ttl(options.ttl), renewer(store, options) {}

  DurationNs ttl;
  module::Lease renewer;
  TimeNs valid_until = kNever;  // until it is ready
  bool requested = false;       // since the last renewal
  bool ended = false;
  std::optional<Error> failure;          // of the grant
  rt::Event settled;                     // it is ready or has ended
  std::map<uint64_t, rt::Event*> users;  // notified when it ends
};

class LeasePool {
 public:
  explicit LeasePool(const module::Context& context) : context_(context) {}

  // Errors: INVALID_ARGUMENT, OVERLOADED, and the store's.
  rt::Task<Result<std::shared_ptr<SharedLease>>> get(rt::Cx& cx, DurationNs ttl);
  // Reads the clock, because timers are late after a pause of the process.
  bool is_lost(SharedLease& lease);
  // Stops renewing it.
  void lose(SharedLease& lease);
  // Revokes all leases if the cluster replies promptly; otherwise they expire.
  rt::Task<Result<>> close(rt::Cx& cx);

  size_t size() const { return leases_.size(); }
  size_t users() const;
  uint64_t lost() const { return lost_; }

 private:
  rt::Task<Result<>> keep(rt::Cx& cx, std::shared_ptr<SharedLease> lease);
  rt::Task<Result<>> renew(rt::Cx& cx, SharedLease& lease);

  const module::Context context_;
  std::map<DurationNs, std::shared_ptr<SharedLease>> leases_;
  uint64_t lost_ = 0;
  bool closed_ = false;
};

}  // namespace aspen::coord
