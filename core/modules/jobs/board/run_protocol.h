// The log of an ordered run, and the operations on it. They need cluster version 5.
//
// The worker that holds the attempt is the log's only writer, and decides the order of events. The board
// appends what it is sent, performs each entry's effect in the same write, and wakes a run that is parked.
#pragma once

#include "core/kv/cluster_versions.h"
#include "core/module/call_record.h"
#include "core/modules/jobs/board/rights.h"

namespace aspen::coord::board {

// Tags of workers, which no job can require because they have a space.
inline constexpr std::string_view kTermsTag = "~ terms";  // it decodes Terms
inline constexpr std::string_view kTurnsTag = "~ turns";  // it also replays ordered runs

inline constexpr size_t kChangesMax = 1000;  // of one Advance

enum class EntryKind : uint8_t {
  // Commands, with the numbers of jobs::CommandKind. `text` is a digest of what is sent. A step's value is a
  // digest of its arguments. A sleep or a deadline with a status is optional: a replay may sleep without it.
  step = 1,
  sleep = 2,
  deadline = 3,
  wait = 4,
  start = 5,
  join = 6,
  child = 7,
  call = 8,
  send = 9,
  defer = 10,
  version = 11,
  // Events. Of several with one key, the last one counts.
  outcome = 12,  // a value, or with a status the error `text`; a `delay` lets the next attempt reopen it
  raised = 13,   // the place at which a step without a policy failed
  // Further facts about the command with that key.
  started = 14,  // the value is the child's id, unless there is a status
  begun = 15,    // a step that has a compensation is about to run, or a deadline or a call starts again
  retry = 16,    // a try failed with `text`, and the next is due after `delay`
  reopen = 17,   // its failure or its deadline no longer counts; a wait counts as never issued
  cancel = 18,   // the child was asked to stop
  undone = 19,   // its compensation has run
  fatal = 20,    // its failure has failed the job, so a retry of the job reopens it
  // Facts about the run.
  stray = 21,    // a command with the name `key` has raced others; with a status, others of that name
  rerun = 22,    // a replay for compensation has to run failed steps again
  inherit = 23,  // the run has steps from before it became ordered
  retried = 24,  // the job was retried; the board appends it
  note = 25,     // it carries an effect, or has one of the keys below
};

// Notes that workers of earlier releases ignore. No published value has such a name.
inline constexpr std::string_view kReleaseKey = "\tdefaults";  // `text` is the release of the run's defaults
inline constexpr std::string_view kFatalKey = "\tfatal";       // as `fatal`, for the child or the call `text`
// From now on, lost workers and a failing compensation get at least `status` attempts.
inline constexpr std::string_view kTriesKey = "\ttries";
// From now on, the run pauses instead of compensating when lost workers have used its attempts.
inline constexpr std::string_view kPausesKey = "\tpauses";
// `status` branches have failed, and nothing has awaited them.
inline constexpr std::string_view kBranchesKey = "\tbranches";
inline constexpr std::string_view kAnswerKey = "\tanswer";  // it has an Answer to the request `turn`

// Changes the number of compensations that are due if the run fails.
enum class Debt : uint8_t { none = 0, add = 1, remove = 2 };

struct Entry {
  EntryKind kind = EntryKind::step;
  std::string key = {};
  std::string scope = {};  // the key of the command whose compensation it belongs to; empty: the function
  uint32_t turn = 0;       // of a command: the events of its scope before it; of an event: its request, or 0
  uint32_t branch = 0;     // of a stray command: 1 more than the number of its task
  DurationNs delay = 0;    // from the write to the deadline
  WallNs time = 0;         // of an event that occurred before the write
  uint32_t status = 0;
  Value value = {};
  std::string text = {};
  Debt debt = Debt::none;

