// What can be revoked: a node, by its id, or a ticket, by a hash of the keys from the root to its own.
//
// Grant::revocation_id is not used, because an issuer can copy it from any other grant. The path of keys is
// in every chain made from the ticket, and nobody who lacks the ticket or one of its ancestors can reproduce
// it.
#pragma once

#include <span>

#include "core/crypto/ticket.h"
#include "core/module/author.h"

namespace aspen::revocation {

inline constexpr std::string_view kTicketIdPrefix = "ticket-";

// The ids whose revocation cuts a node off: those of its tickets, outermost first, and then its own.
using Ids = std::vector<std::string>;
Ids ids_of(const NodeId& node, const crypto::Membership& membership);
// The same without the node's.
module::Author author_of(const crypto::Membership& membership);
// Of its ticket and of those that this was made from, from the root on.
Ids chain_ids(const crypto::Membership& membership);
// The last of those; empty for the founder.
std::string ticket_of(const crypto::Membership& membership);

// "ticket-" and 32 characters, which include a checksum.
std::string ticket_id(std::span<const NodeId> keys);
std::string ticket_id(const crypto::Ticket& ticket);
bool is_ticket_id(std::string_view text);
bool is_id(std::string_view text);

// The list of revocations only grows, so it has marks beside the ids. The first says that a revoked ticket's
// stored work goes on. The second says that a later revocation has stopped that work.
inline std::string kept_mark(const std::string& ticket_id) {
  return "kept-" + ticket_id;
}
inline std::string stopped_mark(const std::string& ticket_id) {
  return "stopped-" + ticket_id;
}

// The id for what a user typed: a ticket, a ticket id or a node id. Errors: INVALID_ARGUMENT, TICKET_INVALID;
// neither repeats the text.
Result<std::string> parse_target(std::string_view text, const NetworkId& network);

}  // namespace aspen::revocation
