// Whether a member is cut off from the default store's quorum. Its catalogs then stand still, so a replica
// that they do not list yet stays closed, and a stale backup has to read its files.
#pragma once

#include "core/base/mutant.h"
#include "core/kv_service/replica.h"
#include "core/module/peer_table.h"
#include "core/module/wiring.h"

namespace aspen::replicas {

inline bool is_cut_off(module::Host& node, module::PeerTable& peers) {
  if (ASPEN_MUTANT("backup-only-open-replicas")) return false;
  if (node.replica() != nullptr) return node.replica()->group().leader() == nullptr;
  size_t voters = 0, connected = 0;
  for (const raft::Member& member : node.roster().members) {
    if (member.role != raft::MemberRole::voter) continue;
    ++voters;
    if (peers.find(member.node) != nullptr) ++connected;
  }
  return 2 * connected <= voters;
}

}  // namespace aspen::replicas
