// The commands of a function or a compensation that have not ended, and the work towards their outcomes: the
// tries of steps, the calls to actors, and the waits. It appends each outcome to the log as an event.
// turns.h decides when a command is activated, and when an event is delivered.
//
// Invariants: a step or a call begins only once the log has every event that led to it. A wait ends only when
// all earlier events were delivered, so a withdrawn wait never takes a signal.
// Thread safety: none; owned by one Turns.
#pragma once

#include "core/modules/jobs/runs/open_waits.h"
#include "core/modules/jobs/runs/run_log.h"

namespace aspen::jobs {

// A command of this attempt.
struct Issued {
  enum class Try : uint8_t {
    none,
    queued,  // until the log has `after`
    running,
  };
  enum class Purpose : uint8_t {
    progress,
    replay,        // one try, for the error that the log lacks
    compensation,  // one try, or the end of a child, for the value that its compensation needs
  };

  Command command;
  std::string key = {};
  Record* record = nullptr;
  uint32_t turn = 0;     // in which it was issued
  uint32_t request = 0;  // that a wait has received, until it is answered
  bool withdrawn = false;
  bool cancelled = false;
  bool ended = false;  // the function has had its outcome, or will have none

  Try state = Try::none;
  Purpose purpose = Purpose::progress;
  uint32_t try_number = 0;
  uint64_t after = 0;
  TimeNs began = 0;  // its running try
  TimeNs stop_at = kNever;
  bool exhausted = false;              // its last try has failed in this attempt, and not for good
  bool overdue = false;                // a call has passed its timeout
  std::optional<Action> failure = {};  // of a try that the log does not keep

  // Of what a child, a call or a signal is sent. Of a step's arguments; empty if those are unknown.
  std::string digest() const {
    if (command.kind == CommandKind::step && command.value.data.empty()) return "";
    return digest_of(command.value) + (command.kind == CommandKind::send ? command.target : "");
  }
  bool is_open() const { return !withdrawn && !ended; }
  // A step or a call, which has to be finished once it has begun.
  bool is_work() const { return command.kind == CommandKind::step || command.kind == CommandKind::call; }
};

// For people: step "pay" at shop.py:12.
std::string describe(const Issued& one);

struct RunParts {
  RunLog& log;
  OpenWaits& waits;
  const RunIdentity& identity;
};

class OpenCommands {
 public:
  OpenCommands(RunParts parts, std::string scope, bool reruns_children)
      : parts_(parts), scope_(std::move(scope)), reruns_children_(reruns_children) {}

  Issued& add(Command command);
  // Null for an unknown number.
  Issued* find(uint64_t number);
  const std::map<uint64_t, Issued>& all() const { return issued_; }
  // Whether a command other than a deadline is open.
  bool has_open() const { return !open_.empty(); }
  // The names that several open waits have.
  const std::set<std::string>& shared_signals() const { return shared_signals_; }
  // Whether a retry of the job has made a child or a call run again.
  bool has_rerun() const { return has_rerun_; }
  // Whether a timer or a signal can end an open command.
  bool awaits_time_or_signal() const;
  // `now` estimates the board's time.
  std::vector<board::Wait> describe_waits(WallNs now) const;

  // Appends the command and what it does at once.
  void store(Issued& one, uint32_t turn);
  // Returns the entry's position.
  uint64_t append(const Issued& one, Entry entry, std::optional<board::Effect> effect = {});
  // No later step or call begins before the log has this position.
  void depend_on(uint64_t position) { barrier_ = std::max(barrier_, position); }

  // Works towards its outcome. It may be repeated. Requires: it is stored, and no event of it is to come.
  void activate(Issued& one);
  void set_withdrawn(Issued& one, bool withdrawn);
  void set_ended(Issued& one, bool ended);
  // Ends its running try at that time, unless it has ended by then.
  void stop_by(Issued& one, TimeNs time);
  // Leaves its running try only its own timeout, unless it or the job was cancelled.
  void spare(Issued& one);
  // The job was cancelled: steps get their grace, and their failures no longer count.
  void interrupt(TimeNs now);

  // Adds the actions `run`. With `only_begun`, just for steps that the log says have begun.
  void start(TimeNs now, bool only_begun, std::vector<Action>& actions);
  // Adds the actions `stop`.
  void expire(TimeNs now, std::vector<Action>& actions);
  TimeNs next_stop() const { return stops_.empty() ? kNever : stops_.begin()->first; }
  void complete(Completion completion);

  // The calls to begin now.
  std::vector<std::pair<uint64_t, module::RecordedCall>> take_calls();
  void answer_call(uint64_t number, module::CallRecord reply);
  void postpone_call(uint64_t number, WallNs now, std::string obstacle);
  // Leaves the calls that cannot reach their actor, now or later, to the next attempt.
  void defer_calls();

  // Ends the earliest wait that is due, and returns whether that changed anything.
  bool end_wait(WallNs horizon);
  // The child whose result has to be fetched before end_wait() can go on; empty if there is none.
  const std::string& missing_result() const { return missing_result_; }
  // Appends the outcomes of finished steps and calls. Holding them back lets a wait that is due end.
  void release_outcomes();
  bool is_busy() const { return running_ > 0 || !queued_.empty() || !held_.empty(); }

 private:
  void update_open(const Issued& one);
  void queue(Issued& one);
  void await_signal(Issued& one, WallNs deadline);
  void await_child(Issued& one, const std::string& child, WallNs deadline);
  // True if it has done so, because a retry of the job has made the child's failure void.
  bool rejoin(Issued& one, const std::string& child);
  void fail_try(Issued& one, const Error& error, Bytes trace, bool is_last);
  void stop_running(Issued& one);
  void hold(const Issued& one, Entry entry, std::optional<board::Effect> effect = {});
  void fail_now(const Issued& one, const Error& error);
  std::string actor_of(const Issued& one) const { return one.command.target + '/' + one.command.id; }
  std::string idempotency_key(const Issued& one) const;

  const RunParts parts_;
  const std::string scope_;
  const bool reruns_children_;
  bool has_rerun_ = false;
  std::map<uint64_t, Issued> issued_;
  std::set<uint64_t> open_;
  std::set<uint64_t> deadlines_;             // are open too
  std::map<std::string, size_t> receivers_;  // how many open waits have each name
  std::set<std::string> shared_signals_;
  std::set<uint64_t> queued_;
  size_t running_ = 0;
  std::set<std::pair<TimeNs, uint64_t>> stops_;
  std::map<std::string, std::set<uint64_t>> calls_;               // unanswered, by actor; the first is made
  std::map<uint64_t, std::pair<WallNs, std::string>> postponed_;  // calls: until when, and why
  std::vector<std::tuple<const Issued*, Entry, std::optional<board::Effect>>> held_;
  bool closes_waits_ = true;  // closed signals end all waits, and not only those of handlers
  bool defers_calls_ = false;
  bool interrupted_ = false;
  uint64_t barrier_ = 0;
  std::string missing_result_;
};

}  // namespace aspen::jobs
