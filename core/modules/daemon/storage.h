// One daemon's rows in the system keyspace: its record, its owner, its input log and its checkpoint.
//
// Every write is conditional and may be repeated, so a write with an unknown outcome is sent again until the
// outcome is known or the task is cancelled. A write whose condition fails returns kFenced.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/base/codes.h"
#include "core/crypto/grant.h"
#include "core/module/system_store.h"
#include "core/modules/daemon/protocol.h"

namespace aspen::daemon {

// The instance has lost the daemon through no fault of its own.
inline constexpr Code kFenced = Code::UNAVAILABLE;
// The message of kFenced when the store names another owner, or none.
inline constexpr const char* kDisowned = "it has moved, restarted or stopped";
inline bool is_disowned(const Error& error) {
  return error.code == kFenced && error.message == kDisowned;
}

// Its replay has disagreed with the first run. Callers get REMOTE_ERROR.
inline constexpr Code kDiverged = code::WRONG_KIND;

// `daemon "name"`, for messages.
std::string label(std::string_view name);

// The life of a daemon that was deleted before anybody read it. No record has it, and later lives are higher.
inline constexpr uint64_t kEndedLife = 1;

// NOT_FOUND, for a handle of a deleted daemon or group whose name is in use again. `what` is its label.
Error made_again(std::string_view what);

struct Stored {
  Record record;
  uint64_t life = 0;      // the record's create revision; 0: there is no such daemon
  uint64_t revision = 0;  // its mod revision
  std::optional<Owner> owner = {};
  uint64_t owner_revision = 0;
  uint64_t read_revision = 0;  // of the store when the record was read
  bool stray_notes = false;    // an earlier release has deleted the daemon, and left that row
  Authorities authorities = {};

  bool exists() const { return life != 0 && record.phase != Phase::stopping; }
  // The two rows are read one after the other, so their epochs can differ. The owner of a daemon that has
  // exited is only its courier.
  bool hosted() const { return owner && owner->epoch == record.epoch && record.phase != Phase::exited; }
};

// The key of a daemon's Notes is that of its record and this byte.
inline constexpr char kNotesMark = 0;
// Sets the notes of a record that exists. `row` may be null, or from before an earlier release took over.
void attach_notes(Stored& stored, const kv::Record* row);

// Whether a key of the quarantine's area is that of a BatchHeaders.
bool is_headers_key(BytesView key);
// Or that of an Attestation or a Summary.
bool is_certificate_key(BytesView key);

using Listing = std::map<std::string, Stored>;

// The prefixes of the daemons and groups that `who` may list. Errors: PERMISSION_DENIED.
Result<std::vector<Bytes>> listable_prefixes(const crypto::Membership& who);
// One page of the daemons under `prefixes` whose names sort after `after`; empty at the end.
rt::Task<Result<Listing>> list_stored(rt::Cx& cx, module::SystemStore& store, std::vector<Bytes> prefixes,
                                      std::string after);

class Storage {
 public:
  // Unless `life` is 0, reads refuse a daemon that has another one.
  Storage(module::SystemStore& store, std::string name, uint64_t life = 0)
      : store_(store), name_(std::move(name)), life_(life) {}
  const std::string& name() const { return name_; }
  uint64_t life() const { return life_; }
  // Called before a write is retried that a full disk or a quota has refused. A spawn, or a write with a
  // deadline, fails. At a quota, so does a write of inputs, outcomes, a chunk or an authority.
  std::function<void(const Error& refusal)> on_disk_full;

