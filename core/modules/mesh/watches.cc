#include "core/modules/mesh/watches.h"

#include "core/modules/mesh/record.h"

namespace aspen::mesh {

Result<uint64_t> Watches::open() {
  if (pending_.size() >= kWatchesMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} mesh watches are open, which is the limit; close one", kWatchesMax);
  }
  pending_.try_emplace(++last_id_);
  return last_id_;
}

rt::Task<Result<std::vector<PeerInfo>>> Watches::next(rt::Cx& cx, uint64_t id) {
  std::vector<PeerInfo> peers;
  for (auto watch = pending_.find(id); watch != pending_.end(); watch = pending_.find(id)) {
    if (watch->second.size() > peers_max()) {
      co_return fail(Code::OVERLOADED, "over {} peers changed while the watch was not read; open a new one",
                     peers_max());
    }
    for (auto& [node, peer] : std::exchange(watch->second, {})) peers.push_back(std::move(peer));
    if (!peers.empty()) break;
    ASPEN_CO_CHECK(co_await news_.wait(cx));
  }
  co_return peers;
}

void Watches::close(uint64_t id) {
  pending_.erase(id);
  news_.notify_all();
}

void Watches::changed(const Peer& peer) {
  for (auto& [id, peers] : pending_) {
    if (peers.size() <= peers_max()) peers[peer.id()] = describe(peer);
  }
  news_.notify_all();
}

}  // namespace aspen::mesh
