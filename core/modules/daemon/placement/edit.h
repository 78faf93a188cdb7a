// Transactions over several daemons' rows.
#pragma once

#include "core/module/mirror.h"
#include "core/modules/daemon/storage.h"

namespace aspen::daemon {

using module::Span;

// A daemon's record, without its owner and notes. It does not exist if `row` is null or unreadable.
Stored parse_record(const kv::Record* row);

inline bool is_alive(const Stored& stored) {
  return stored.exists() && stored.record.phase != Phase::exited;
}

class Edit {
 public:
  // Revision 0: the key is absent.
  Edit& expect(Bytes key, uint64_t revision);
  Edit& put(Bytes key, Bytes value, kv::LeaseId lease = 0);
  Edit& erase(Bytes key);
  Edit& add(kv::Op step);
  // Writes `stored.record` unless the record has changed since it was read.
  Edit& update(const std::string& name, const Stored& stored);
  // Writes its notes too. Requires: update() or release().
  Edit& put_notes(const std::string& name, const Notes& notes);
  // The same as update(), and removes the owner, which fences the running instance.
  Edit& release(const std::string& name, Stored stored);
  // Begins to delete the daemon, unless its name has been reused. Its hosts finish the deletion.
  Edit& remove(const std::string& name, Stored stored);

  const kv::Transaction& transaction() const { return transaction_; }
  bool empty() const { return transaction_.then.empty(); }
  // The new revision, or 0 if a condition failed.
  rt::Task<Result<uint64_t>> commit(rt::Cx& cx, module::SystemStore& store) const;

 private:
  kv::Transaction transaction_;
};

}  // namespace aspen::daemon
