// Revocation of tickets and nodes (docs/operating/tickets.md), and this node's own access to the network.
//
// The leader commits each revocation to the system keyspace. Members sign the list, every node passes it on
// to the peers it is connected to, and every node closes and refuses connections with those on it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/belongings.h"
#include "core/module/roles.h"
#include "core/modules/revocation/leased_ticket.h"
#include "core/modules/revocation/types.h"

namespace aspen::revocation {

class Host;

class Revocations : public module::Module, public module::Gate, public LeasedTickets {
 public:
  static std::unique_ptr<Revocations> make(const module::Context& context, std::unique_ptr<Host> host);

  // For programs; all need the admin permission. `target` is a ticket, a ticket id or a node id. Idempotent.
  // Errors: INVALID_ARGUMENT also when it would cut off a quorum or the caller; LIMIT_EXCEEDED.
  rt::Task<Result<Entry>> revoke(rt::Cx& cx, std::string target) {
    return revoke_with(cx, std::move(target), false);
  }
  // With `keep_work`, what a ticket has left in the cluster goes on, until it is revoked again without.
  virtual rt::Task<Result<Entry>> revoke_with(rt::Cx& cx, std::string target, bool keep_work) = 0;
  // Removes a member and revokes it, and its ticket too unless another member or the caller needs that.
  virtual rt::Task<Result<RevokedMember>> revoke_member(rt::Cx& cx, std::optional<NodeId> node) = 0;
  // Oldest first.
  virtual rt::Task<Result<std::vector<Entry>>> list(rt::Cx& cx) = 0;
  // Of a ticket and those made from it, revoked or not. A node has none.
  virtual rt::Task<Result<std::vector<module::Belonging>>> belongings(rt::Cx& cx, std::string target) = 0;

  // Needs no permission, and never succeeds: the node ends all operations when it loses its access.
  virtual rt::Task<Result<>> await_revocation(rt::Cx& cx) = 0;
};

}  // namespace aspen::revocation
