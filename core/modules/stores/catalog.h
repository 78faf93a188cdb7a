// The rows of named stores in the default store's system keyspace. The row without a name has the last id.
#pragma once

#include "core/modules/stores/protocol.h"
#include "core/replicas/catalog.h"

namespace aspen::stores {

using replicas::Catalog;
using Row = replicas::Entry;

std::string title(std::string_view name);
// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_store_name(std::string_view name);
inline Bytes entry_key(std::string_view name) {
  return module::system_key(module::Area::store, name);
}

// As Catalog::Decode, and back.
Result<Row> decode_store(BytesView row, const NodeId& network);
Entry store_of(const Row& row);
inline uint64_t id_of(const Row& row) {
  return row.group - node::kNamedStoreGroupsAfter;
}

// Gives `entry` the addresses of its nodes, and takes those that it no longer names out of `may_found`.
Entry settled(Entry entry, const raft::Config& members);
// Gives `entry` a new group of these nodes. Requires: they are members.
Entry founded(Entry entry, const NodeId& network, std::vector<NodeId> nodes, const raft::Config& members);

}  // namespace aspen::stores
