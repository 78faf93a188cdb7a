// The leader's answers to what is asked about leases (lease_protocol.h), each once it was confirmed as
// leader.
//
// A caller's scope is the prefixes of the keys it may use. A lease is within it when the lease was granted
// for such keys only (kv/leases.h), and one that is not does not exist for the caller: it is neither listed
// nor told of, and cannot be kept alive, revoked or attached to. So what callers of one scope do with leases
// does not reach those of another.
//
// Thread safety: none; the engine thread.
#pragma once

#include <functional>
#include <memory>

#include "core/kv_service/lease_protocol.h"
#include "core/kv_service/replica.h"

namespace aspen::node {

class LeaseService {
 public:
  using Scope = std::vector<Bytes>;  // as crypto::Membership::prefixes
  using Answer = std::move_only_function<void(Result<Bytes>)>;

  // The replica outlives it.
  LeaseService(Replica& replica, kv::Keyspace keyspace)
      : replica_(replica), keyspace_(keyspace), alive_(std::make_shared<bool>(true)) {}

  // Errors of all three: PROTOCOL, NOT_LEADER, UNAVAILABLE; of info NOT_FOUND.
  void keep_alive(const Scope& scope, BytesView body, Answer answer);
  void info(const Scope& scope, BytesView body, Answer answer);
  void list(const Scope& scope, BytesView body, Answer answer);

  // Makes a command that a caller sent keep to its scope, which is not empty: what it grants is of the scope,
  // what it revokes within it. Errors: PERMISSION_DENIED.
  static Result<> restrict(const Scope& scope, kv::Command& command);
  // The highest id of those that it attaches to; 0: none.
  static kv::LeaseId newest_attached(const kv::Transaction& transaction);
  // Errors: NOT_FOUND when it attaches to a lease that is not within the scope. Requires: all that the caller
  // can have been told of is applied here.
  Result<> check_attached(const Scope& scope, const kv::Transaction& transaction) const;
  // The same for a lease that it revokes.
  Result<> check_visible(const Scope& scope, kv::LeaseId id) const;

 private:
  bool hidden(const Scope& scope, kv::LeaseId id) const;
  bool is_claim_before_restore(kv::LeaseId id) const;
  Result<LeaseState> state(const kv::Lease& lease) const;
  Result<Bytes> info_now(const Scope& scope, const LeaseRequest& request) const;
  // A page at a time, because millions of leases may be those of others.
  void list_on(Scope scope, LeaseListRequest request, LeaseList list, Answer answer);
  // Whether the list is complete.
  Result<bool> list_some(const Scope& scope, LeaseListRequest& request, LeaseList& list) const;
  void confirmed(std::function<Result<Bytes>()> read, Answer answer);

  Replica& replica_;
  const kv::Keyspace keyspace_;
  std::shared_ptr<bool> alive_;  // answers outlive a service that is closing
};

}  // namespace aspen::node
