#include "core/modules/blob/mover.h"

#include "core/modules/mesh/failure_domain.h"

namespace aspen::blob {

bool Mover::update(const std::set<NodeId>& staying) {
  std::map<NodeId, std::string> names{{parts_.self(), ""}};
  for (const crypto::TicketPeer& member : parts_.context.peers.members()) names[member.node] = "";
  Topology found;
  awaits_record_ = false;
  for (auto& [node, name] : names) {
    const mesh::Peer* peer = mesh_.peer(node);
    if (peer == nullptr) found.unknown.insert(node);
    if (peer != nullptr) name = mesh::failure_domain(*peer);
    if (node != parts_.self()) {
      const net::Connection* connection = parts_.context.peers.find(node);
      if (connection == nullptr || connection->version(module::kBlob) < kDomainsVersion) continue;
    }
    const bool live = peer != nullptr && peer->live();
    awaits_record_ |= !live;
    if (live && staying.contains(node)) found.ready.insert(node);
  }
  found.domains = Domains::named(names);
  if (found == topology_) return false;
  const bool matters = found.domains != topology_.domains || found.unknown != topology_.unknown ||
                       (found.domains.any_shared() && !std::ranges::includes(topology_.ready, found.ready));
  topology_ = std::move(found);
  parts_.members.set_domains(topology_.domains);
  std::erase_if(refusals_, [this](const auto& one) { return !topology_.ready.contains(one.first); });
  return matters;
}

std::map<NodeId, uint64_t> Mover::refusals(DurationNs age_max) const {
  std::map<NodeId, uint64_t> full;
  for (const auto& [node, refusal] : refusals_) {
    if (parts_.context.executor.now() - refusal.at <= age_max) full[node] = refusal.bytes;
  }
  return full;
}

rt::Task<Result<bool>> Mover::offer(rt::Cx& cx, std::string digest, Move move) {
  const Request request = move.shard ? Request(HoldShard{digest, *move.shard, move.from, true})
                                     : Request(Tend{digest, Chore::accept});
  Result<bool> outcome = false;
  for (const NodeId& node : move.to) {
    Result<> taken = co_await parts_.members.order(cx, node, request);
    ASPEN_CO_CHECK(cx.checkpoint());
    const uint64_t refused = refusals_.contains(node) ? refusals_[node].bytes : UINT64_MAX;
    if (taken && move.bytes >= refused) refusals_.erase(node);
    if (taken || taken.error().code == Code::NOT_FOUND) co_return taken.has_value();
    if (taken.error().code == Code::QUOTA_EXCEEDED) {
      // The refusal of a larger blob must not keep a smaller one from being offered again.
      if (move.bytes <= refused) refusals_[node] = {move.bytes, cx.now()};
    } else {
      outcome = forward_error(std::move(taken));
    }
  }
  co_return outcome;
}

}  // namespace aspen::blob
