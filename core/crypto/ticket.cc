#include "core/crypto/ticket.h"

#include <sodium.h>

#include <algorithm>

#include "core/base/base32.h"
#include "core/base/hash.h"
#include "core/base/limits.h"
#include "core/crypto/root_key.h"

namespace aspen::crypto {
namespace {

constexpr std::string_view kPrefix = "aspen1";
constexpr size_t kChecksumBytes = 4;

Bytes checksum(BytesView encoding) {
  return Bytes(hash_view(hash("aspen/ticket/1", {encoding})).substr(0, kChecksumBytes));
}

Bytes encode_ticket(const Ticket& ticket) {
  wire::Writer writer;
  writer.begin(format_version(ticket));
  writer.fixed(ticket.network.view());
  writer.u64(ticket.peers.size());
  for (const TicketPeer& peer : ticket.peers) {
    writer.fixed(peer.node.view());
    writer.bytes(peer.address);
  }
  writer.fixed(as_bytes(ticket.invitation_seed.data(), ticket.invitation_seed.size()));
  encode(writer, ticket.chain);
  writer.end();
  return writer.take();
}

Result<Ticket> decode_ticket(BytesView encoding) {
  Ticket ticket;
  wire::Reader reader(encoding);
  auto fixed = [&reader](auto& out) {
    BytesView bytes = reader.fixed(out.size());
    std::copy(bytes.begin(), bytes.end(), out.begin());
  };
  const uint64_t kind = reader.begin();
  if (kind < 1 || kind > 4) {
    reader.refuse(fmt::format("kind {} is not known to this build", kind));
  }
  fixed(ticket.network.key);
  size_t peers = reader.count(limits::kTicketPeersMax, "peers in a ticket");
  for (size_t i = 0; i < peers && reader.ok(); ++i) {
    TicketPeer& peer = ticket.peers.emplace_back();
    fixed(peer.node.key);
    peer.address = Bytes(reader.text(limits::kAddressBytesMax, "peer address"));
  }
  fixed(ticket.invitation_seed);
  ticket.chain = decode_chain(reader);
  if (kind != format_version(ticket)) reader.refuse(fmt::format("kind {} does not match its chain", kind));
  reader.end();
  ASPEN_CHECK(reader.finish("ticket"));
  return ticket;
}

// The invitation key must be the one the chain empowers, with a link left for the node it admits.
Result<> check_invitation(const Ticket& ticket) {
  if (ticket.chain.empty() || ticket.chain.back().kind != GrantKind::invitation) {
    return fail(Code::TICKET_INVALID, "ticket's chain does not end in an invitation");
  }
  if (ticket.chain.size() >= limits::kGrantChainMax) {
    return fail(Code::TICKET_INVALID, "ticket's chain has {} links; at most {} leave room for a node",
                ticket.chain.size(), limits::kGrantChainMax - 1);
  }
  if (KeyPair::from_seed(ticket.invitation_seed).id() != ticket.chain.back().subject) {
    return fail(Code::TICKET_INVALID, "ticket's invitation key is not the one its chain was issued to");
  }
  return {};
}

}  // namespace

uint64_t format_version(const Ticket& ticket) {
  if (std::ranges::any_of(ticket.chain, [](const Grant& link) { return link.heritage.has_value(); }))
    return 4;
  if (std::ranges::any_of(ticket.chain, [](const Grant& link) { return link.tags.has_value(); })) return 3;
  return std::ranges::all_of(ticket.chain, [](const Grant& link) { return link.allow.empty(); }) ? 1 : 2;
}

std::string format_ticket(const Ticket& ticket) {
  Bytes encoding = encode_ticket(ticket);
  encoding += checksum(encoding);
  return std::string(kPrefix) + base32_encode(encoding);
}

std::string normalize_ticket(std::string_view text) {
  static constexpr std::string_view kIgnored[] = {" ",      "\t",     "\r",     "\n",     "\\\n",   "\\\r",
                                                  "\"",     "'",      "`",      "\ufeff", "\u00a0", "\u00ad",
                                                  "\u200b", "\u2018", "\u2019", "\u201c", "\u201d"};
  const bool utf16 = text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff");
  if (utf16) text.remove_prefix(2);
  std::string plain;
  while (!text.empty() && plain.size() <= 16 * limits::kTicketBytesMax) {
    const auto* ignored = std::ranges::find_if(kIgnored, [text](auto one) { return text.starts_with(one); });
    if (ignored != std::end(kIgnored)) {
      text.remove_prefix(ignored->size());
      continue;
    }
    const char c = text.front();
    if (c != '\0' || !utf16) plain += c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    text.remove_prefix(1);
  }
  return plain.append(text);
}

Result<Ticket> parse_ticket(std::string_view text, WallNs now) {
  const std::string plain = normalize_ticket(text);
  text = plain;
  if (text.size() > limits::kTicketBytesMax) {
    return fail(Code::TICKET_INVALID, "ticket is {} characters; at most {}", text.size(),
                limits::kTicketBytesMax);
  }
  if (is_root_key(text))
    return fail(Code::TICKET_INVALID, "this is a root key, not a ticket; pass its file as `--root-key`");
  if (!text.starts_with(kPrefix)) {
    return fail(Code::TICKET_INVALID, "ticket does not start with \"{}\"{}", kPrefix,
                text.starts_with("aspen") ? "; it is of another version" : "");
  }
  Result<Bytes> body = base32_decode(text.substr(kPrefix.size()), "ticket");
  if (!body) return fail(Code::TICKET_INVALID, "{}", body.error().message);
  if (body->size() < kChecksumBytes) return fail(Code::TICKET_INVALID, "ticket is cut short");
  BytesView encoding = BytesView(*body).substr(0, body->size() - kChecksumBytes);
  if (checksum(encoding) != BytesView(*body).substr(encoding.size())) {
    return fail(Code::TICKET_INVALID, "ticket's checksum is wrong; it was mistyped or cut short");
  }
  Result<Ticket> ticket = decode_ticket(encoding);
  if (!ticket) return fail(Code::TICKET_INVALID, "{}", ticket.error().message);
  ASPEN_CHECK(check_invitation(*ticket));
  Result<Membership> powers = verify_links(ticket->network, ticket->chain, now);
  if (!powers && powers.error().code == Code::GRANT_EXPIRED) return forward_error(std::move(powers));
  if (!powers) return fail(Code::TICKET_INVALID, "ticket: {}", powers.error().message);
  return ticket;
}

Result<Ticket> invite(const NetworkId& network, const GrantChain& chain, const KeyPair& issuer,
                      Grant limits) {
  if (chain.size() + 2 > limits::kGrantChainMax) {
    return fail(Code::INVALID_ARGUMENT,
                "the ticket was handed on {} times, and cannot be once more; use one that is nearer to the "
                "founder's, or the root key: `aspen ticket create --root-key FILE`",
                chain.size() - 1);
  }
  KeyPair invitation = KeyPair::generate();
  limits.kind = GrantKind::invitation;
  limits.subject = invitation.id();
  Result<Grant> link = issue(network, chain, issuer, std::move(limits));
  if (!link) return fail(Code::PERMISSION_DENIED, "{}", link.error().message);
  Ticket ticket{network, {}, invitation.seed(), chain};
  ticket.chain.push_back(*std::move(link));
  return ticket;
}

Result<GrantChain> admit(const Ticket& ticket, const NodeId& node, Roles roles) {
  ASPEN_CHECK(check_invitation(ticket));
  const Grant& invitation = ticket.chain.back();
  if ((roles & ~invitation.roles) != 0) {
    return fail(Code::PERMISSION_DENIED, "the ticket admits as {}, not as {}", role_names(invitation.roles),
                role_names(roles & ~invitation.roles));
  }
  Grant grant{.kind = GrantKind::node,
              .subject = node,
              .roles = roles,
              .scope = invitation.scope,
              .not_after = invitation.not_after,
              .allow = invitation.allow,
              .tags = invitation.tags};
  Result<Grant> link =
      issue(ticket.network, ticket.chain, KeyPair::from_seed(ticket.invitation_seed), std::move(grant));
  if (!link) return fail(Code::TICKET_INVALID, "{}", link.error().message);
  GrantChain chain = ticket.chain;
  chain.push_back(*std::move(link));
  return chain;
}

}  // namespace aspen::crypto
