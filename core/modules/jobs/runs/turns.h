// Runs one attempt of a function, or of one compensation, against its part of the log. Sans-I/O.
//
// A turn delivers one event and lasts until the function is blocked again. Stored events come first, in their
// order, and new ones after them, so a first run and a replay take the same path. Stored commands that the
// function has not issued yet are *ahead*. At the end of each turn, a command that the log has for it and
// that is still ahead means that the code has changed, and so does a new command while any is ahead.
//
// Unchanged code may also issue its commands in another order: from threads, or in a loop over a set. Then
// the replay waits a while for strays, and passes over the events of commands that are still ahead. Those get
// their outcomes when they come. New commands are held back meanwhile, and the run diverges only when it is
// stuck.
//
// A step that failed without a record runs again at the place of its failure. If it succeeds now, its value
// has a later place. The old event is *displaced*: it is passed over, unless stored commands turn out to
// depend on it.
//
// An attempt that compensates *reviews* the function: it replays the stored events to learn the
// compensations, starts nothing new, and only finishes what had begun.
//
// Invariants: no new command is stored before the turn has been checked, and nothing is activated before all
// stored events were delivered. So a run that diverges has no further effect.
// Thread safety: none; owned by one OrderedRun.
#pragma once

#include "core/modules/jobs/runs/name_uses.h"
#include "core/modules/jobs/runs/open_commands.h"
#include "core/modules/jobs/runs/rules.h"

namespace aspen::jobs {

class Turns {
 public:
  struct Options {
    RunRules rules = {};
    bool reviews = false;
    bool one_event = false;  // it halts after the turn of its first new event
  };
  struct Undo {
    Action action;
    std::string key;
    uint32_t tries = 0;  // of its step
  };

  Turns(RunParts parts, std::string scope, Options options);

  // `valid` is what Command::check has said. Requires: it is no `set`, and an invalid one has an outcome.
  void issue(Command command, const Result<>& valid);
  void rename(std::string former, std::string name) { former_names_[std::move(name)] = std::move(former); }
  void change(uint64_t number, Change change, const std::string& reason, TimeNs now);
  // A signal's handler has ended. `cause` is as for end().
  void reply(Completion completion, uint64_t cause);
  void end(bool failed, uint64_t cause);
  // The log has a deadline or a child for this key.
  void on_written(const std::string& key);
  // Starts and delivers nothing more.
  void halt() { halted_ = true; }
  // Likewise, and forgets how the function has ended, for another attempt.
  void restart() {
    halted_ = true;
    failed_ = false;
  }

  // Requires: the function is blocked, and the run has all its mail up to `horizon`.
  std::vector<Action> next(TimeNs now, WallNs horizon);
  // Stores the outcomes of finished steps, unless a wait has to end first.
  void release_outcomes(WallNs horizon);

  // When next() has to be called again at the latest.
  TimeNs wake_at() const { return std::min(awaits_until_, open_commands_.next_stop()); }

  OpenCommands& open_commands() { return open_commands_; }
  const OpenCommands& open_commands() const { return open_commands_; }
  const std::string& scope() const { return scope_name_; }
  bool has_replayed() const { return live_; }
  // All stored events were delivered, and the code fits them.
  bool is_live() const { return live_ && problem_.empty(); }
  bool is_halted() const { return halted_; }
  // Why the run has to pause; empty if it need not.
  const std::string& problem() const { return problem_; }
  // These require that next() had no outcome, and that no step or call is in progress.
  bool is_finished() const { return ended_ && is_drained() && !open_commands_.has_open(); }
  bool is_waiting() const { return is_drained() && open_commands_.has_open(); }
  bool has_failed() const { return failed_; }
  // `permanent` is what the worker says of the function's error.
  FailureAction failure_action(bool permanent) const;
  // The polls that found nothing, and that no other command follows. The function relies on them if it
  // returns.
  std::vector<const Issued*> last_polls() const;
  const std::optional<Value>& continuation() const { return continuation_; }
  // The errors of the branches that nothing has awaited, by branch.
  const std::map<uint64_t, std::string>& failed_branches() const { return failed_branches_; }
  // For the job's log.
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

  // Of a finished review: what to compensate, the first one last.
  std::vector<Undo> compensations() const;
  // Why that list is incomplete; empty if it is not.
  std::string lost_compensation() const;
  // A review that has finished a step can get further in the next attempt.
  bool has_new_events() const { return scope_.events.size() > stored_events_; }
  bool has_skipped_failure() const { return skipped_failure_; }

 private:
  // What a part of next() comes to: it goes on, it has to wait, or the function gets an outcome.
  struct Blocked {};
  using Verdict = std::variant<std::monostate, Blocked, Action>;

  std::string next_key(const std::string& name);
  void bind(Issued& one, std::string key);
  void claim(Issued& one);
  Disorder disorder_of(const Issued& one, const std::string& name) const;
  void check_order(const Issued& one, const std::string& name);
  void check_swap(const Issued& one);
  void check_timer_swap(const Issued& one);
  void check_previous_wait(const Issued& one);
  void diverge(std::string problem);
  void warn(std::string text);

