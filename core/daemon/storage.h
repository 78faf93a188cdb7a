// One daemon's rows in the system keyspace: its record, its owner, its input log and its checkpoint.
//
// Every write is conditional and may be repeated, so a write with an unknown outcome is sent again until the
// outcome is known or the task is cancelled. A write whose condition fails returns kFenced.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/crypto/grant.h"
#include "core/daemon/protocol.h"
#include "core/module/system_store.h"

namespace aspen::daemon {

// The instance has lost the daemon through no fault of its own.
inline constexpr Code kFenced = Code::UNAVAILABLE;

// `daemon "name"`, for messages.
std::string label(std::string_view name);

struct Stored {
  Record record;
  uint64_t life = 0;      // the record's create revision; 0: there is no such daemon
  uint64_t revision = 0;  // its mod revision
  std::optional<Owner> owner = {};
  uint64_t owner_revision = 0;

  bool exists() const { return life != 0 && record.phase != Phase::stopping; }
  // The two rows are read one after the other, so their epochs can differ.
  bool hosted() const { return owner && owner->epoch == record.epoch; }
};

using Listing = std::map<std::string, Stored>;

// One page of the daemons that `who` may use and whose names sort after `after`; empty at the end.
rt::Task<Result<Listing>> list_stored(rt::Cx& cx, module::SystemStore& store, const crypto::Membership& who,
                                      std::string after);

class Storage {
 public:
  Storage(module::SystemStore& store, std::string name) : store_(store), name_(std::move(name)) {}

  rt::Task<Result<Stored>> read(rt::Cx& cx);
  // The same. Errors: NOT_FOUND unless the daemon exists.
  rt::Task<Result<Stored>> find(rt::Cx& cx);
  // The next batches from position `first` on; empty at the end of the log.
  rt::Task<Result<std::vector<Batch>>> read_log(rt::Cx& cx, uint64_t first);
  rt::Task<Result<Checkpoint>> read_checkpoint(rt::Cx& cx, CheckpointId id);

  // Writes `from.record` and makes `owner` the owner, unless the record or its owner changed since `from`
  // was read. Returns the daemon's life.
  rt::Task<Result<uint64_t>> acquire(rt::Cx& cx, Stored from, Owner owner, kv::LeaseId lease);
  // Writes `from.record` and leaves the daemon without an owner, on the same condition.
  rt::Task<Result<>> release(rt::Cx& cx, Stored from);
  // Deletes all rows of a daemon that is in phase `stopping`, the record last.
  rt::Task<Result<>> erase(rt::Cx& cx, uint64_t record_revision);

  // These succeed only while `owner` owns the daemon. `change` may be applied more than once.
  rt::Task<Result<>> update(rt::Cx& cx, Owner owner, std::function<void(Record&)> change);
  rt::Task<Result<>> append(rt::Cx& cx, Owner owner, const Batch& batch);
  rt::Task<Result<>> write_checkpoint(rt::Cx& cx, Owner owner, CheckpointId id, Bytes encoded);
  // Deletes the inputs that `current` includes, older checkpoints, and unfinished ones of earlier epochs.
  rt::Task<Result<>> truncate(rt::Cx& cx, Owner owner, CheckpointId current);

 private:
  Bytes key(module::Area area) const { return module::system_key(area, name_); }
  Bytes key(module::Area area, std::initializer_list<uint64_t> numbers) const;
  kv::Compare owned_by(const std::optional<Owner>& owner) const;
  kv::Transaction replace_record(const Stored& from) const;
  rt::Task<Result<Stored>> read_record(rt::Cx& cx);
  rt::Task<Result<kv::WriteReply>> resolve(rt::Cx& cx, kv::Transaction transaction);
  rt::Task<Result<>> commit(rt::Cx& cx, kv::Transaction transaction);
  rt::Task<Result<>> erase_range(rt::Cx& cx, kv::Compare condition, Bytes start, Bytes end);

  module::SystemStore& store_;
  std::string name_;
};

}  // namespace aspen::daemon
