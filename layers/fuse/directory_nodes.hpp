// The numbers by which the kernel knows a volume's directories.
//
// The kernel allows a directory one parent. If a lookup finds a known directory under another parent, the
// kernel moves it, but it cannot do that during a rename, and fails the call with ESTALE. So a directory that
// another mount has moved gets a second number, which has a counter in its upper bits. Programs still see one
// st_ino.
//
// Thread safety: full.
#pragma once

#include <unordered_map>

#include "layers/fuse/file_system.hpp"

namespace layers::fuse {

using NodeId = uint64_t;
inline constexpr NodeId kNodeStep = NodeId{1} << 48;

inline InodeId inode_of(NodeId node) {
  return node % kNodeStep;
}

class DirectoryNodes {
 public:
  NodeId refer(InodeId id, NodeId parent) {
    const std::lock_guard lock(mutex_);
    std::map<NodeId, Known>& nodes = known_[id];
    const auto found = std::ranges::find(nodes, parent, [](const auto& each) { return each.second.parent; });
    const NodeId node = found != nodes.end() ? found->first
                        : nodes.empty()      ? id
                                             : nodes.rbegin()->first + kNodeStep;
    nodes[node].parent = parent;
    ++nodes[node].references;
    return node;
  }

  // These two ignore what is not a directory.
  void forget(NodeId node, uint64_t references) {
    const std::lock_guard lock(mutex_);
    const auto found = known_.find(inode_of(node));
    if (found == known_.end()) return;
    if ((found->second[node].references -= references) == 0) found->second.erase(node);
    if (found->second.empty()) known_.erase(found);
  }
  // The kernel itself has renamed it.
  void moved(InodeId id, NodeId from, NodeId to) {
    const std::lock_guard lock(mutex_);
    const auto found = known_.find(id);
    if (found == known_.end()) return;
    for (auto& [node, known] : found->second) known.parent = known.parent == from ? to : 0;
  }

 private:
  struct Known {
    NodeId parent{};
    uint64_t references{};
  };

  std::mutex mutex_;
  std::unordered_map<InodeId, std::map<NodeId, Known>> known_;
};

}  // namespace layers::fuse