  bool is_command() const { return kind <= EntryKind::version; }
  bool is_event() const { return kind == EntryKind::outcome || kind == EntryKind::raised; }
  void set_error(const Error& error) {
    status = static_cast<uint32_t>(error.code);
    text = cut_text(error.message, kTextBytesMax);
  }
  static void fields(auto& self, auto& field) {
    field("entry_kind", self.kind, {.min = 1, .max = std::to_underlying(EntryKind::note)});
    field("key", self.key, kTextBounds);
    field("scope", self.scope, kTextBounds);
    field("turn", self.turn);
    field("branch", self.branch);
    field("delay", self.delay, kDurationBounds);
    field("time", self.time);
    field("status", self.status);
    field("value", self.value);
    field("text", self.text, {.max = kValueNoteBytesMax, .text = true});
    field("debt", self.debt, {.max = 2});
  }
};

// The entry gets the child's id or the refusal.
struct StartChild {
  static constexpr uint64_t kKind = 70;
  std::string kind = {};
  Value payload = {};
  Policy policy = {};
  codec::Added<Rights> rights = {};  // so it must be the last field of a message that has it inline

  static void fields(auto& self, auto& field) {
    field("child_kind", self.kind, kLabelBounds);
    field("payload", self.payload);
    field("policy", self.policy);
    field("rights", self.rights);
  }
};

// The entry gets a refusal.
struct SendSignal {
  static constexpr uint64_t kKind = 71;
  JobRef job = {};
  std::string name = {};
  Value value = {};

  static void fields(auto& self, auto& field) {
    field("job", self.job);
    field("name", self.name, kLabelBounds);
    field("value", self.value);
  }
};

struct CancelChild {
  static constexpr uint64_t kKind = 72;
  JobRef child = {};

  static void fields(auto& self, auto& field) { field("child", self.child); }
};

struct TakeMail {
  static constexpr uint64_t kKind = 73;
  std::string mailbox = {};
  uint64_t number = 0;

  static void fields(auto& self, auto& field) {
    field("mailbox", self.mailbox, kTextBounds);
    field("number", self.number);
  }
};

// Makes (OpenCall) or erases (CloseCall) the record of a call to the actor KIND/ID.
template <uint64_t kNumber>
struct CallEffect {
  static constexpr uint64_t kKind = kNumber;
  std::string actor = {};
  std::string record = {};

  static void fields(auto& self, auto& field) {
    field("actor", self.actor, kLabelBounds);
    field("record", self.record, {.max = module::kCallIdBytesMax});
  }
};
using OpenCall = CallEffect<74>;
using CloseCall = CallEffect<75>;

// Moves the entry's value to the published value `key`.
struct Publish {
  static constexpr uint64_t kKind = 76;

  static void fields(auto& /*self*/, auto& /*field*/) {}
};

// The job refuses signals until it continues as a new run.
struct CloseSignals {
  static constexpr uint64_t kKind = 79;

  static void fields(auto& /*self*/, auto& /*field*/) {}
};

// Waits once more for a child that has failed, and retries it if it is still failed. If it is gone or cannot
// be retried, `instead` is submitted. The entry gets the child's id or the refusal.
struct RejoinChild {
  static constexpr uint64_t kKind = 80;
  JobRef child = {};
  std::optional<StartChild> instead = {};

  static void fields(auto& self, auto& field) {
    field("child", self.child);
    field("instead", self.instead);
  }
};

// Moves the entry's value, or its `text` as a refusal, to the answer of the request `turn`.
struct Answer {
  static constexpr uint64_t kKind = 86;

  static void fields(auto& /*self*/, auto& /*field*/) {}
};

using Effect = std::variant<StartChild, SendSignal, CancelChild, TakeMail, OpenCall, CloseCall, Publish,
                            CloseSignals, RejoinChild, Answer>;

// The kind of the other job that it changes, or null.
const std::string* kind_named(const Effect& effect);

struct Change {
  Entry entry = {};
  std::optional<Effect> effect = {};

  // Whether the board may write to the entry.
  bool has_answer() const { return has<StartChild>() || has<SendSignal>() || has<RejoinChild>(); }
  // Null unless it may start a child that states some.
  const Rights* child_rights() const {
    const StartChild* child = effect ? std::get_if<StartChild>(&*effect) : nullptr;
    if (has<RejoinChild>() && std::get<RejoinChild>(*effect).instead)
      child = &*std::get<RejoinChild>(*effect).instead;
    return child != nullptr && child->rights ? &*child->rights : nullptr;
  }
  template <typename Kind>
  bool has() const {
    return effect && std::holds_alternative<Kind>(*effect);
  }
  static void fields(auto& self, auto& field) {
    field("entry", self.entry);
    field("effect", self.effect);
  }
};

// For people.
struct Wait {
  std::string kind = {};
  std::string name = {};
  WallNs until = 0;