  // In answers.cc.
  // An empty `refusal` is none. It does nothing unless the wait has a request.
  void answer(Issued& one, Value value, std::string refusal);
  void store_answers();
  void pause_for_error(std::string_view error);

  // In turn_ending.cc.
  enum class Cause : uint8_t {
    own,      // the function's own error
    command,  // the failure of a command
    final,    // such a failure that another attempt would only repeat
    value,    // a value that the function could not decode
    payload,  // likewise
  };
  Cause judge(uint64_t cause);
  void reopen_for_retry(const Issued* cause, bool is_now);
  bool has_recorded_failure(const Issued& one) const;
  bool is_acted_on(const Issued& one) const {
    return busy_turns_.upper_bound(*one.record->last_event) != busy_turns_.end();
  }

  // In optional_sleeps.cc.
  // False if the recorded run slept here without a command. It may change the command's kind.
  bool place_optional_sleep(Command& command);
  // Counts a recorded sleep as done if the function has gone on without it. With `slept`, also one that is
  // not optional.
  void pass_optional_sleeps(bool slept);
  const Record* due_record(std::string_view name);

  Action answer_version(Issued& one);
  Verdict check_turn(TimeNs now);
  Verdict resolve_missing(TimeNs now);
  bool awaits_stray(TimeNs now);
  std::string describe_change() const;
  Verdict deliver_displaced();
  void go_live();
  void finish_review();
  Verdict pass_event();
  Verdict replay_failure(Issued* one);
  Action deliver(Issued& one, const Entry& event);
  bool is_stored_first(const Issued* one, const Event& event) const;
  bool awaits_event(const Issued& one) const { return one.record->last_event >= turn_; }
  bool has_value(const Issued& one) const;
  bool is_missing() const { return !ahead_.empty() && ahead_.begin()->first <= turn_; }
  bool is_drained() const { return live_ && turn_ == scope_.events.size() && awaits_until_ == kNever; }
  bool has_strays() const { return strayed_ || scope_.has_strays; }
  Issued* issued_as(const std::string& key);

  RunLog& log_;
  OpenWaits& waits_;
  const RunIdentity& identity_;
  const std::string scope_name_;
  Scope& scope_;
  const Options options_;
  const size_t stored_events_;
  OpenCommands open_commands_;

  size_t turn_ = 0;                                   // the events that were passed
  std::set<std::pair<uint32_t, std::string>> ahead_;  // by turn and key
  std::set<uint32_t> busy_turns_;                     // that have a stored command
  std::map<std::string, uint32_t> occurrences_;
  std::map<std::string, std::string> former_names_;
  std::map<std::string, bool> versions_;
  std::set<std::pair<std::string, std::string>>
      moved_;  // names and recorded digests that their keys have lost
  std::map<std::string, Issued*> by_key_;
  std::multimap<std::string, Issued*> joins_;  // by child

  NameUses uses_;
  bool strayed_ = false;
  bool came_early_ = false;           // a command came before its recorded turn
  bool keeps_order_ = true;           // no wait for a stray has been in vain
  std::optional<TimeNs> stalled_at_;  // since when the replay has made no progress
  TimeNs awaits_until_ = kNever;      // a stray

  std::deque<std::pair<Issued*, std::optional<Entry>>> immediate_;  // outcomes that take no turn
  std::map<size_t, Issued*> overdue_;                               // by their events, which were passed over
  std::deque<Issued*> fresh_;                                       // not stored yet
  std::vector<Issued*> dormant_;                                    // not activated yet
  std::vector<Issued*> failed_before_;                              // steps that a replay runs again
  std::vector<Issued*> displaced_;
  std::vector<Issued*> late_deadlines_;  // that ended or were withdrawn since the last command
  const Issued* healed_ = nullptr;       // whose value this turn has had instead of its failure
  const Issued* raised_ = nullptr;       // whose unrecorded failure began this turn
  Issued* unhandled_ = nullptr;          // a wait without a handler, whose signal began this turn
  std::vector<Entry> answers_;           // not stored yet
  std::map<uint64_t, std::string> failed_branches_;
  std::vector<Action> stops_;
  std::deque<Action> refusals_;  // of strays that have halted it

  bool live_ = false;
  bool halted_ = false;
  bool ended_ = false;
  bool failed_ = false;
  Cause cause_ = Cause::own;
  bool had_new_event_ = false;
  bool timed_out_ = false;    // a deadline or a sleep began this turn
  bool interrupted_ = false;  // a step failed or was withdrawn since the last command
  bool skipped_failure_ = false;
  size_t skipped_ = 0;
  std::optional<Value> continuation_;
  std::string problem_;
  std::vector<std::string> warnings_;
  std::set<std::string> warned_;
};

}  // namespace aspen::jobs
