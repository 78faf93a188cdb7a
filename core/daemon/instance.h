// One daemon on one host for one epoch: drives its Inbox, its Feed and the program's object.
//
// An instance starts in one of three ways, and then serves until it ends. It is never reused, so a daemon
// that returns to a host cannot see stale state.
//
//   spawn     create the object, acquire the name
//   restart   acquire the daemon, restore the checkpoint, replay the log
//   standby   restore the checkpoint, replay as the source directs, acquire (the cutover), replay the rest
//
// Invariants: the program sees only durable inputs. Every write is fenced by owner().
// Lifetime: its tasks and the requests that use it share ownership.
// Thread safety: none; the engine thread.
#pragma once

#include "core/daemon/feed.h"
#include "core/daemon/lease.h"
#include "core/daemon/services.h"
#include "core/daemon/work_queue.h"

namespace aspen::daemon {

class Instance : public std::enable_shared_from_this<Instance> {
 public:
  enum class Start : uint8_t { spawn, restart, standby };
  enum class Stage : uint8_t { preparing, acquiring, acquired, serving, running };
  using Ended = std::function<void(const Instance& instance, const Error& why)>;

  Instance(Services& services, Lease& lease, std::shared_ptr<WorkQueue> queue, uint64_t id, std::string name,
           Stored from);

  void start(Start how, Ended ended);
  // Cancels its tasks, redirects its senders and destroys the program's object. Idempotent.
  void end(const Error& why);
  void offer(const NodeId& sender, Event event, Respond respond);

  // These fail with the reason for end().
  rt::Task<Result<>> wait_running(rt::Cx& cx);
  rt::Task<Result<>> subscribe(rt::Cx& cx, std::string pattern);
  // For the source of a migration. snapshot() begins a checkpoint and wait_checkpoint() awaits its storage.
  rt::Task<Result<>> snapshot(rt::Cx& cx);
  rt::Task<Result<>> wait_checkpoint(rt::Cx& cx);
  // Waits until all that was published to its subscriptions so far is in the log.
  rt::Task<Result<>> drain_subscriptions(rt::Cx& cx);
  // For the target: carries out the step. The result is meaningful after the cutover.
  rt::Task<Result<Moved>> follow(rt::Cx& cx, Step step);

  // A running instance is reserved for one migration or subscription at a time, and meanwhile begins no
  // checkpoint of its own, which would truncate the log under a target.
  bool reserve() { return stage_ == Stage::running && !std::exchange(reserved_, true); }
  void unreserve();

  const std::string& name() const { return name_; }
  const std::string& kind() const { return queue_->kind(); }
  const Owner& owner() const { return owner_; }
  Stage stage() const { return stage_; }
  uint64_t processed() const { return inbox_.processed(); }
  // The migration for which it stands by, or 0.
  uint64_t migration() const { return how_ == Start::standby ? from_.record.migration : 0; }

 private:
  enum class Saving : uint8_t { idle, requested, snapshot, writing };
  // What a restart would have to replay.
  struct Unsaved {
    size_t events = 0;
    size_t bytes = 0;
    DurationNs work_time = 0;
  };

  // A task whose failure ends the instance.
  void launch(const char* name, module::Ordered<> body);
  rt::Task<Result<>> until(rt::Cx& cx, std::function<bool()> condition);

  rt::Task<Result<>> run(rt::Cx& cx);
  rt::Task<Result<>> acquire(rt::Cx& cx, Stored from, Phase phase);
  rt::Task<Result<>> load(rt::Cx& cx);
  rt::Task<Result<>> replay(rt::Cx& cx, uint64_t position);
  rt::Task<Result<>> stand_by(rt::Cx& cx);
  rt::Task<Result<>> write_log(rt::Cx& cx);
  rt::Task<Result<>> write_checkpoints(rt::Cx& cx);
  rt::Task<Result<Checkpoint>> take_snapshot(rt::Cx& cx);

  void start_reading(uint64_t subscription);
  rt::Task<Result<>> read_subscription(rt::Cx& cx, size_t index);

  Work work(WorkKind kind, Bytes data = {}) const;
  Error raised(const char* function, const Error& error) const;
  rt::Task<Result<>> initialize(rt::Cx& cx, const char* function, Work item);
  void dispatch(Batch batch);
  void finish(Result<Bytes> result, bool log_failure);

  Services& services_;
  Lease& lease_;
  std::shared_ptr<WorkQueue> queue_;
  std::string name_;
  Storage storage_;
  Stored from_;  // as read before the start; life and subscriptions are kept current
  Owner owner_;
  Inbox inbox_;
  Feed feed_{inbox_};
  std::vector<uint64_t> subscriptions_;  // the channel module's ids, in the record's order

  Start how_ = Start::spawn;
  Stage stage_ = Stage::preparing;
  bool loaded_ = false;
  bool reserved_ = false;
  Step step_;
  TimeNs acquire_began_ = 0;
  DurationNs pause_ = 0;

  Saving saving_ = Saving::idle;
  Result<> snapshot_outcome_;
  Unsaved unsaved_;
  TimeNs working_since_ = 0;

  std::optional<Error> ended_;
  Ended on_ended_;
  rt::Notify changed_;
  TaskSet tasks_;
};

}  // namespace aspen::daemon
