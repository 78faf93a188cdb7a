// What a catalog says about one replicated object: an event log, a named store or a program's Raft group.
#pragma once

#include <algorithm>

#include "core/raft/types.h"

namespace aspen::replicas {

struct Entry {
  std::string name;
  raft::GroupId group = 0;         // never used again, unless a program chooses it
  uint32_t replicas = 0;           // 0: its program decides where it is open
  std::vector<NodeId> nodes = {};  // that should hold a replica
  raft::Config founders = {};      // the incarnations that may still start from the first state
  bool durable = true;             // otherwise it begins empty when it loses its majority
  bool restored = false;           // it comes from a backup, and has no group in this network yet
  uint64_t revision = 0;           // of its last change
  Bytes row = {};                  // as the kind has encoded it
  bool awaited = false;            // it is restored, and a member will be sent its data (Host::receive)

  bool is_placed() const { return replicas > 0; }
  bool places_on(const NodeId& node) const { return std::ranges::count(nodes, node) > 0; }
};

}  // namespace aspen::replicas
