// The decisions of one daemon instance, without I/O: which inputs it takes, when the program gets them, what
// the answers mean, and when a checkpoint is due. Instance carries them out.
//
//   processor.dispatch(batch, true, now);           // once the batch is committed
//   while (auto work = processor.next(now)) ...     // give it to the program, and for each answer in order:
//   Verdict verdict = processor.finish(result, effects, now);
//
// Invariants: no output leaves before its input's outcome is stored, and no reply of a kind with a version.
// Thread safety: none.
#pragma once

#include "core/modules/daemon/history.h"
#include "core/modules/daemon/inbox.h"
#include "core/modules/daemon/outputs.h"
#include "core/modules/daemon/storage.h"
#include "core/modules/daemon/timers.h"

namespace aspen::daemon {

struct Verdict {
  // After any but the first, the processor must not be used for further answers.
  enum class Kind : uint8_t { go_on, crash, exit, diverge };

  Kind kind = Kind::go_on;
  uint64_t position = 0;
  bool logged = false;
  bool is_new = false;  // this epoch took the input
  bool raised = false;
  bool is_message = false;  // the input came from outside, unlike a timer
  bool is_call = false;
  std::string reason = {};          // of the crash, exit or divergence; otherwise a warning, or empty
  std::optional<Reply> reply = {};  // to the input that exits
};

class Processor {
 public:
  static constexpr uint64_t kOpen = UINT64_MAX;

  // `from` and `owner` outlive it and are kept current. `version` is that of the program.
  Processor(std::string name, const Stored& from, const Owner& owner, uint32_t version);

  void restore(Checkpoint& checkpoint);
  // A copy gets no input until set_gate().
  void stand_by();
  // `before` is what the previous owner left.
  void take_over(const Notes& before);
  // An earlier host has processed the inputs up to `position`.
  void survived(uint64_t position) { survived_ = std::max(survived_, position); }
  // The whole log is processed. True if its meaning has to be fixed by a checkpoint before the daemon serves.
  bool settle();

  // False if the sender has to wait or is refused.
  bool offer(const NodeId& sender, Event event, Respond respond, Share share = kMembersShare);
  // A quota has refused the batch; see Inbox::withdraw. A checkpoint becomes due, because it frees the log.
  void withdraw(Batch refused, const Error& why);
  // Why the daemon takes no input, other than a full mailbox.
  std::optional<Answer> obstacle(bool from_daemon) const;
  // The control event that the mailbox calls for.
  std::optional<EventKind> pressure(bool refused);
  // How long until fire_timers(); kNever if not before something changes.
  DurationNs timer_delay(TimeNs now, WallNs wall);
  void fire_timers(WallNs wall);
  WallNs next_timer() const { return timers_.next(); }
  // Counts time that a simulation has skipped towards the next checkpoint.
  void skip(DurationNs time) {
    if (unsaved_.since != kNever) unsaved_.since -= time;
    rest_until_ -= time;
  }
  // No timer fires until the inputs accepted so far are processed.
  void defer_timers() { timers_wait_for_ = inbox.accepted(); }

  // Requires: the batch is the last one committed.
  void dispatch(Batch batch, bool logged, TimeNs now);
  // An event or a snapshot. The driver fills in the instance.
  std::optional<Work> next(TimeNs now);
  Verdict finish(Result<Bytes> result, std::vector<Effect> effects, TimeNs now);
  // The sealed outcomes are stored.
  void commit_outcomes();
  // The running event has taken too long. None if there is none, or if it has finished on an earlier host:
  // others may have seen its effects, so the state has to include it.
  std::optional<Verdict> time_out(DurationNs limit) const;
  // The engine made the running event fail.
  void excuse();

  // The inputs that raised and have to be copied to the quarantine, by position. A replay finds them again.
  const std::list<Quarantined>& failed() const { return failed_; }
  void drop_failed(uint64_t through);

  // The last position that the program may get.
  uint64_t gate() const { return gate_; }
  void set_gate(uint64_t position) { gate_ = position; }
  // The program gets no input beyond the committed ones.
  void pause() { gate_ = std::min(gate_, inbox.durable()); }
  // From now on the program has only about kLookaheadTime of work at once.
  void limit_lookahead() { limits_lookahead_ = true; }
  // How long the inputs would take that it holds back for that.
  DurationNs held_back_time() const { return limits_lookahead_ ? std::ssize(queued_) * event_time_ : 0; }
  // As pause(), but those inputs are left to the next host too. A queued snapshot passes them.
  void cut();
  bool is_cut() const { return gate_ == cut_at_; }
  // The inputs after a cut that are in no row of the log.
  std::vector<Batch> unlogged_rest() const;
  void note_logged(const Batch& batch);
  bool was_ever_cut() const { return cut_at_.has_value(); }

