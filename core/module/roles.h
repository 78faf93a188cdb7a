// Interfaces through which the node, or an earlier module, uses a module that it cannot name. Exactly one
// module implements each, and ModuleSet::get finds it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/area.h"
#include "core/module/backup.h"

namespace aspen::kv {
struct Transaction;
}
namespace aspen::node {
class Auditor;
}

namespace aspen::module {

// Decides who is in the network, this node included. It works before modules start.
class Gate {
 public:
  virtual ~Gate() = default;
  // Once the replica is open and the peer table attached, before any packet is read.
  virtual Result<> activate() = 0;
  // As net::EndpointOptions::admit.
  virtual Result<> admit(const NodeId& peer, const crypto::Membership& ticket, bool dialed) const = 0;
  virtual void connection_ended(const NodeId& peer, const Error& why) = 0;
  // Errors: PERMISSION_DENIED when this node is revoked; GRANT_EXPIRED on a client.
  virtual const Result<>& check() const = 0;
  // On a member: that this or another member is revoked, or its ticket expires soon or has expired; or empty.
  virtual std::string notice(const NodeId& member) const = 0;
  // On a member: whether that member's directory holds the root key. Nothing if the two have not met.
  virtual std::optional<bool> holds_root_key(const NodeId& member) const = 0;
};

// The audit log of a member.
class Audit {
 public:
  virtual ~Audit() = default;
  using Event = AuditEvent;
  // Calls `done` when the entry is written, or has been waited for long enough.
  virtual void note(const Caller& caller, Event event, std::move_only_function<void()> done) = 0;
  // Adds the entry to `transaction.then`.
  virtual Result<> attach_entry(const Caller& caller, Event event, kv::Transaction& transaction) = 0;
  // For the store's service, once the replica is open.
  virtual std::unique_ptr<node::Auditor> make_auditor() = 0;
};

// Knows where all copies outside the store are (custodian.h).
class CopyKeeper {
 public:
  virtual ~CopyKeeper() = default;
  // Moves the member's copies away and removes it. Says whether the node was a member.
  virtual rt::Task<Result<bool>> retire(rt::Cx& cx, NodeId node) = 0;
  virtual std::unique_ptr<Cut> make_cut() = 0;
  // A program has opened a Raft group on this member, or left it. A failure is retried in the background.
  virtual rt::Task<Result<>> group_opened(rt::Cx& cx) = 0;
  virtual rt::Task<Result<>> group_left(rt::Cx& cx, uint64_t group) = 0;
};

}  // namespace aspen::module
