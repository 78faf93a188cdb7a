#include "core/modules/channel/member_contacts.h"

#include "core/module/peer_table.h"
#include "core/modules/channel/history_fetch.h"

namespace aspen::channel {
namespace {

// Publishers wait for kFreezeTime, and members notice each other's silence about a second late.
constexpr DurationNs kApartTime = kFreezeTime / 2;

}  // namespace

std::map<NodeId, TimeNs> MemberContacts::look() {
  const TimeNs now = context_.executor.now();
  const auto before = std::exchange(contacts_, {});
  std::map<NodeId, TimeNs> returned;
  for (const crypto::TicketPeer& member : context_.peers.members()) {
    const auto known = before.find(member.node);
    Contact& contact = contacts_[member.node] = known != before.end() ? known->second : Contact{now};
    if (now - contact.answered_at >= kApartTime) contact.apart_at = now;
    const mesh::Peer* peer = mesh_.peer(member.node);
    const net::Connection* connection = context_.peers.find(member.node);
    if (peer == nullptr || !peer->live() || connection == nullptr ||
        connection->liveness() != net::Liveness::answering)
      continue;
    contact.answered_at = now;
    // Only pages say which of two messages is newer.
    if (contact.apart_at && is_keeper(*peer) && connection->version(module::kChannel) >= kPagesVersion)
      returned.emplace(member.node, *contact.apart_at);
  }
  return returned;
}

void MemberContacts::add_all_except(const NodeId& node) {
  look();
  for (auto& [member, contact] : contacts_) {
    if (member != node) contact.apart_at = context_.executor.now();
  }
}

void MemberContacts::settle(const NodeId& node, TimeNs apart_at) {
  const auto contact = contacts_.find(node);
  if (contact != contacts_.end() && contact->second.apart_at == apart_at) contact->second.apart_at.reset();
}

}  // namespace aspen::channel
