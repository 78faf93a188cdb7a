// Proofs that a node has a group's key. A proof names its sender and its receiver, which the connection has
// authenticated, so it is of no use to anyone else, nor in the other direction.
#pragma once

#include "core/base/hash.h"
#include "core/base/node_id.h"

namespace aspen::named_groups {

// Below the numbers of the engine's own groups.
inline uint64_t number_of(BytesView name) {
  uint64_t number = 0;
  const Hash digest = hash("aspen/group-name/1", {name});
  for (size_t i = 0; i < sizeof number; ++i) number = number << 8 | digest[i];
  return (number >> 4) + 2;
}

class GroupKey {
 public:
  GroupKey(const NodeId& network, BytesView name, BytesView key)
      : secret_(hash("aspen/group-key/1", {network.view(), name, key})) {}

  Bytes proof(const NodeId& from, const NodeId& to) const {
    return Bytes(hash_view(hash("aspen/group-proof/1", {hash_view(secret_), from.view(), to.view()})));
  }
  // Tells the group from all others, without giving the key away.
  Bytes id() const { return Bytes(hash_view(hash("aspen/group-id/1", {hash_view(secret_)}))); }
  // Compares hashes, so that its time tells nothing about the right proof.
  bool accepts(BytesView given, const NodeId& from, const NodeId& to) const {
    return hash("aspen/compare", {given}) == hash("aspen/compare", {proof(from, to)});
  }

 private:
  Hash secret_;
};

}  // namespace aspen::named_groups
