// Follows one log and passes its records to a Reducer, which holds the state.
//
// Three tasks run until close(): one reads a batch ahead, one calls the reducer, and one saves checkpoints.
// Only the second touches the reducer, so a snapshot always lies between two records.
//
// Invariants: the state includes exactly the records from the start to position(), less the skipped ones.
// After a failure nothing more is folded or saved.
// Thread safety: none; the engine thread.
#pragma once

#include <span>

#include "core/module/tasks.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/projection/checkpoint.h"
#include "core/modules/projection/types.h"
#include "core/rt/notify.h"

namespace aspen::projection {

// One call at a time.
class Reducer {
 public:
  struct Progress {
    size_t folded = 0;
    std::optional<std::string> failure = {};  // of the record after those
  };

  virtual ~Reducer() = default;
  virtual rt::Task<Result<>> restore(rt::Cx& cx, Bytes state) = 0;
  // Folds or fails at least the first record.
  virtual rt::Task<Result<Progress>> apply(rt::Cx& cx, std::span<const eventlog::Record> records) = 0;
  virtual rt::Task<Result<Bytes>> snapshot(rt::Cx& cx) = 0;
};

class Fold : public std::enable_shared_from_this<Fold> {
 public:
  struct Snapshot {
    uint64_t position = 0;
    WallNs time = 0;  // of the last record
    Result<Bytes> state;
  };

  Fold(const module::Context& context, eventlog::EventLogs& logs, std::string log, FoldOptions options,
       std::shared_ptr<Reducer> reducer);

  // Loads the checkpoint and starts the tasks. Call close() whatever it returns.
  rt::Task<Result<>> open(rt::Cx& cx);
  void close();

  // Waits until position() is at least `position`. With 0, that is the log's end, or if `local` the start.
  // Errors: those of usable(), unless a `position` other than 0 was reached first and the log still exists;
  // NOT_FOUND if `log_id` is neither 0 nor that of the fold's log.
  rt::Task<Result<>> wait(rt::Cx& cx, uint64_t position, bool local, uint64_t log_id = 0);
  // One that is at least as recent as the call.
  rt::Task<Result<std::shared_ptr<const Snapshot>>> snapshot(rt::Cx& cx);
  rt::Task<Result<>> checkpoint(rt::Cx& cx);

  // Errors: why it failed; CANCELLED once it is closed.
  Result<> usable() const;
  bool closed() const { return closed_; }
  const std::string& log() const { return log_; }
  // 0 until the log has been seen.
  uint64_t log_id() const { return log_id_; }
  uint64_t position() const { return info_.position; }
  const FoldInfo& info() const { return info_; }
  // Notified whenever any of the above changes.
  rt::Notify& changed() { return changed_; }

  std::function<void()> on_failure = [] {};  // runs at most once, and not after close()

 private:
  // Empty while the log has not been created. Errors: NOT_FOUND once it was deleted.
  rt::Task<Result<eventlog::Info>> describe_log(rt::Cx& cx);
  // Binds the fold to the first log that it sees. Errors: NOT_FOUND for any other.
  Result<> see_log(uint64_t id);
  rt::Task<Result<bool>> matches_log(rt::Cx& cx, CheckpointHeader header);
  void start(const char* name, rt::Task<Result<>> (Fold::*loop)(rt::Cx&));
  void stop(Error why);
  rt::Task<Result<>> read_loop(rt::Cx& cx);
  rt::Task<Result<>> reduce_loop(rt::Cx& cx);
  rt::Task<Result<>> checkpoint_loop(rt::Cx& cx);
  rt::Task<Result<>> apply(rt::Cx& cx, std::span<const eventlog::Record> records);
  rt::Task<Result<>> take_snapshot(rt::Cx& cx);
  rt::Task<Result<>> save(rt::Cx& cx);

  const module::Context context_;
  eventlog::EventLogs& logs_;
  const std::string log_;
  const FoldOptions options_;
  const std::shared_ptr<Reducer> reducer_;
  CheckpointRows rows_;

  uint64_t log_id_;
  std::optional<uint64_t> reader_;
  module::TaskSet tasks_{context_.background, "the fold has stopped"};
  std::vector<eventlog::Record> inbox_;
  std::optional<Bytes> to_restore_;  // engaged until the reducer has it
  FoldInfo info_;
  WallNs time_ = 0;  // of the last record
  std::shared_ptr<const Snapshot> snapshot_;
  bool snapshot_wanted_ = false;
  uint64_t saved_position_ = 0;  // there is nothing to save up to here
  size_t saved_bytes_ = 0;
  uint64_t distrusted_ = 0;  // the generation of a checkpoint that did not match the log
  std::optional<Error> stopped_;
  bool closed_ = false;
  rt::Notify changed_;
};

}  // namespace aspen::projection
