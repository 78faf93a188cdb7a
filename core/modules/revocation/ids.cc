#include "core/modules/revocation/ids.h"

#include "core/base/base32.h"
#include "core/base/hash.h"
#include "core/base/mutant.h"

namespace aspen::revocation {
namespace {

constexpr size_t kDigestBytes = 18;
constexpr size_t kCheckBytes = 2;

// Tickets are not registered anywhere, so only a checksum can reveal a mistyped id.
std::string format_id(BytesView digest) {
  const Hash check = hash("aspen/ticket-id-check/1", {digest});
  return std::string(kTicketIdPrefix) +
         base32_encode(Bytes(digest).append(hash_view(check).substr(0, kCheckBytes)));
}

}  // namespace

std::string ticket_id(std::span<const NodeId> keys) {
  Bytes path;
  for (const NodeId& key : keys) path.append(key.view());
  return format_id(hash_view(hash("aspen/ticket-id/1", {path})).substr(0, kDigestBytes));
}

std::string ticket_id(const crypto::Ticket& ticket) {
  std::vector<NodeId> keys;
  keys.reserve(ticket.chain.size());
  for (const crypto::Grant& link : ticket.chain) keys.push_back(link.subject);
  return ticket_id(keys);
}

Ids chain_ids(const crypto::Membership& membership) {
  Ids ids;
  std::vector<NodeId> keys;
  for (size_t i = 0; i + 1 < membership.links.size(); ++i) {
    keys.push_back(membership.links[i].subject);
    ids.push_back(ticket_id(keys));
  }
  return ids;
}

std::string ticket_of(const crypto::Membership& membership) {
  const Ids ids = chain_ids(membership);
  return ids.empty() ? "" : ids.back();
}

module::Author author_of(const crypto::Membership& membership) {
  module::Author author;
  if (membership.heritage && !ASPEN_MUTANT("job-ticket-hides-submitter")) {
    author.tickets = membership.heritage->submitter;
    std::erase(author.tickets, ticket_of(membership));  // that one stays the last
  }
  author.add({chain_ids(membership)});
  return author;
}

Ids ids_of(const NodeId& node, const crypto::Membership& membership) {
  Ids ids = chain_ids(membership);
  ids.push_back(node.to_string());
  return ids;
}

bool is_ticket_id(std::string_view text) {
  if (!text.starts_with(kTicketIdPrefix)) return false;
  const Result<Bytes> bytes = base32_decode(text.substr(kTicketIdPrefix.size()), "ticket id");
  return bytes && bytes->size() == kDigestBytes + kCheckBytes &&
         format_id(bytes->substr(0, kDigestBytes)) == text;
}

bool is_id(std::string_view text) {
  return is_ticket_id(text) || NodeId::parse(text).has_value();
}

Result<std::string> parse_target(std::string_view text, const NetworkId& network) {
  std::string plain = crypto::normalize_ticket(text);
  if (is_id(plain)) return plain;
  if (plain.starts_with(kTicketIdPrefix)) {
    return fail(Code::INVALID_ARGUMENT,
                "the ticket id was mistyped or cut short; `aspen ticket inspect` shows it");
  }
  if (!plain.starts_with("aspen")) {
    return fail(Code::INVALID_ARGUMENT,
                "expected a ticket (aspen1...), a ticket id (ticket-...) or a node id of {} characters",
                NodeId::kTextSize);
  }
  ASPEN_TRY(const crypto::Ticket ticket, crypto::parse_ticket(plain, 0));
  if (ticket.network == network) return ticket_id(ticket);
  return fail(Code::INVALID_ARGUMENT,
              "the ticket to revoke belongs to network {}; this network is {}. If this one was restored from "
              "that, give the ticket's id, {}",
              ticket.network.short_string(), network.short_string(), ticket_id(ticket));
}

}  // namespace aspen::revocation
