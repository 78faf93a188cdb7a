#include "core/modules/revocation/list.h"

#include "core/base/hash.h"
#include "core/base/mutant.h"

namespace aspen::revocation {
namespace {

Hash list_hash(const NetworkId& network, const SignedList& list) {
  return hash("aspen/revocations/1", {network.view(), codec::encode(SignedList{list.ids, list.signer})});
}

}  // namespace

std::optional<std::string> List::find(const Ids& ids) const {
  for (const std::string& id : ids) {
    if (contains(id)) return id;
  }
  return std::nullopt;
}

bool List::stops_work(const std::string& ticket_id) const {
  return contains(ticket_id) && (!contains(kept_mark(ticket_id)) || contains(stopped_mark(ticket_id)));
}

void List::commit(std::set<std::string> ids) {
  signed_.ids.merge(ids);
  signed_.signer = identity_.chain;
  const crypto::Signature signature = identity_.key.sign(hash_view(list_hash(identity_.network, signed_)));
  signed_.signature = as_bytes(signature.data(), signature.size());
}

Result<> List::merge(SignedList heard, const std::vector<crypto::TicketPeer>& members, WallNs now) {
  if (heard.ids.size() <= size()) return {};
  if (heard.signer.empty()) return fail(Code::PROTOCOL, "the revocation list has no signer");
  const NodeId signer = heard.signer.back().subject;
  ASPEN_TRY(const crypto::Membership ticket,
            crypto::verify_chain(identity_.network, heard.signer, signer, now));
  // The role alone is not enough: many clients connect with a ticket that would also admit a member.
  const bool known =
      signer == identity_.id() || std::ranges::count(members, signer, &crypto::TicketPeer::node) > 0;
  if (!known || !ticket.is_member() || find(ids_of(signer, ticket))) {
    return fail(Code::PERMISSION_DENIED, "the revocation list is signed by {}, which is not a member",
                signer.short_string());
  }
  if (!crypto::verify(signer, hash_view(list_hash(identity_.network, heard)), heard.signature)) {
    return fail(Code::PROTOCOL, "the revocation list has a bad signature");
  }
  if (!std::ranges::includes(heard.ids, signed_.ids))
    return fail(Code::PROTOCOL, "the revocation list omits earlier revocations");
  signed_ = std::move(heard);
  std::erase_if(unsigned_, [this](const std::string& id) { return signed_.ids.contains(id); });
  return {};
}

bool List::retire_unless_signed_by(const std::vector<crypto::TicketPeer>& members) {
  if (signed_.signer.empty() || ASPEN_MUTANT("revocation-list-outlives-signer") ||
      std::ranges::count(members, signed_.signer.back().subject, &crypto::TicketPeer::node) > 0)
    return false;
  unsigned_.merge(std::exchange(signed_, {}).ids);
  return true;
}

}  // namespace aspen::revocation
