#include "core/modules/revocation/own_ticket.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/module/peer_table.h"
#include "core/modules/revocation/limits.h"

namespace aspen::revocation {
namespace {

WallNs end_of_ticket(const crypto::Membership& ticket) {
  return ticket.not_after != 0 ? ticket.not_after : kNever;
}

}  // namespace

Result<> OwnTicket::take(const std::string& revoked, WallNs lasts_until) {
  const auto is_wanted = [&](const crypto::Membership& offered) -> Result<> {
    const Ids ids = ids_of(context_.identity.id(), offered);
    const bool is_revoked = std::ranges::count(ids, revoked) > 0 || list_.find(ids);
    if (is_revoked && !ASPEN_MUTANT("revocation-takes-revoked-ticket"))
      return fail(Code::PERMISSION_DENIED, "the ticket in its file is revoked too, or made from the old one");
    if (end_of_ticket(offered) < lasts_until)
      return fail(Code::NOT_FOUND, "the ticket in its file ends too soon");
    return {};
  };
  ASPEN_CHECK(host_.take_new_ticket(is_wanted));
  ids_ = ids_of(context_.identity.id(), membership());
  ++replacements_;
  reported_.clear();
  log(LogLevel::info, "this node has taken {}, and reconnects", ticket_of(membership()));
  for (net::Connection* connection : context_.peers.open_connections())
    connection->close(Code::CONNECTION_LOST, "the node has taken a new ticket");
  return {};
}

// NOT_FOUND means that nothing new is on offer.
void OwnTicket::report(const Result<>& taken) {
  if (taken || taken.error().code == Code::NOT_FOUND || taken.error().code == Code::GRANT_EXPIRED) return;
  if (std::exchange(reported_, taken.error().message) != taken.error().message)
    log(LogLevel::warn, "this node keeps its ticket: {}", reported_);
}

void OwnTicket::extend() {
  const TimeNs now = context_.executor.now();
  if (end_of_ticket(membership()) == kNever || now < extend_at_) return;
  extend_at_ = now + kTicketFilePeriod - kTickPeriod;
  report(take({}, membership().not_after + 1));
}

Result<> OwnTicket::replace(const std::string& id) {
  return std::ranges::count(ids_, id) > 0 ? take(id, end_of_ticket(membership())) : Result<>();
}

bool OwnTicket::replace_revoked(const std::string& id) {
  if (!is_ticket_id(id)) return false;
  const Result<> taken = take(id, 0);
  report(taken);
  return taken.has_value();
}

}  // namespace aspen::revocation
