// What a workflow stores besides its steps, and the keys of the steps that the engine makes for it.
//
// A signal, or the outcome of a child, is mail. It stays in the workflow's mailbox until a Receive turns it
// into a step, so a replay sees what the first run saw.
#pragma once

#include "core/modules/jobs/board/rows.h"

namespace aspen::coord::board {

// A step's key is its count, a space and its name. The names of the engine's steps begin like these.
inline constexpr std::string_view kSleepName = "\tsleep";
inline constexpr std::string_view kSignalName = "\tsignal ";     // the signal; the value is Mail
inline constexpr std::string_view kChildName = "\tchild ";       // the kind; the value is the child's id
inline constexpr std::string_view kJoinName = "\tjoin ";         // the child's id; the value is Mail
inline constexpr std::string_view kBlobName = "\tblob ";         // likewise; the value is its large result
inline constexpr std::string_view kContinueName = "\tcontinue";  // never recorded
// Only in ordered runs.
inline constexpr std::string_view kDeadlineName = "\tdeadline";
inline constexpr std::string_view kCallName = "\tcall ";    // the actor, a space and the method
inline constexpr std::string_view kSendName = "\tsend ";    // the signal
inline constexpr std::string_view kDeferName = "\tdefer ";  // the compensation
inline constexpr std::string_view kCloseName = "\tclose";   // stored as a `send`
// These keys have no count.
inline constexpr std::string_view kUpgradeKey = "\tupgrade";  // of all sleeps until cluster version 4
inline constexpr std::string_view kUndoMark = "undo ";        // the key of the step that was compensated
inline constexpr std::string_view kVersionMark =
    "\tversion ";  // the change; the value counts the steps before it
// The key of a step that had begun when the workflow went on or began to wait. A wait's value is its
// deadline.
inline constexpr std::string_view kOpenMark = "\topen ";

inline constexpr DurationNs kPauseAfterLoss = 60 * kSecond;
inline constexpr DurationNs kAnswerTime = 600 * kSecond;  // for its sender to read it

// How the error of a paused run begins. From cluster version 6 on, a reason that begins with kRaisedMark
// follows kPausedMark alone.
inline constexpr std::string_view kPausedMark = "paused, because ";
inline constexpr std::string_view kRaisedMark = "its function has raised an unexpected error: ";
inline constexpr std::string_view kDivergedMark =
    "paused, because the code does not fit its recorded steps: ";

inline std::string marked(std::string_view mark, std::string_view rest) {
  return std::string(mark).append(rest);
}

// No signal's name has a space.
inline std::string child_mailbox(std::string_view child) {
  return marked(" ", child);
}

// Keys in Table::flow. That of the FlowRow is the id alone.
inline Bytes child_prefix(uint64_t id) {
  return sortable(id) + 'c';  // an unfinished child's id: empty
}
inline Bytes mail_prefix(uint64_t id) {
  return sortable(id) + 'm';  // the mailbox, a zero byte, a number: Mail
}
// Only ordered runs have the following.
inline Bytes call_prefix(uint64_t id) {
  return sortable(id) + 'a';  // the key of an open call's record (core/module/call_record.h): empty
}
inline Bytes log_prefix(uint64_t id) {
  return sortable(id) + 'o';  // a number from 0: EntriesRow
}
inline Bytes queue_prefix(uint64_t id) {
  return sortable(id) + 'q';  // a number, the mailbox: Mail that came after the RunRow was made
}
// Empty, while that mail is a request without an answer. It is read with the mail.
inline Bytes request_key(uint64_t id, uint64_t number) {
  return queue_prefix(id) + sortable(number);
}
inline Bytes answer_prefix(uint64_t id) {
  return sortable(id) + 'e';  // a request's number: Mail
}
inline Bytes run_key(uint64_t id) {
  return sortable(id) + 'r';  // RunRow
}
inline Bytes pauses_key(uint64_t id) {
  return sortable(id) + '!';  // empty; the run has the note kPausesKey
}
inline Bytes tries_key(uint64_t id) {
  return sortable(id) + 't';  // the number of the last note kTriesKey
}
inline Bytes closed_key(uint64_t id) {
  return sortable(id) + 'x';  // empty: it refuses signals
}
inline Bytes value_prefix(uint64_t id) {
  return sortable(id) + 'v';  // a published value's name: StepRow
}

// In Mail::blob: the result did not fit, and is in the child's JobRow.
inline constexpr std::string_view kResultInRow = "-";

// Makes a job an ordered run, for good.
struct RunRow {
  static constexpr uint64_t kKind = 50;
  uint64_t writes = 0;      // of its log
  bool inherited = false;   // it also has steps from before it became ordered
  bool undone = false;      // a compensation has run
  std::string caveat = {};  // as in Advance
  std::vector<Wait> waits = {};
  uint32_t parked_attempt = 0;  // while the job is delayed and has this attempt, `parked` says what wakes it
  Parked parked = {};

  static void fields(auto& self, auto& field) {
    field("writes", self.writes);
    field("inherited", self.inherited);
    field("undone", self.undone);
    field("caveat", self.caveat, kTextBounds);
    field("waits", self.waits, {.count = kWaitsShownMax});
    field("parked_attempt", self.parked_attempt);
    field("parked", self.parked);
  }
};

// What one Advance added to the log.
struct EntriesRow {
  static constexpr uint64_t kKind = 51;
  WallNs time = 0;
  uint32_t attempt = 0;
  WallNs started = 0;  // that attempt
  std::vector<Entry> entries = {};

  static void fields(auto& self, auto& field) {
    field("time", self.time);
    field("attempt", self.attempt);
    field("started", self.started);
    field("entries", self.entries, {.count = kChangesMax});
  }
};

struct FlowRow {
  static constexpr uint64_t kKind = 46;
  uint64_t last_mail = 0;
  uint64_t mails = 0;  // in all its mailboxes
  uint64_t children = 0;
  std::string awaited = {};  // the mailbox whose mail ends its delay
  bool diverged = false;
  bool restarting = false;     // it continues as a new run, once the old one's steps are deleted
  uint32_t first_attempt = 0;  // of this run

  static void fields(auto& self, auto& field) {
    field("last_mail", self.last_mail);
    field("mails", self.mails);
    field("children", self.children);
    field("awaited", self.awaited, kTextBounds);
    field("diverged", self.diverged);
    field("restarting", self.restarting);
    field("first_attempt", self.first_attempt);
  }
};

struct Mail {
  static constexpr uint64_t kKind = 47;
  WallNs time = 0;
  Value value = {};
  std::string blob = {};   // that has a child's result
  std::string error = {};  // of a child
  bool timed_out = false;

  static void fields(auto& self, auto& field) {
    field("time", self.time);
    field("value", self.value);
    field("blob", self.blob, kTextBounds);
    field("error", self.error, kTextBounds);
    field("timed_out", self.timed_out);
  }
};

// When a step was recorded.
struct HistoryRow {
  static constexpr uint64_t kKind = 48;
  uint32_t number = 0;
  WallNs time = 0;
  uint32_t attempt = 0;
  WallNs started = 0;  // that attempt

  static void fields(auto& self, auto& field) {
    field("number", self.number);
    field("time", self.time);
    field("attempt", self.attempt);
    field("started", self.started);
  }
};

}  // namespace aspen::coord::board
