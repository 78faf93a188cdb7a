#include "core/modules/channel/rejoin_period.h"

#include "core/module/peer_table.h"
#include "core/modules/channel/limits.h"

namespace aspen::channel {
namespace {

mesh::Offer restarted_offer() {
  return {mesh::OfferKind::publication, "restarted"};
}

bool all_members_restarted(const module::Context& context, const mesh::Mesh& mesh) {
  bool any = mesh.peer(context.identity.id())->record.offers.contains(restarted_offer());
  for (const crypto::TicketPeer& member : context.peers.members()) {
    const mesh::Peer* peer = mesh.peer(member.node);
    if (peer == nullptr || !peer->live() || context.peers.find(member.node) == nullptr) continue;
    if (!peer->record.offers.contains(restarted_offer())) return false;
    any = true;
  }
  return any;
}

}  // namespace

Result<> RejoinPeriod::begin() {
  timer_.arm(executor_.now() + kRejoinTime);
  return mesh_.offer(restarted_offer());
}

void RejoinPeriod::end() {
  timer_.disarm();
  mesh_.withdraw(restarted_offer());
}

rt::Task<Result<>> sync_after_rejoin(rt::Cx& cx, const module::Context& context, mesh::Mesh& mesh) {
  ASPEN_CO_CHECK(co_await mesh.sync(cx));
  for (const TimeNs end = cx.after(kRejoinTime); cx.now() < end && all_members_restarted(context, mesh);) {
    ASPEN_CO_CHECK(co_await cx.sleep(kRejoinTime / 10));
    ASPEN_CO_CHECK(co_await mesh.sync(cx));
  }
  co_return Result<>();
}

}  // namespace aspen::channel
