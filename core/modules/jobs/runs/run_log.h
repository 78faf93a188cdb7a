// The log of an ordered run as its worker knows it: what is stored, and what is appended but not yet written.
//
// An entry's position counts from 1. Appending does not write. So entries that no effect depends on share the
// next write that something requires.
//
// Invariants: entries are written in order, by one write at a time. References to records and events stay
// valid. It keeps at most the workflow's board::kJobBytesMax.
// Thread safety: none; owned by one OrderedRun.
#pragma once

#include <deque>
#include <map>

#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/runs/commands.h"

namespace aspen::jobs {

using board::Entry;
using board::EntryKind;

// What the log says about one key.
struct Record {
  std::optional<EntryKind> kind = {};  // none: the command is not in the log
  uint64_t position = 0;               // of the command
  uint32_t turn = 0;
  uint32_t branch = 0;
  std::string digest = {};
  DurationNs duration = 0;
  std::optional<size_t> last_event = {};  // an index into its scope's events
  bool reopened = false;                  // that event no longer counts
  bool fatal = false;                     // a retry of the job reopens it
  bool optional = false;                  // see Command::is_optional
  uint32_t renewals = 0;                  // how often a retry has reopened a child or a call
  bool renews = false;                    // and it has not begun again since

  bool armed = false;      // it has a deadline, or will have one
  bool unwritten = false;  // then the deadline counts from the write that is to come
  WallNs deadline = 0;
  uint32_t tries = 0;  // that have failed

  std::string child = {};
  std::optional<Error> refusal = {};  // of the child's submission
  bool cancelled = false;

  bool owed = false;  // it counts among the job's uncompensated steps
  bool undone = false;

  bool inherited = false;             // from before the run became ordered, so it has no place in the order
  std::optional<Entry> outcome = {};  // of an inherited command
};

struct Event {
  Entry entry;
  uint64_t position = 0;
};

// The function, or one compensation.
struct Scope {
  std::map<std::string, Record> records;
  std::deque<Event> events;
  bool has_strays = false;
};

class RunLog {
 public:
  explicit RunLog(WallNs started) : started_(started) {}

  // Before anything is appended. `key` and `value` are those of a row of Table::step.
  void load(board::EntriesRow row);
  Result<> inherit(std::string_view key, Value value);

  Scope& scope(const std::string& name) { return scopes_[name]; }
  // Returns its position.
  uint64_t append(board::Change change);
  // The debt that makes a record owed, or not.
  static board::Debt debt_for(const Record& record, bool owed);

  uint64_t end() const { return written_ + unwritten_.size(); }
  uint64_t written() const { return written_; }
  // Asks for the entries up to `position` to be written, and returns whether they are.
  bool require(uint64_t position);
  // Likewise for all but the last steps and their failures, if the next attempt would do the same anyway.
  bool require_results() { return require(last_result_); }

  bool wants_write() const { return required_ > written_; }
  // Requires: the previous write was committed.
  board::Advance next_write();
  // Returns the keys of `scope` that now have a deadline or a child.
  Result<std::vector<std::string>> commit(board::Advanced reply, const std::string& scope);

  uint64_t steps() const { return steps_; }
  // When the run's first attempt with an entry started, or else this one.
  WallNs started() const { return started_; }
  // A name has *clashed* if it has raced, and several branches may have used it.
  void note_race(const std::string& key_name, bool clashed);
  bool has_races() const { return !raced_.empty(); }
  bool has_raced(const std::string& key_name) const { return raced_.contains(key_name); }
  bool has_clashed(const std::string& key_name) const { return has_raced(key_name) && raced_.at(key_name); }
  // No loaded stray came later than this after the start of its attempt.
  DurationNs stray_time() const { return stray_time_; }
  // The release whose defaults the run has; empty if the log names none.
  const std::string& release() const { return release_; }
  void note_release(std::string release);
  bool reruns_failures() const { return reruns_; }
  // See board::kTriesKey. note_tries returns the entry's position.
  uint32_t tries() const { return tries_; }
  // The note kPausesKey will precede the first debt.
  void pause_after_losses() { pauses_ = true; }
  uint64_t note_tries(uint32_t tries);
  bool has_answered(uint32_t request) const { return answered_.contains(request); }
  // See board::kBranchesKey.
  uint32_t failed_branches() const { return failed_branches_; }
  // When the job was last retried, and when its signals were closed; 0: never.
  WallNs retried_at() const { return retried_at_; }
  WallNs closed_at() const { return closed_at_; }

  std::set<std::string> children;       // that this run may join
  std::map<std::string, Entry> joined;  // the outcomes that the function has had, by child

 private:
  void note(const Entry& entry, uint64_t position);
  void note_fact(const Entry& entry);
  void mark_fatal(Record& record);
  // Returns whether the record has learnt something.
  bool stamp(const Entry& entry, uint64_t position, WallNs time);
  std::string caveat() const;

  std::map<std::string, Scope> scopes_;
  std::deque<board::Change> unwritten_;
  size_t in_flight_ = 0;  // of those
  uint64_t writes_ = 0;
  uint64_t written_ = 0;
  uint64_t required_ = 0;
  uint64_t last_result_ = 0;
  uint64_t steps_ = 0;
  WallNs started_;
  std::set<std::string> uncompensated_;  // keys that have begun with a compensation, which has not run
  std::map<std::string, bool> raced_;    // whether it has clashed
  DurationNs stray_time_ = 0;
  std::string release_;
  std::vector<Record*> fatal_;  // since the last retry
  bool reruns_ = false;
  uint32_t tries_ = 0;
  std::set<uint32_t> answered_;
  uint32_t failed_branches_ = 0;
  bool pauses_ = false;
  bool has_noted_pauses_ = false;
  WallNs retried_at_ = 0;
  WallNs closed_at_ = 0;
};

// The event for a signal or a child's outcome. Requires: its result is not in a blob.
Entry outcome_of(board::Mail mail);
Error signal_timeout(std::string_view name, DurationNs timeout);

}  // namespace aspen::jobs
