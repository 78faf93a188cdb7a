// This node's own ticket, and the rules by which a running node takes another from its file or its secret.
//
// Peers learn a ticket from the hello, so a new one costs all connections. The founder's ticket file also
// changes whenever the members do. A node therefore keeps its ticket until that would end or is revoked.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/revocation/host.h"
#include "core/modules/revocation/list.h"

namespace aspen::revocation {

class OwnTicket {
 public:
  // All outlive it.
  OwnTicket(const module::Context& context, Host& host, const List& list)
      : context_(context), host_(host), list_(list), ids_(ids_of(context.identity.id(), membership())) {}

  // Those whose revocation cuts this node off.
  const Ids& ids() const { return ids_; }
  uint64_t replacements() const { return replacements_; }

  // If the ticket has an end, takes one that lasts longer. Reads the file once in kTicketFilePeriod.
  void extend();
  // Before the revocation of `id`: takes a ticket that does not depend on it, and lasts as long.
  Result<> replace(const std::string& id);
  // After the revocation of `id`: takes any ticket that does not depend on it. Says whether it did.
  bool replace_revoked(const std::string& id);

 private:
  const crypto::Membership& membership() const { return context_.identity.membership; }
  Result<> take(const std::string& revoked, WallNs lasts_until);
  void report(const Result<>& taken);

  const module::Context context_;
  Host& host_;
  const List& list_;
  Ids ids_;
  uint64_t replacements_ = 0;
  TimeNs extend_at_ = 0;
  std::string reported_;  // the last obstacle that was logged
};

}  // namespace aspen::revocation