  rt::Task<Result<Stored>> read(rt::Cx& cx);
  // The same. Errors: NOT_FOUND unless the daemon exists.
  rt::Task<Result<Stored>> find(rt::Cx& cx);
  // The next batches from position `first` on; empty at the end of the log.
  rt::Task<Result<std::vector<Batch>>> read_log(rt::Cx& cx, uint64_t first, uint64_t revision = 0);
  // What a restart would read. Nothing after an `accept`. Requires: the daemon has no owner.
  rt::Task<Result<Reads>> reads_of_restart(rt::Cx& cx, const Record& record);
  // Empty if there is none, or if it is damaged.
  rt::Task<Result<Progress>> read_progress(rt::Cx& cx);
  // None unless the daemon has ended, and needs a courier.
  rt::Task<Result<std::optional<StoredOutbox>>> find_outbox(rt::Cx& cx, const Record& record);
  rt::Task<Result<bool>> is_pinned(rt::Cx& cx, NodeId host);
  // Has no effect unless the daemon has an owner.
  rt::Task<Result<>> pin(rt::Cx& cx, NodeId host);
  // The next outcomes, beginning with the row that has `position` or else a later one; empty at the end.
  rt::Task<Result<std::vector<Outcomes>>> read_outcomes(rt::Cx& cx, uint64_t position);
  // A checkpoint that was current at `revision` stays readable until the store compacts that revision.
  rt::Task<Result<Checkpoint>> read_checkpoint(rt::Cx& cx, CheckpointId id, uint64_t revision);
  // The next part of the program's state; empty at its end.
  rt::Task<Result<Bytes>> read_state(rt::Cx& cx, CheckpointId id, uint64_t revision, uint64_t offset);
  rt::Task<Result<std::unique_ptr<module::SystemWatch>>> watch_log(rt::Cx& cx, uint64_t first_revision);
  // The batch that such a change wrote, if any.
  rt::Task<Result<std::optional<Batch>>> appended(rt::Cx& cx, const kv::ChangeSet& changes);
  // Changes nothing. Errors: UNSUPPORTED while the cluster version is too low for inputs with headers.
  rt::Task<Result<>> check_stores_headers(rt::Cx& cx);
  // The same for signed daemons.
  rt::Task<Result<>> check_stores_certificates(rt::Cx& cx);
  // The same for a Tally and all that came with it.
  rt::Task<Result<>> check_keeps_work(rt::Cx& cx);
  // Up to that epoch. It has a summary only if its last host stored one.
  rt::Task<Result<Certificate>> read_certificate(rt::Cx& cx, uint64_t epoch);
  // These three fail with NOT_FOUND unless the daemon exists. No two daemons of one name share an id.
  rt::Task<Result<std::vector<QuarantinedEvent>>> read_quarantine(rt::Cx& cx, uint64_t after);
  // With its data and headers. Its `id` is its number.
  rt::Task<Result<Quarantined>> find_quarantined(rt::Cx& cx, uint64_t id);
  rt::Task<Result<>> discard(rt::Cx& cx, uint64_t id);
  // Shows each quarantined input, without its data.
  rt::Task<Result<>> scan_quarantine(rt::Cx& cx, std::function<void(const Quarantined&)> visit);
  // Stops counting at kQuarantineEventsMax.
  rt::Task<Result<size_t>> count_quarantined(rt::Cx& cx);
  // At least as recent as `stored`.
  rt::Task<Result<Tally>> read_tally(rt::Cx& cx, const Stored& stored);

  // Writes `from.record` and makes `owner` the owner, unless the record or its owner changed since `from`
  // was read. Returns the daemon's life. A spawn also writes `from.authorities`. It is refused if `restore`
  // is not the revision of module::restore_key().
  rt::Task<Result<uint64_t>> acquire(rt::Cx& cx, Stored from, Owner owner, kv::LeaseId lease, bool spawns,
                                     std::optional<uint64_t> restore = {});
  // Writes `from.record` and leaves the daemon without an owner, on the same condition.
  rt::Task<Result<>> release(rt::Cx& cx, Stored from);
  // Deletes all rows of a daemon that is in phase `stopping` and has no owner, the record last.
  // With revision 0, those of a daemon that has no record.
  rt::Task<Result<>> erase(rt::Cx& cx, uint64_t record_revision);

