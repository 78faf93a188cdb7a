// One daemon on one host for one epoch: carries out what its Processor decides, with the store, the
// mesh and the program's object.
//
// An instance starts in one of five ways, and then serves until it ends. It is never reused, so a daemon
// that returns to a host cannot see stale state.
//
//   spawn     create the object, acquire the name
//   restart   acquire the daemon, restore the checkpoint, replay the log
//   standby   restore the checkpoint, replay as the source directs, acquire (the cutover), replay the rest
//   follower  restore the checkpoint, follow the log until promoted, acquire, replay the rest
//   courier   acquire a daemon that has exited, and only deliver its outputs, without the program
//
// An idle instance has no task. The sections of private methods name their source files.
//
// Invariants: the program sees only logged inputs, unless the daemon is volatile and its host's lease is
// certain to hold. Every write is fenced by owner(). Lifetime: its tasks and the requests that use it share
// ownership. Thread safety: none; the engine thread.
#pragma once

#include "core/module/lease.h"
#include "core/modules/daemon/blame.h"
#include "core/modules/daemon/checkpoints.h"
#include "core/modules/daemon/feed.h"
#include "core/modules/daemon/life_masks.h"
#include "core/rt/idle_time.h"

namespace aspen::daemon {

class Instance : public std::enable_shared_from_this<Instance> {
 public:
  enum class Start : uint8_t { spawn, restart, standby, follower, courier };
  enum class Stage : uint8_t { preparing, acquiring, acquired, serving, running };
  using Ended = std::function<void(const Instance& instance, const Error& why)>;

  Instance(Services& services, module::Lease& lease, std::shared_ptr<WorkQueue> queue, uint64_t id,
           std::string name, Stored from, Share share);

  void start(Start how, Ended ended);
  // So that it can leave a long mailbox to its next host.
  void limit_lookahead() { core_.limit_lookahead(); }
  // Cancels its tasks, redirects its senders and destroys the program's object. Idempotent.
  void end(const Error& why);
  void offer(const NodeId& sender, Event event, Respond respond, Share sender_share);
  // Gives the program a control event, which is not logged. Ignored unless the instance serves.
  void control(EventKind kind);
  Statistics statistics() const { return core_.statistics(now()); }
  // None unless it is signed, has its assignment and has replayed its log.
  std::optional<Summary> summary() const { return signer_.summary(); }

  // These fail with the reason for end().
  rt::Task<Result<>> wait_running(rt::Cx& cx);
  rt::Task<Result<>> subscribe(rt::Cx& cx, std::string pattern, Authority authority);
  rt::Task<Result<>> redo(rt::Cx& cx, Redo request);
  // Logs an `exit` or `down` event, unless `sequence` was reached for this kind, source and session.
  rt::Task<Result<>> signal(rt::Cx& cx, EventKind kind, std::string source, Bytes data, uint64_t session,
                            uint64_t sequence);
  // Sends the `shutdown` event, takes no further events, and stores a checkpoint that leaves nothing to
  // replay. With `moves`, another host will continue the daemon.
  rt::Task<Result<>> prepare_shutdown(rt::Cx& cx, bool moves);
  // For a closing host: stores a checkpoint and processes nothing beyond it, so that the daemon can wait for
  // its migration with nothing to replay. A further call first processes what has arrived meanwhile.
  rt::Task<Result<>> park(rt::Cx& cx);
  bool parked() const { return parked_; }
  // Whether an input or a timer waits for a parked instance.
  bool has_waiting_work() const;
  // Stores a new checkpoint.
  rt::Task<Result<>> save(rt::Cx& cx) { return checkpoints_.save(cx); }
  // For the source of a migration, which logs its inputs until unreserve(). snapshot() begins a checkpoint
  // and wait_checkpoint() awaits its storage. With `pause`, the program gets no input beyond that checkpoint.
  rt::Task<Result<>> snapshot(rt::Cx& cx, bool pause);
  rt::Task<Result<>> wait_checkpoint(rt::Cx& cx) { return checkpoints_.wait(cx); }
  Deliveries& deliveries() { return deliveries_; }
  // Stores the outcomes of the inputs that are processed now.
  rt::Task<Result<>> store_outcomes(rt::Cx& cx);
  // While its replayed event calls `callee`. Fails once that one's replay waits for this one.
  rt::Task<Result<>> watch_replay_call(rt::Cx& cx, std::string callee);
  // Waits until all that was published to its subscriptions so far is in the log.
  rt::Task<Result<>> drain_subscriptions(rt::Cx& cx);
  // For the target: carries out the step. The result is meaningful after the cutover.
  rt::Task<Result<Moved>> follow(rt::Cx& cx, Step step);

