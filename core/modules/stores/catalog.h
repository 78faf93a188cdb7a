// Which named stores exist, and on which members: a row for each in the default store's system keyspace.
// The row without a name has the last id.
//
// Calls retry until the task's deadline. Errors: those of module::SystemStore; UNSUPPORTED while the cluster
// version is too low.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/mirror.h"
#include "core/module/module.h"
#include "core/modules/stores/protocol.h"

namespace aspen::stores {

struct Row {
  Entry entry;
  uint64_t revision = 0;  // of its last change
};

std::string title(std::string_view name);
// Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_store_name(std::string_view name);
inline Bytes entry_key(std::string_view name) {
  return module::system_key(module::Area::store, name);
}

class Catalog {
 public:
  // `on_change` runs when rows() has changed.
  Catalog(const module::Context& context, std::function<void()> on_change);

  // From now on, rows() follows any replica of the default store, in a task of `region`.
  void follow(rt::Region& region);
  const std::map<std::string, Row>& rows() const { return rows_; }
  // At which rows() was read; 0: not yet.
  uint64_t revision() const { return mirror_.revision(); }

  // Whether the network has ever had a named store, as far as rows() has followed.
  bool was_used() const { return mirror_.rows().contains(entry_key({})); }

  // These two are linearizable.
  rt::Task<Result<std::optional<Row>>> find(rt::Cx& cx, std::string name);
  rt::Task<Result<std::vector<Row>>> list(rt::Cx& cx);
  // As find(), but gives a store from a backup a few seconds to get its group in this network.
  rt::Task<Result<std::optional<Row>>> find_founded(rt::Cx& cx, std::string name, NodeId network);
  // Stores the entry, with the addresses that `members` have, unless its row has changed since `revision`.
  // Says whether it did.
  rt::Task<Result<bool>> replace(rt::Cx& cx, uint64_t revision, Entry entry, const raft::Config& members);

 private:
  module::SystemStore& store_;
  std::map<std::string, Row> rows_;
  module::Mirror mirror_;
  bool follows_ = false;
};

// Gives `entry` the addresses of its nodes, and takes those that it no longer names out of `may_found`.
Entry settled(Entry entry, const raft::Config& members);
// Gives `entry` a new group of these nodes. Requires: they are members.
Entry founded(Entry entry, const NodeId& network, std::vector<NodeId> nodes, const raft::Config& members);

}  // namespace aspen::stores
