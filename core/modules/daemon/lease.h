// The one lease to which a host attaches the Owner rows of all its daemons.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/system_store.h"
#include "core/rt/notify.h"

namespace aspen::daemon {

class Lease {
 public:
  explicit Lease(module::SystemStore& store) : store_(store) {}

  // Renews the lease, and replaces it if it expires, until cancelled.
  rt::Task<Result<>> keep(rt::Cx& cx);
  // Waits until there is a lease.
  rt::Task<Result<kv::LeaseId>> get(rt::Cx& cx);
  // Whether that lease has certainly not expired.
  bool holds(kv::LeaseId id, TimeNs now) const { return id == id_ && now < valid_until_; }
  // Lets other hosts take the daemons at once.
  rt::Task<Result<>> revoke(rt::Cx& cx);

 private:
  rt::Task<Result<>> refresh(rt::Cx& cx);

  module::SystemStore& store_;
  kv::LeaseId id_ = 0;
  TimeNs valid_until_ = 0;
  rt::Notify granted_;
};

}  // namespace aspen::daemon