  bool has_authority(const std::string& pattern, const Authority& authority) const;
  // Ignores rows that are older than those that it has.
  void update_authorities(const Stored& stored);

  bool is_courier() const { return how_ == Start::courier; }
  bool following() const { return how_ == Start::follower && !promotion_; }
  // Acquires the daemon as `current` shows it. A follower that cannot continue from its state ends instead.
  void promote(Stored current);

  // A running instance is reserved for one migration, export or subscription at a time, and meanwhile begins
  // no checkpoint of its own, which would truncate the log under a target.
  bool reserve() { return stage_ == Stage::running && !std::exchange(reserved_, true); }
  void unreserve();

  const std::string& name() const { return name_; }
  const std::string& kind() const { return queue_->kind(); }
  uint32_t version() const { return queue_->version(); }
  const Owner& owner() const { return owner_; }
  uint64_t life() const { return from_.life; }
  Share share() const { return share_; }
  Stage stage() const { return stage_; }
  uint64_t processed() const { return core_.inbox.processed(); }
  uint64_t state_bytes() const { return from_.record.checkpoint.state_bytes; }
  // Its constructor or restore has failed in a way that suggests a fault of this host.
  bool failed_to_start() const { return failed_to_start_; }
  // Since when the program has been in its current callback; kNever if it has none.
  TimeNs busy_since() const { return core_.busy_since(); }
  // When a closing host stops waiting for it, unless it makes progress.
  TimeNs patience() const;
  // Empty unless it is stuck.
  std::string why_stuck() const;
  bool closing() const { return closing_; }
  // It will process nothing beyond the processor's gate.
  bool holding() const { return closing_ || parked_; }
  bool migrating() const { return migrating_; }
  // It is on its way to another host, as opposed to crashing or being ended.
  bool moves_on() const { return !leaving_ && (migrating_ || (closing_ && !deliveries_.exits())); }
  bool leaving() const { return leaving_; }
  bool owns() const { return stage_ >= Stage::acquired && !ended_; }
  bool runs_freely() const { return stage_ == Stage::running && serving() && !reserved_ && !holding(); }
  // The migration for which it stands by, or 0.
  uint64_t migration() const { return migration_; }

  bool pause_was_wasted = false;  // a migration's target kept it paused, and then failed

  // For its parts.
  bool is_revoked(const std::string& pattern = {}) const;
  Result<> authorize_output(const Destination& to) const;
  // See life_masks.h.
  uint64_t life_mask() const { return store_mask(services_.node, life()) ^ restore_.mask; }
  // Whether no other host can have taken the daemon for want of a lease.
  bool holds_lease() const { return lease_.holds(lease_id_, now()); }
  // Whether it is a log's record beyond this instance's position.
  bool is_unread(const Input& input) const;
  Error raised(Callback callback, const Error& error) const;
  rt::Task<Result<>> probe(rt::Cx& cx, Callback callback, uint64_t position, module::Ordered<> body);
  void end_probes() { shared_turn_.reset(); }
  void report();

 private:
  friend class InstancePart;

