// A member's part of the audit log, which no ticket can write.
//
// The entry of an action that writes the system keyspace joins that transaction. Any other action is noted
// after it has succeeded: the member holds the entry until the leader has written it.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/admin/leader.h"
#include "core/rt/notify.h"

namespace aspen::admin {

// Big-endian, so that keys sort by it.
Bytes ordered_number(uint64_t number);
// If `prefix` has `rows_max` rows, makes `transaction` delete all but the last `rows_max` - 1, and returns
// the highest key that it deletes. Otherwise the result is empty.
Result<Bytes> trim_rows(const Host& host, const Bytes& prefix, uint32_t rows_max,
                        kv::Transaction& transaction);

class AuditLog {
 public:
  AuditLog(const module::Context& context, Host& host) : context_(context), host_(host) {}

  // Adds the entry to `transaction.then`.
  Result<> attach(const module::Caller& caller, Entry entry, kv::Transaction& transaction);
  module::Author author_of(const NodeId& node, const crypto::Membership& ticket) const;
  // Errors: PERMISSION_DENIED for the lease of a freeze.
  Result<> check_revocable(kv::LeaseId lease) const;

  // Calls `done` when the entry is written, or after kEntryWait. Notes of one `revision` make one entry,
  // unless it is 0.
  void note(const module::Caller& caller, Entry entry, uint64_t revision,
            std::move_only_function<void()> done);
  // Delivers notes until it is cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);
  // Waits for the notes made so far.
  rt::Task<Result<>> flush(rt::Cx& cx) { return wait_for(cx, notes_); }
  // On the leader.
  rt::Task<Result<>> write(rt::Cx& cx, Note note);

  module::Counters status() const {
    return {{"audit_pending", pending_.size()}, {"audit_dropped", dropped_}};
  }

 private:
  Note stamp(const module::Caller& caller, Entry entry, uint64_t revision) const;
  Result<> add(const Note& note, kv::Transaction& transaction) const;
  rt::Task<Result<>> wait_for(rt::Cx& cx, uint64_t number);

  module::Context context_;
  Host& host_;
  std::map<uint64_t, Note> pending_;  // by number
  uint64_t notes_ = 0;
  uint64_t dropped_ = 0;
  rt::Notify work_;
  rt::Notify written_;
};

}  // namespace aspen::admin