  // These succeed only while `owner` owns the daemon. `change` may be applied more than once.
  rt::Task<Result<>> update(rt::Cx& cx, Owner owner, std::function<void(Record&)> change,
                            Authorities added = {});
  // Either may be empty. Errors: as check_stores_headers(), if the batch has any.
  rt::Task<Result<>> append(rt::Cx& cx, Owner owner, const Batch& batch, const Outcomes& outcomes);
  // Requires: every chunk but a checkpoint's last has kStateChunkBytes.
  rt::Task<Result<>> write_chunk(rt::Cx& cx, Owner owner, CheckpointId id, uint64_t offset, Bytes chunk);
  // Deletes the inputs and outcomes that `current` includes, and the other checkpoints up to the owner's
  // `last_number`.
  rt::Task<Result<>> truncate(rt::Cx& cx, Owner owner, CheckpointId current, uint64_t last_number);
  // Makes the input at `position`, if it is logged, the first of a row.
  rt::Task<Result<>> split_log(rt::Cx& cx, Owner owner, uint64_t position);
  rt::Task<Result<>> erase_log(rt::Cx& cx, Owner owner, uint64_t first);
  // Moves the input from the log to the quarantine, and leaves `error` in its place. False if it is not
  // logged. `tallies`: check_keeps_work() passes. `is_capped`: only the latest kQuarantineEventsMax stay.
  rt::Task<Result<bool>> quarantine(rt::Cx& cx, Owner owner, Quarantined row, std::string error, bool tallies,
                                    bool is_capped);
  // Adds inputs, or outputs of one queue, to the quarantine, in order. Skips those that it has had before.
  // Returns Record::quarantined. Errors: BACKPRESSURE at kSettledQueuesMax.
  rt::Task<Result<uint64_t>> keep(rt::Cx& cx, Owner owner, const std::vector<Quarantined>& rows);
  // Checkpoint::outlived. Requires: check_keeps_work() passes.
  rt::Task<Result<>> write_outlived(rt::Cx& cx, Owner owner, CheckpointId id, const std::vector<Mark>& marks);
  // Deletes the assignments beyond kAssignmentsMax.
  rt::Task<Result<>> put_attestation(rt::Cx& cx, Owner owner, Attestation attestation);
  rt::Task<Result<>> put_summary(rt::Cx& cx, Owner owner, const Summary& summary);

 private:
  enum class GivesUp : uint8_t { never, at_quota, without_space };

  Bytes key(module::Area area) const { return module::system_key(area, name_); }
  Bytes key(module::Area area, std::initializer_list<uint64_t> numbers) const;
  Bytes notes_key() const { return key(module::Area::daemon_record) + kNotesMark; }
  // Outcomes are by their last position, and sort before the quarantined inputs of the same area.
  Bytes outcomes_key(uint64_t position) const {
    return key(module::Area::daemon_quarantine, {0, 0, position});
  }
  // Behind the last outcome, because a full disk accepts those rows.
  Bytes progress_key() const { return outcomes_key(UINT64_MAX); }
  Bytes pin_key() const { return key(module::Area::daemon_quarantine, {0, 2}); }
  // A batch's headers are by its first position, between those two.
  Bytes headers_key(uint64_t first) const { return key(module::Area::daemon_quarantine, {0, 1, first}); }
  Bytes certificate_key(uint64_t slot) const {
    return key(module::Area::daemon_quarantine, {0, 1, UINT64_MAX, slot});
  }
  rt::Task<Result<>> check_stores(rt::Cx& cx, Bytes unused, Bytes value = {});
  kv::Compare owned_by(const std::optional<Owner>& owner) const;
  kv::Transaction replace_record(const Stored& from) const;
  void put_authorities(kv::Transaction& transaction, const Authorities& authorities) const;
  void put_batch(kv::Transaction& transaction, const Batch& batch) const;
  // Completes the batches that begin at `firsts`, which ascend and are not empty.
  rt::Task<Result<>> read_headers(rt::Cx& cx, std::vector<Batch>& batches, std::vector<uint64_t> firsts,
                                  uint64_t revision);
  void put_quarantined(kv::Transaction& transaction, Quarantined row) const;
  kv::Op erase_quarantined(uint64_t number) const;
  // Errors: NOT_FOUND for an id of an earlier daemon.
  rt::Task<Result<uint64_t>> number_of(rt::Cx& cx, const Stored& stored, uint64_t id);
  rt::Task<Result<std::optional<Batch>>> find_batch(rt::Cx& cx, uint64_t position);
  rt::Task<Result<Bytes>> read_chunks(rt::Cx& cx, CheckpointId id, uint64_t revision, uint64_t offset);
  rt::Task<Result<Stored>> read_record(rt::Cx& cx);
  rt::Task<Result<kv::WriteReply>> resolve(rt::Cx& cx, kv::Transaction transaction,
                                           GivesUp gives_up = GivesUp::never);
  rt::Task<Result<>> commit(rt::Cx& cx, kv::Transaction transaction, GivesUp gives_up = GivesUp::never);
  rt::Task<Result<>> erase_range(rt::Cx& cx, kv::Compare condition, Bytes start, Bytes end);

  module::SystemStore& store_;
  std::string name_;
  uint64_t life_;
};

}  // namespace aspen::daemon