  // instance.cc: starting and ending.
  void launch(const char* name, module::Ordered<> body);  // a task whose failure ends the instance
  rt::Task<Result<>> until(rt::Cx& cx, std::function<bool()> condition);
  rt::Task<Result<>> run(rt::Cx& cx);
  rt::Task<Result<>> acquire(rt::Cx& cx, Stored from, Phase phase);
  // Changes the stored record and this instance's copy.
  rt::Task<Result<>> update(rt::Cx& cx, std::function<void(Record&)> change);
  rt::Task<Result<>> open_subscriptions(rt::Cx& cx);
  // Returns 0 for a log.
  rt::Task<Result<uint64_t>> open_subscription(rt::Cx& cx, std::string pattern);
  void start_reading(uint64_t subscription, const std::string& pattern);
  rt::Task<Result<>> read_subscription(rt::Cx& cx, size_t index);
  rt::Task<Result<>> reopen_subscription(rt::Cx& cx, size_t index);
  // Waits until a subscription may read, and returns how many events.
  rt::Task<Result<uint32_t>> await_allowance(rt::Cx& cx);
  Work work(WorkKind kind, Bytes data = {}) const;
  const Settings& settings() const { return from_.record.settings; }
  const Notes& notes() const { return from_.record.notes; }
  TimeNs now() const { return services_.node.executor.now(); }
  bool serving() const { return owns() && stage_ >= Stage::serving && !leaving_; }

  // instance_logs.cc: following event logs.
  // The index of the latest subscription to that pattern's log.
  std::optional<size_t> find_followed(const std::string& pattern) const;
  bool follows(const std::string& pattern) const;
  rt::Task<Result<>> check_can_follow(rt::Cx& cx, std::string pattern);
  rt::Task<Result<>> follow_log(rt::Cx& cx, size_t index);
  rt::Task<Result<>> take_records(rt::Cx& cx, size_t index, uint32_t count_max, TimeNs& taken_at);
  rt::Task<Result<bool>> will_read(rt::Cx& cx, const Input& input);

  // instance_redo.cc: retrying quarantined inputs.
  rt::Task<Result<>> prepare_volatile_redo(rt::Cx& cx, const Quarantined& row);
  rt::Task<Result<>> redo_input(rt::Cx& cx, Quarantined row);

  // instance_rights.cc: its authors' permissions and shares.
  // Counts a message that its subscription's author may not have.
  bool refuses(const std::string& pattern, const channel::Message& message);
  void count_buffers();
  // Whether it may hold `bytes` in all. Errors: OVERLOADED.
  Result<> check_buffers(size_t bytes) const;

  // instance_events.cc: from an input's arrival to its reply.
  bool logging() const;
  void commit_inputs();
  rt::Task<Result<>> write_log(rt::Cx& cx, bool with_inputs);
  rt::Task<Result<>> wait_durable(rt::Cx& cx);  // for the inputs that are accepted now
  Batch seal();
  void finish(Result<Bytes> result, std::vector<Effect> effects);
  void advance();
  void arm_timers();
  rt::IdleWait follow_idle_time();

  // instance_restore.cc
  rt::Task<Result<>> load(rt::Cx& cx);
  rt::Task<Result<>> initialize(rt::Cx& cx, Callback callback, Work item);
  rt::Task<Result<Bytes>> read_state(rt::Cx& cx);
  // Warns if this code has read what it is not declared to understand.
  Divergence note_foreign_reads() const;

  // instance_replay.cc: reading the log, also as a standby or follower.
  rt::Task<Result<>> replay(rt::Cx& cx, uint64_t position);
  rt::Task<Result<>> replay_batch(rt::Cx& cx, Batch batch);
  rt::Task<Result<>> read_outcomes(rt::Cx& cx, uint64_t position);
  rt::Task<Result<>> open_gate(rt::Cx& cx, uint64_t position);
  rt::Task<Result<>> settle(rt::Cx& cx);
  rt::Task<Result<>> stand_by(rt::Cx& cx);
  rt::Task<Result<>> await_promotion(rt::Cx& cx);
  rt::Task<Result<>> tail_log(rt::Cx& cx);
  rt::Task<Result<>> confirm_inputs(rt::Cx& cx);
  rt::Task<bool> has_same_log(rt::Cx& cx, const Stored& current);
  rt::Task<bool> can_continue(rt::Cx& cx, const Stored& current);

