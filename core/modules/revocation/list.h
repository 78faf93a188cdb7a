// The revocations in force on one node, with a member's signature so that any peer can pass them on.
//
// Invariants: no id is ever dropped.
// Thread safety: none.
#pragma once

#include "core/module/module.h"
#include "core/modules/revocation/ids.h"
#include "core/modules/revocation/protocol.h"

namespace aspen::revocation {

class List {
 public:
  // `identity` outlives the list.
  explicit List(const module::Identity& identity) : identity_(identity) {}

  // Of the signed list, which peers compare.
  size_t size() const { return signed_.ids.size(); }
  size_t count_in_force() const { return size() + unsigned_.size(); }
  const SignedList& message() const { return signed_; }
  // The first of `ids` that is revoked.
  std::optional<std::string> find(const Ids& ids) const;
  bool stops_work(const std::string& ticket_id) const;

  // On a member: adds what its replica holds, and signs.
  void commit(std::set<std::string> ids);
  // On a data member that starts: takes the list that it had adopted before.
  void restore(SignedList kept) { signed_ = std::move(kept); }
  // Adopts a list that extends this one. Errors: PERMISSION_DENIED unless it is signed by one of `members`
  // that is not revoked; PROTOCOL; those of verify_chain.
  Result<> merge(SignedList heard, const std::vector<crypto::TicketPeer>& members, WallNs now);
  // On a client: empties the signed list if its signer is not among `members`, and returns whether it did. A
  // restored cluster may lack some of the ids, so its lists would never extend this one. The ids stay in
  // force.
  bool retire_unless_signed_by(const std::vector<crypto::TicketPeer>& members);

 private:
  bool contains(const std::string& id) const { return signed_.ids.contains(id) || unsigned_.contains(id); }

  const module::Identity& identity_;
  SignedList signed_;
  std::set<std::string> unsigned_;  // of retired lists, and not in signed_
};

}  // namespace aspen::revocation
