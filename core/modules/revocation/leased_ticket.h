// A ticket that ends with a lease, for one attempt of a job. The list of revocations only grows, so it cannot
// hold these.
//
// The ticket's link names a lease of the default store in its Grant::revocation_id, so every chain that is
// made from the ticket does too. Members with that store cut off its holders once the lease has ended. Other
// nodes cannot see the lease, so the ticket also expires after kLeasedTicketTime and has to be issued again.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/belongings.h"
#include "core/module/system_store.h"

namespace aspen::revocation {

inline constexpr DurationNs kLeasedTicketTime = 120 * kSecond;

struct LeasedTerms {
  crypto::AllowList allow;
  DurationNs ttl = 0;
  crypto::Heritage heritage = {};  // the paths that do not fit into a ticket are left out
};

// Destroying it lets the lease expire. It must outlive its calls.
class LeasedTicket {
 public:
  virtual ~LeasedTicket() = default;
  // The first call takes the lease. Errors: FENCED once that has ended; those of crypto::invite.
  virtual rt::Task<Result<std::string>> issue(rt::Cx& cx) = 0;
  virtual rt::Task<Result<>> end(rt::Cx& cx) = 0;
};

// A role (module/roles.h).
class LeasedTickets : public module::Authors {
 public:
  virtual std::shared_ptr<LeasedTicket> make_leased(LeasedTerms terms) = 0;
};

// `own_ticket` gives the text of the ticket that this node uses now.
std::shared_ptr<LeasedTicket> make_leased_ticket(const module::Context& context,
                                                 std::function<std::string()> own_ticket, LeasedTerms terms);
// 0 for any other link.
kv::LeaseId lease_of(const crypto::Membership::Link& link);

}  // namespace aspen::revocation