  // instance_crash.cc: exits, crashes and restarts.
  rt::Task<Result<>> recover(rt::Cx& cx, Stored from);
  rt::Task<Result<>> handle_culprit(rt::Cx& cx, Callback culprit);
  void check_event_time();
  rt::Task<Result<>> leave(rt::Cx& cx, Verdict verdict);
  rt::Task<Result<>> crash(rt::Cx& cx, Verdict verdict);
  rt::Task<Result<>> exit(rt::Cx& cx, Verdict verdict);
  rt::Task<Result<>> run_courier(rt::Cx& cx);
  rt::Task<Result<>> diverge(rt::Cx& cx, std::string reason);
  rt::Task<Result<>> release(rt::Cx& cx, std::function<void(Record&)> change);

  // instance_probe.cc: naming callbacks that may kill the host.
  rt::Task<Result<>> name_suspect(rt::Cx& cx, Callback callback, Suspect suspect);
  rt::Task<Result<>> load_copy(rt::Cx& cx);
  rt::Task<Result<>> investigate(rt::Cx& cx);
  rt::Task<Result<>> probe_inputs(rt::Cx& cx, uint64_t last);

  // instance_trouble.cc: telling others what is wrong.
  rt::Task<Result<>> write_report(rt::Cx& cx);
  std::pair<Trouble, std::string> trouble() const;
  bool report_is_current() const;

  Services& services_;
  module::Lease& lease_;
  kv::LeaseId lease_id_ = 0;
  std::shared_ptr<WorkQueue> queue_;
  std::string name_;
  Storage storage_;
  Stored from_;  // as acquired; the subscriptions and what only the owner writes are kept current
  Owner owner_;
  LastRestore restore_;
  Processor core_;
  Feed feed_{core_.inbox};
  std::vector<uint64_t> subscriptions_;         // the channel module's ids, in the record's order; 0: a log
  std::map<size_t, std::string> log_problems_;  // by that index
  std::set<NodeId> reached_;                    // the publishers that know the subscriptions of a standby
  uint64_t& kind_events_;
  const Share share_;
  size_t buffered_bytes_ = 0;    // what it has added to Services::buffered
  size_t subscribed_bytes_ = 0;  // and to Services::subscribed
  uint64_t refused_messages_ = 0;
  uint64_t authorities_revision_ = 0;

  Start how_ = Start::spawn;
  Stage stage_ = Stage::preparing;
  bool loaded_ = false;
  bool failed_to_start_ = false;
  bool reserved_ = false;
  uint64_t migration_ = 0;
  Step step_;
  std::unique_ptr<Stored> promotion_;
  TimeNs acquire_began_ = 0;
  DurationNs pause_ = 0;

  TimeNs log_until_ = 0;        // of a volatile daemon
  uint64_t last_unlogged_ = 0;  // the position of such a daemon's input
  bool migrating_ = false;
  bool writing_ = false;
  size_t controls_ = 0;   // unanswered control events
  TimeNs active_at_ = 0;  // when the program or the store last answered
  rt::Timer alarm_;
  rt::Timer outcome_timer_;
  rt::Timer event_timer_;
  rt::IdleWait idle_ = follow_idle_time();

  std::set<uint64_t> redoing_;

  const Reads reads_ = from_.record.reads;
  std::optional<Result<Bytes>> initialized_;
  TimeNs initialize_by_ = 0;
  uint64_t restored_bytes_ = 0;

  ProbeGate::Turn shared_turn_;
  std::string waits_for_;  // the daemon that its replay has been calling for a while
  bool broke_cycle_ = false;
  bool reporting_ = false;
  rt::Timer watchdog_;

  bool parked_ = false;
  bool closing_ = false;
  bool leaving_ = false;             // the program's answers no longer count
  std::optional<Reply> last_reply_;  // to the input that ended the daemon; sent by end()
  std::optional<Error> ended_;
  Ended on_ended_;
  rt::Notify changed_;
  TaskSet tasks_;

  Signer signer_{*this};
  Quarantine quarantine_{*this};
  Deliveries deliveries_{*this, quarantine_, signer_};
  Checkpoints checkpoints_{*this, *queue_, quarantine_, deliveries_};
};

}  // namespace aspen::daemon