  static void fields(auto& self, auto& field) {
    field("wait_kind", self.kind, kLabelBounds);
    field("name", self.name, kTextBounds);
    field("until", self.until);
  }
};

// Appends the row `number` to the log, unless it has been appended. Without changes it only asks for the
// time. The payload of the outcome's one delivery is an Advanced.
struct Advance {
  static constexpr uint64_t kKind = 61;
  Receipt receipt = {};
  uint64_t number = 0;
  std::vector<Change> changes = {};
  std::string caveat = {};  // ends the job's error: the steps that began and cannot be compensated
  std::vector<Wait> waits = {};

  uint32_t version_needed() const {
    if (std::ranges::any_of(changes, &Change::child_rights) ||
        std::ranges::any_of(changes, &Change::has<Answer>))
      return kv::kClusterVersionDescendants;
    const auto is_new = [](const Change& one) { return one.has<CloseSignals>() || one.has<RejoinChild>(); };
    return std::ranges::any_of(changes, is_new) ? kv::kClusterVersionRunEndings : 0;
  }
  static void fields(auto& self, auto& field) {
    field("receipt", self.receipt);
    field("number", self.number);
    field("changes", self.changes, {.count = kChangesMax});
    field("caveat", self.caveat, kTextBounds);
    field("waits", self.waits, {.count = kWaitsShownMax});
  }
};

struct Advanced {
  static constexpr uint64_t kKind = 62;
  WallNs written = 0;
  WallNs now = 0;
  uint64_t last_mail = 0;           // up to `now`
  std::vector<Entry> answers = {};  // of the changes that have one

  static void fields(auto& self, auto& field) {
    field("written", self.written);
    field("now", self.now);
    field("last_mail", self.last_mail);
    field("answers", self.answers, {.count = kChangesMax});
  }
};

// A suspension that lasts until `until`, unless that is 0, or until there is mail after `seen_mail`.
struct Parked {
  static constexpr uint64_t kKind = 63;
  WallNs until = 0;
  uint64_t seen_mail = 0;
  std::set<std::string> mailboxes = {};
  bool any_mailbox = false;
  std::vector<Wait> waits = {};

  bool awaits(const std::string& mailbox) const { return any_mailbox || mailboxes.contains(mailbox); }
  static void fields(auto& self, auto& field) {
    field("until", self.until);
    field("seen_mail", self.seen_mail);
    field("mailboxes", self.mailboxes, {.max = kTextBytesMax, .count = kWaitsShownMax, .text = true});
    field("any_mailbox", self.any_mailbox);
    field("waits", self.waits, {.count = kWaitsShownMax});
  }
};

// Marks a run as paused that `attempt` has parked, because its function turned out not to be blocked.
struct Accuse {
  static constexpr uint64_t kKind = 64;
  uint64_t id = 0;
  uint32_t attempt = 0;
  std::string reason = {};
  DurationNs delay = 0;  // until it tries the code again, at the latest

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("attempt", self.attempt);
    field("reason", self.reason, kTextBounds);
    field("delay", self.delay, kDurationBounds);
  }
};

// What a worker with kTermsTag learns with a delivery, if the job is an ordered run or the child of one.
struct Terms {
  uint64_t token = 0;
  bool ordered = false;
  bool has_rows = false;       // in Table::flow
  bool inline_result = false;  // its parent may need the result longer than a blob would be pinned
  bool timed = false;          // the attempt has a timeout
  WallNs submitted = 0;
  WallNs started = 0;

  static void fields(auto& self, auto& field) {
    field("token", self.token);
    field("ordered", self.ordered);
    field("has_rows", self.has_rows);
    field("inline_result", self.inline_result);
    field("timed", self.timed);
    field("submitted", self.submitted);
    field("started", self.started);
  }
};

}  // namespace aspen::coord::board