  TimeNs checkpoint_due() const;
  // Queues a snapshot. A `held` one is not returned by next(), and nothing passes
  // it until end_hold(): the driver runs it alone, once snapshot_is_next(), with run_snapshot().
  void begin_checkpoint(bool held);
  bool snapshot_is_next() const { return running_.empty() && queued_.front().position == 0; }
  Work run_snapshot(TimeNs now);
  void end_hold();
  // The program has delivered a part of the snapshot.
  void snapshot_progress(TimeNs now);
  // The program has answered the snapshot. Returns the engine's part of the state.
  Checkpoint finish_snapshot(TimeNs now);
  void end_checkpoint(const Result<>& outcome);
  void rest_until(TimeNs time) { rest_until_ = time; }
  const Result<>& snapshot_outcome() const { return snapshot_outcome_; }

  // Since when the program has been in its current callback; kNever if it has none.
  TimeNs busy_since() const { return running_.empty() ? kNever : working_since_; }
  // The position of that callback's event; 0 for a snapshot. Requires: there is one.
  uint64_t busy_with() const { return running_.front().position; }
  // The first tolerated difference; position 0 if there is none.
  const Divergence& divergence() const { return divergence_; }
  Statistics statistics(TimeNs now) const;

  Inbox inbox;
  Outputs outputs;
  History history;
  Statistics counted;

 private:
  // What a restart would have to replay, or would lose.
  struct Unsaved {
    size_t events = 0;
    size_t bytes = 0;
    DurationNs work_time = 0;
    TimeNs since = kNever;
  };
  // What the previous owner's notes said.
  struct Before {
    explicit Before(const Notes& notes)
        : version(notes.version),
          unchecked(notes.unchecked),
          accepted(notes.accepted),
          paused(notes.paused) {}
    uint32_t version;
    bool unchecked;
    bool accepted;
    bool paused;
  };
  // A committed input, or with position 0 a snapshot, on its way through the program.
  struct Queued {
    uint64_t position = 0;
    uint64_t epoch = 0;
    WallNs time = 0;
    bool logged = true;
    bool began_at_once = false;  // the program was idle when it was logged
    bool excused = false;
    Input input = {};
  };

  const Settings& settings() const { return from_.record.settings; }
  bool crashes_on_error() const { return settings().restart_on_error || from_.record.policy.supervised; }
  size_t log_bytes() const { return unsaved_.bytes + covered_.bytes; }
  // Another host has finished the input, or will.
  bool is_copy(const Queued& item) const {
    return standing_by_ || item.position <= from_.record.checkpoint.position;
  }
  bool is_replay(const Queued& item) const;
  bool tolerates(Difference difference, const Queued& item) const;
  std::string explain(Difference difference, const Queued& item, const std::string& error) const;
  Reply reply_of(Result<Bytes> result) const;
  void add_effects(const Queued& item, const std::optional<Outcome>& first, Outcome outcome,
                   std::vector<Effect>& effects, TimeNs now);
  void add_failed(const Queued& item, const std::string& error, bool had_effects);
  void complete(Reply reply);

  std::string name_;
  const Stored& from_;
  const Owner& owner_;
  uint32_t version_;
  bool standing_by_ = false;
  Before before_;
  uint64_t survived_ = 0;
  bool miscounts_ = false;  // as a copy, it has numbered outputs without their outcomes
  Divergence divergence_;

  std::list<Queued> queued_;
  std::list<Queued> running_;
  std::list<Quarantined> failed_;
  size_t failed_bytes_ = 0;
  uint64_t gate_ = kOpen;
  bool limits_lookahead_ = false;
  DurationNs event_time_ = kLookaheadTime / kLookaheadEventsFirst;  // a moving average
  std::optional<uint64_t> cut_at_;
  bool held_ = false;
  bool backpressure_ = false;
  TimeNs working_since_ = 0;

  Timers timers_;
  uint64_t timers_wait_for_ = 0;  // the position of the last input that may fire one
  TimeNs check_clock_at_ = 0;

  Unsaved unsaved_;
  Unsaved covered_;  // by the checkpoint that is under way
  Result<> snapshot_outcome_;
  TimeNs rest_until_ = 0;
  bool at_quota_ = false;
};

}  // namespace aspen::daemon
