// One daemon on one host for one epoch: drives its Inbox, its Feed and the program's object.
//
// An instance starts in one of four ways, and then serves until it ends. It is never reused, so a daemon
// that returns to a host cannot see stale state.
//
//   spawn     create the object, acquire the name
//   restart   acquire the daemon, restore the checkpoint, replay the log
//   standby   restore the checkpoint, replay as the source directs, acquire (the cutover), replay the rest
//   follower  restore the checkpoint, follow the log until promoted, acquire, replay the rest
//
// An idle instance has no task. The sections of private methods name their source files.
//
// Invariants: the program sees only logged inputs, unless the daemon is volatile and its host's lease is
// certain to hold. Every write is fenced by owner(). Lifetime: its tasks and the requests that use it share
// ownership. Thread safety: none; the engine thread.
#pragma once

#include "core/daemon/chunker.h"
#include "core/daemon/feed.h"
#include "core/daemon/lease.h"
#include "core/daemon/outputs.h"
#include "core/daemon/services.h"
#include "core/daemon/timers.h"
#include "core/daemon/work_queue.h"

namespace aspen::daemon {

class Instance : public std::enable_shared_from_this<Instance> {
 public:
  enum class Start : uint8_t { spawn, restart, standby, follower };
  enum class Stage : uint8_t { preparing, acquiring, acquired, serving, running };
  using Ended = std::function<void(const Instance& instance, const Error& why)>;

  Instance(Services& services, Lease& lease, std::shared_ptr<WorkQueue> queue, uint64_t id, std::string name,
           Stored from);

  void start(Start how, Ended ended);
  // Cancels its tasks, redirects its senders and destroys the program's object. Idempotent.
  void end(const Error& why);
  void offer(const NodeId& sender, Event event, Respond respond);
  // Gives the program a control event, which is not logged. Ignored unless the instance serves.
  void control(EventKind kind);
  Statistics statistics() const;

  // These fail with the reason for end().
  rt::Task<Result<>> wait_running(rt::Cx& cx);
  rt::Task<Result<>> subscribe(rt::Cx& cx, std::string pattern);
  // Logs an `exit` or `down` event, unless `sequence` was reached for this kind, source and session.
  rt::Task<Result<>> signal(rt::Cx& cx, EventKind kind, std::string source, Bytes data, uint64_t session,
                            uint64_t sequence);
  // Sends the `shutdown` event and awaits its answer. A volatile daemon also stores its state.
  rt::Task<Result<>> prepare_shutdown(rt::Cx& cx);
  // Stores a new checkpoint.
  rt::Task<Result<>> save(rt::Cx& cx);
  // For the source of a migration, which logs its inputs until unreserve(). snapshot() begins a checkpoint
  // and wait_checkpoint() awaits its storage.
  rt::Task<Result<>> snapshot(rt::Cx& cx);
  rt::Task<Result<>> wait_checkpoint(rt::Cx& cx);
  // Waits until all that was published to its subscriptions so far is in the log.
  rt::Task<Result<>> drain_subscriptions(rt::Cx& cx);
  // For the target: carries out the step. The result is meaningful after the cutover.
  rt::Task<Result<Moved>> follow(rt::Cx& cx, Step step);

  bool following() const { return how_ == Start::follower && !promotion_; }
  // Acquires the daemon as `current` shows it. A follower that cannot continue from its state ends instead.
  void promote(Stored current);

  // A running instance is reserved for one migration, export or subscription at a time, and meanwhile begins
  // no checkpoint of its own, which would truncate the log under a target.
  bool reserve() { return stage_ == Stage::running && !std::exchange(reserved_, true); }
  void unreserve();

  const std::string& name() const { return name_; }
  const std::string& kind() const { return queue_->kind(); }
  const Owner& owner() const { return owner_; }
  Stage stage() const { return stage_; }
  uint64_t processed() const { return inbox_.processed(); }
  // The migration for which it stands by, or 0.
  uint64_t migration() const { return migration_; }

 private:
  // What a restart would have to replay, or would lose.
  struct Unsaved {
    size_t events = 0;
    size_t bytes = 0;
    DurationNs work_time = 0;
    TimeNs since = kNever;
  };
  struct Saving {
    CheckpointId id;
    Unsaved covered;
    Chunker chunks = {};
    Result<> outcome = {};
    bool answered = false;
  };
  // A committed input, or with position 0 a snapshot, on its way to the program.
  struct Queued {
    uint64_t position = 0;
    uint64_t epoch = 0;
    WallNs time = 0;
    bool logged = true;
    Input input = {};
  };

  // instance.cc: starting and ending.
  void launch(const char* name, module::Ordered<> body);  // a task whose failure ends the instance
  rt::Task<Result<>> until(rt::Cx& cx, std::function<bool()> condition);
  rt::Task<Result<>> run(rt::Cx& cx);
  rt::Task<Result<>> acquire(rt::Cx& cx, Stored from, Phase phase);
  rt::Task<Result<>> open_subscriptions(rt::Cx& cx);
  void start_reading(uint64_t subscription);
  rt::Task<Result<>> read_subscription(rt::Cx& cx, size_t index);
  Work work(WorkKind kind, Bytes data = {}) const;
  const Settings& settings() const { return from_.record.settings; }
  TimeNs now() const { return services_.node.executor.now(); }
  bool serving() const { return stage_ >= Stage::serving && !leaving_ && !ended_; }

