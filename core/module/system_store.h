// The system keyspace: replicated state of the engine's modules, apart from users' keys.
//
// It has the store's transactions, leases, watches, revisions and limits, works from any node, and is part of
// snapshots and backups. Users' reads, watches, quotas and indexes never see it.
//
// A key is system_key(area, rest), where `rest` starts with the user's name for the thing. A node whose
// ticket has a prefix may use only keys whose `rest` starts with it. A range stays within one area.
//
// Calls retry until the task's deadline. Errors: those of the store; UNSUPPORTED, naming the member to
// upgrade, while the cluster version is too low.
// Thread safety: none; the engine thread.
#pragma once

#include <memory>

#include "core/kv/change.h"
#include "core/kv/reply.h"
#include "core/kv/transaction.h"
#include "core/module/area.h"
#include "core/rt/cx.h"

namespace aspen::module {

class SystemWatch {
 public:
  virtual ~SystemWatch() = default;
  // The next revision that changed the range. Cancelling loses nothing. After COMPACTED, read the range and
  // watch again.
  virtual rt::Task<Result<kv::ChangeSet>> next(rt::Cx& cx) = 0;
};

class SystemStore {
 public:
  virtual ~SystemStore() = default;

  // Applied at most once; an error says whether it may have been.
  virtual rt::Task<Result<kv::WriteReply>> write(rt::Cx& cx, kv::Transaction transaction) = 0;
  // Linearizable.
  virtual rt::Task<Result<kv::GetReply>> get(rt::Cx& cx, kv::GetRequest request) = 0;
  virtual rt::Task<Result<kv::RangeReply>> range(rt::Cx& cx, kv::RangeRequest request) = 0;
  // From this member's replica, or from any member's on a client. It needs no quorum and may be stale.
  virtual rt::Task<Result<kv::RangeReply>> range_local(rt::Cx& cx, kv::RangeRequest request) {
    return range(cx, std::move(request));
  }
  // Asks the leader not to compact a revision that was just read, until the result is dropped.
  virtual std::shared_ptr<const void> hold(uint64_t /*revision*/, TimeNs /*now*/) { return nullptr; }
  // Changes in [start, end) from `first_revision` on.
  virtual rt::Task<Result<std::unique_ptr<SystemWatch>>> watch(rt::Cx& cx, Bytes start, Bytes end,
                                                               uint64_t first_revision) = 0;

  // A lease for system keys.
  virtual rt::Task<Result<kv::LeaseId>> grant(rt::Cx& cx, DurationNs ttl) = 0;
  // Renews it once and returns how long it lasts from the call on. Errors: NOT_FOUND once it has expired.
  virtual rt::Task<Result<DurationNs>> renew(rt::Cx& cx, kv::LeaseId lease) = 0;
  virtual rt::Task<Result<>> revoke(rt::Cx& cx, kv::LeaseId lease) = 0;

  // The same for a lease that steps use (kv::kStepLeaseMark).
  virtual rt::Task<Result<kv::LeaseId>> grant_for_steps(rt::Cx& cx, DurationNs ttl) = 0;
  virtual rt::Task<Result<>> revoke_for_steps(rt::Cx& cx, kv::LeaseId lease) = 0;
  // Reads a key once a step has changed it after `revision`. May return earlier, with the key unchanged.
  virtual rt::Task<Result<kv::GetReply>> wait(rt::Cx& cx, Bytes key, uint64_t revision) = 0;

  // For a caller whose deadline passed while another task's request was pending: "the cluster has not
  // replied", followed by the cause if it is known.
  virtual std::string why_silent() const { return "the cluster has not replied"; }

  // Whether the store has this cluster version. Asking lets a sole member raise it. A recent answer is
  // reused.
  rt::Task<Result<bool>> has_version(rt::Cx& cx, uint32_t version);

 private:
  uint32_t known_version_ = 0;
  uint32_t refused_version_ = 0;
  TimeNs refused_until_ = 0;
};

}  // namespace aspen::module
