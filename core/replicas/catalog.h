// Which objects of one kind exist, and on which members: a row for each in one area of the default store's
// system keyspace. A row without a name is the kind's own.
//
// Calls retry until the task's deadline. Errors: those of module::SystemStore; UNSUPPORTED under a leader
// that does not know the kind. Thread safety: none; the engine thread.
#pragma once

#include "core/module/mirror.h"
#include "core/module/module.h"
#include "core/replicas/entry.h"

namespace aspen::replicas {

class Catalog {
 public:
  // Leaves out `revision` and `row`. `network` is this node's.
  using Decode = Result<Entry> (*)(BytesView row, const NodeId& network);
  // `on_change` runs when entries() has changed.
  Catalog(const module::Context& context, module::Area area, Decode decode,
          std::function<void()> on_change = {});

  // From now on, entries() follows any replica of the default store, in a task of `region`. It may lag.
  void follow(rt::Region& region);
  const std::map<std::string, Entry>& entries() const { return entries_; }
  module::Mirror& mirror() { return mirror_; }
  // At which entries() was read; 0: not yet.
  uint64_t revision() const { return mirror_.revision(); }
  Bytes key_of(std::string_view name) const { return module::system_key(area_, name); }

  // These are linearizable, unless `stale`. The list is empty under a leader that does not know the kind.
  rt::Task<Result<std::optional<Entry>>> find(rt::Cx& cx, std::string name);
  rt::Task<Result<std::vector<Entry>>> list(rt::Cx& cx, bool stale = false);
  // Stores the row unless it has changed since `revision` (0: did not exist). Returns it as it is afterwards.
  rt::Task<Result<std::optional<Entry>>> replace(rt::Cx& cx, std::string name, uint64_t revision, Bytes row,
                                                 std::vector<kv::Op> also = {});

  // Gets whatever is read or written. `entry` is null if there was none at `revision`.
  std::function<void(const std::string& name, const Entry* entry, uint64_t revision)> on_entry;

 private:
  Result<std::optional<Entry>> take(const std::string& name, const kv::Record* row, uint64_t revision);
  void on_row(const Bytes& name, const kv::Record* row);

  const module::Context& context_;
  const module::Area area_;
  const Decode decode_;
  std::map<std::string, Entry> entries_;
  module::Mirror mirror_;
  bool follows_ = false;
};

}  // namespace aspen::replicas