  // instance_events.cc: from an input's arrival to its reply.
  std::optional<Answer> obstacle(bool from_daemon) const;
  bool logging() const;
  void commit_inputs();
  rt::Task<Result<>> write_log(rt::Cx& cx);
  Batch seal();
  void dispatch(Batch batch, bool logged);
  void feed_program();
  void finish(const Queued& item, Result<Bytes> result, std::vector<Effect> effects);
  void advance();
  void arm_timers();
  void fire_timers();

  // instance_outputs.cc
  void add_outputs(const Queued& item, std::vector<Effect>& effects);
  void start_delivery(const std::string& queue);
  rt::Task<Result<>> deliver(rt::Cx& cx, std::string queue);
  rt::Task<Result<>> send_outputs(rt::Cx& cx, std::string queue);
  rt::Task<Result<>> publish_outputs(rt::Cx& cx);
  Result<> count_delivery(const Destination& to, const Result<>& outcome);
  rt::Task<Result<>> record_delivered(rt::Cx& cx);

  // instance_state.cc: restoring and checkpoints.
  rt::Task<Result<>> load(rt::Cx& cx);
  rt::Task<Result<>> initialize(rt::Cx& cx, const char* function, Work item);
  rt::Task<Result<Bytes>> read_state(rt::Cx& cx);
  Error raised(const char* function, const Error& error) const;
  size_t log_bytes() const { return unsaved_.bytes + (saving_ ? saving_->covered.bytes : 0); }
  void consider_checkpoint();
  void begin_checkpoint();
  void submit_snapshot();
  void add_state(Bytes part);
  rt::Task<Result<Bytes>> write_state(rt::Cx& cx, Bytes part);
  rt::Task<Result<>> write_checkpoint(rt::Cx& cx);

  // instance_replay.cc: reading the log, also as a standby or follower.
  rt::Task<Result<>> replay(rt::Cx& cx, uint64_t position);
  rt::Task<Result<>> replay_batch(rt::Cx& cx, Batch batch);
  rt::Task<Result<>> stand_by(rt::Cx& cx);
  rt::Task<Result<>> await_promotion(rt::Cx& cx);
  rt::Task<Result<>> tail_log(rt::Cx& cx);
  rt::Task<Result<>> confirm_inputs(rt::Cx& cx);
  bool can_continue(const Stored& current) const;
  void open_gate(uint64_t position);

  // instance_crash.cc: exits, crashes and restarts.
  rt::Task<Result<>> recover(rt::Cx& cx, Stored from);
  rt::Task<Result<>> investigate(rt::Cx& cx, Suspect suspect);
  rt::Task<Result<>> probe(rt::Cx& cx, Suspect suspect, uint64_t last);
  void release_probe_lock();
  rt::Task<Result<Error>> quarantine(rt::Cx& cx, Suspect suspect, std::string reason);
  void leave(module::Ordered<> how);
  rt::Task<Result<>> crash(rt::Cx& cx, uint64_t position, bool logged, std::string reason);
  rt::Task<Result<>> exit(rt::Cx& cx, uint64_t position, std::string reason);
  rt::Task<Result<>> release(rt::Cx& cx, std::function<void(Record&)> change);

  Services& services_;
  Lease& lease_;
  kv::LeaseId lease_id_ = 0;
  std::shared_ptr<WorkQueue> queue_;
  std::string name_;
  Storage storage_;
  Stored from_;  // as acquired; the subscriptions and what only the owner writes are kept current
  Owner owner_;
  Inbox inbox_;
  Feed feed_{inbox_};
  std::vector<uint64_t> subscriptions_;  // the channel module's ids, in the record's order
  Statistics counted_;
  uint64_t& kind_events_;

  Start how_ = Start::spawn;
  Stage stage_ = Stage::preparing;
  bool loaded_ = false;
  bool reserved_ = false;
  uint64_t migration_ = 0;
  Step step_;
  std::unique_ptr<Stored> promotion_;
  TimeNs acquire_began_ = 0;
  DurationNs pause_ = 0;

  TimeNs log_until_ = 0;  // of a volatile daemon
  bool migrating_ = false;
  bool writing_ = false;
  bool backpressure_ = false;
  std::list<Queued> queued_;
  uint64_t gate_ = UINT64_MAX;  // the last position that the program may get
  size_t in_program_ = 0;       // unanswered inputs and snapshots
  size_t controls_ = 0;         // unanswered control events
  TimeNs working_since_ = 0;

  Timers timers_;
  uint64_t timers_wait_for_ = 0;  // the position of the last input that may fire one
  TimeNs check_clock_at_ = 0;
  rt::Timer alarm_;

  Outputs outputs_;
  std::set<std::string> delivering_;
  bool recording_ = false;

  std::optional<Result<Bytes>> initialized_;
  TimeNs initialize_by_ = 0;
  uint64_t restored_bytes_ = 0;
  std::unique_ptr<Saving> saving_;
  uint64_t checkpoints_ = 0;
  Result<> snapshot_outcome_;
  Unsaved unsaved_;
  TimeNs rest_until_ = 0;
  rt::Timer checkpoint_timer_;

  bool leaving_ = false;             // the program's answers no longer count
  std::optional<Reply> last_reply_;  // to the input that ended the daemon; sent by end()
  std::optional<Error> ended_;
  Ended on_ended_;
  rt::Notify changed_;
  TaskSet tasks_;
};

}  // namespace aspen::daemon
