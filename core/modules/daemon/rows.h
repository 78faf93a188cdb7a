// The rows that daemons store; see docs/reference/wire.md. The kind is a row's format version: a changed
// layout takes a new kind.
#pragma once

#include "core/modules/channel/debts.h"
#include "core/modules/daemon/authority.h"
#include "core/modules/daemon/placement/policy.h"
#include "core/modules/daemon/types.h"

namespace aspen::daemon {

inline constexpr codec::Bounds kNameField{.max = module::kNameBytesMax, .text = true};
inline constexpr codec::Bounds kReasonField{.max = kReasonBytesMax, .text = true};
inline constexpr codec::Bounds kHashField{.max = 32};
inline constexpr codec::Bounds kTimeField{.max = INT64_MAX - (2 * kTimerDelayMax)};

enum class Phase : uint8_t {
  running = 0,
  snapshot = 1,
  transfer = 2,
  restore = 3,
  replay = 4,
  cutover = 5,
  complete = 6,
  recovering = 7,
  stopping = 8,
  exited = 9,
};

inline const char* to_string(Phase phase) {
  constexpr std::array kNames{"running", "snapshot", "transfer",   "restore",  "replay",
                              "cutover", "complete", "recovering", "stopping", "exited"};
  return kNames.at(static_cast<size_t>(phase));
}

inline size_t headers_cost(const module::Headers& headers) {
  return headers.empty() ? 0 : module::header_bytes(headers) + (headers.size() * kHeaderOverheadBytes);
}

// The final outcome of a request.
struct Reply {
  static constexpr uint64_t kKind = 1;
  Bytes data = {};
  std::optional<Error> error = {};

  static void fields(auto& self, auto& field) {
    field("data", self.data, {.max = kEventBytesMax});
    field("error", self.error);
  }
};

// Epoch and number identify a checkpoint's chunks, which hold the program's state and then a Checkpoint.
struct CheckpointId {
  uint64_t epoch = 0;
  uint64_t number = 0;
  uint64_t position = 0;  // of the last input that it includes
  uint64_t state_bytes = 0;
  uint64_t bytes = 0;  // in all; 0: there is no checkpoint yet

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("number", self.number);
    field("position", self.position);
    field("state_bytes", self.state_bytes, {.max = kStoredStateBytesMax});
    field("bytes", self.bytes);
  }
};

// The input that crashed the daemon last, or that may be about to kill its host.
struct Suspect {
  uint64_t position = 0;
  uint32_t attempts = 0;
  bool running = false;  // written before the program got the input

  static void fields(auto& self, auto& field) {
    field("position", self.position);
    field("attempts", self.attempts);
    field("running", self.running);
  }
};

// A difference between a replay and the first run.
struct Divergence {
  uint64_t position = 0;  // 0: none
  std::string text = {};

  static void fields(auto& self, auto& field) {
    field("position", self.position);
    field("text", self.text, kReasonField);
  }
};

enum class Trouble : uint8_t { none = 0, stuck = 1, diverged = 2, fatal = 3, unsaved = 4 };

// The row after a Record. It is apart so that releases which do not know it can still use and host the
// daemon; see attach_notes().
struct Notes {
  static constexpr uint64_t kKind = 9;
  uint64_t epoch = 0;                          // the record's
  uint32_t version = 0;                        // of the code that served last
  std::optional<uint32_t> state_version = {};  // of the code that took the checkpoint; none: the first host's
  uint64_t state_epoch = 0;                    // of that checkpoint
  bool unchecked = false;                      // a host that stores no outcomes wrote some of the log
  bool accepted = false;                       // the replay may differ, until the next checkpoint
  bool paused = false;                         // the owner processes nothing beyond the checkpoint
  Suspect constructor = {};
  Suspect restore = {};
  Suspect snapshot = {};
  Suspect copy = {};
  Trouble trouble = Trouble::none;
  std::string problem = {};    // describes the trouble
  std::string waits_for = {};  // the daemon that its replay is calling
  Divergence tolerated = {};

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("version", self.version);
    field("state_version", self.state_version);
    field("state_epoch", self.state_epoch);
    field("unchecked", self.unchecked);
    field("accepted", self.accepted);
    field("paused", self.paused);
    field("constructor", self.constructor);
    field("restore", self.restore);
    field("snapshot", self.snapshot);
    field("copy", self.copy);
    field("trouble", self.trouble, {.max = std::to_underlying(Trouble::unsaved)});
    field("problem", self.problem, kReasonField);
    field("waits_for", self.waits_for, kNameField);
    field("tolerated", self.tolerated);
  }
};

// The versions of code whose work a daemon's next host has to understand; see placement/versions.h.
struct Reads {
  uint32_t snapshot = 0;
  std::optional<uint32_t> events = {};  // none: it replays nothing
};

struct Record {
  static constexpr uint64_t kKind = 5;
  std::string kind;
  uint64_t nonce = 0;
  NodeId host = {};  // of this epoch; it hosts the daemon only while the Owner row exists
  uint64_t epoch = 0;
  uint64_t restart_epoch = 0;  // the latest that did not begin with a migration
  Phase phase = Phase::running;
  uint64_t migration = 0;  // a random id while one is before its cutover; otherwise 0
  CheckpointId checkpoint = {};
  std::vector<std::string> subscriptions = {};
  std::optional<Error> failure = {};  // of the latest attempt to restart it
  Settings settings = {};
  Policy policy = {};
  Exit exit = {};
  uint64_t exit_position = 0;  // of the last input that asked to exit; its replay does not
  NodeId target = {};          // of the migration
  bool forced = false;         // the target is to cut over without waiting for the source
  uint64_t delivered = 0;      // the outputs up to this sequence number have arrived
  uint64_t recoveries = 0;     // restarts in a row that have not finished their replay
  Suspect suspect = {};
  uint64_t quarantined = 0;  // counts the inputs that were set aside
  // These are not among its fields.
  Notes notes = {};
  Bytes progress = {};  // an encoded Progress to write together with it
  Reads reads = {};     // filled in by whoever places it

  static void fields(auto& self, auto& field) {
    field("daemon_kind", self.kind, kNameField);
    field("nonce", self.nonce);
    field("host", self.host);
    field("epoch", self.epoch);
    field("restart_epoch", self.restart_epoch);
    field("phase", self.phase, {.max = std::to_underlying(Phase::exited)});
    field("migration", self.migration);
    field("checkpoint", self.checkpoint);
    field("subscriptions", self.subscriptions,
          {.max = module::kNameBytesMax, .count = kSubscriptionsMax, .text = true});
    field("failure", self.failure);
    field("settings", self.settings);
    field("policy", self.policy);
    field("exit", self.exit);
    field("exit_position", self.exit_position);
    field("target", self.target);
    field("forced", self.forced);
    field("delivered", self.delivered);
    field("recoveries", self.recoveries);
    field("suspect", self.suspect);
    field("quarantined", self.quarantined);
  }
};

// 0 if any version can restore it.
inline uint32_t snapshot_version(const Record& record) {
  return record.checkpoint.bytes == 0 ? 0 : record.notes.state_version.value_or(0);
}

// It has exited, and no supervisor or group will restart it.
inline bool has_ended(const Record& record) {
  return record.phase == Phase::exited && (record.policy.group.empty() || record.exit.is_final);
}

inline void mark_exited(Record& record, ExitKind kind, std::string message) {
  record.phase = Phase::exited;
  record.exit = {record.exit.count + 1, kind, std::move(message)};
}

// The fencing token, attached to the host's lease. Every write of an instance compares it. It names the
// instance as well as the epoch, because epochs start again when a name is stopped and spawned.
struct Owner {
  static constexpr uint64_t kKind = 2;
  NodeId host;
  uint64_t session = 0;
  uint64_t instance = 0;
  uint64_t epoch = 0;

  bool operator==(const Owner&) const = default;
  static void fields(auto& self, auto& field) {
    field("host", self.host);
    field("session", self.session);
    field("instance", self.instance);
    field("epoch", self.epoch);
  }
};

// One numbered stream of inputs: a sender's session, or a publisher's session on one subscription.
struct Origin {
  NodeId node;
  uint64_t session = 0;
  uint64_t since = 0;
  uint64_t subscription = 0;  // counts Record::subscriptions from 1; 0: a sender

  // A followed log is the session, and its offsets count from 1. A record's time is the `floor` of its Input
  // and the `epoch` of its Mark.
  static Origin of_log(uint64_t id, uint64_t subscription) { return {{}, id, 1, subscription}; }
  bool is_log() const { return subscription != 0 && since == 1; }

  auto operator<=>(const Origin&) const = default;
  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("session", self.session);
    field("since", self.since);
    field("subscription", self.subscription);
  }
};

// Names an input that another daemon caused, whichever host sends it.
struct Source {
  std::string daemon;
  uint64_t life = 0;
  uint64_t sequence = 0;  // rises, with gaps
  uint64_t previous = 0;  // must be accepted first; 0: none
  Bytes cause = {};

  static void fields(auto& self, auto& field) {
    field("daemon", self.daemon, kNameField);
    field("life", self.life);
    field("sequence", self.sequence);
    field("previous", self.previous);
    field("cause", self.cause, {.max = kCauseBytesMax});
  }
};

struct Input {
  Origin origin = {};
  uint64_t sequence = 0;  // 0: the host made the input
  uint64_t floor = 0;
  bool wants_reply = false;
  std::string channel = {};
  uint64_t missed = 0;
  Bytes data = {};
  EventKind kind = EventKind::message;
  std::optional<Source> source = {};  // of a timer: its name and Alarm::id, or 0 if it is retried
  bool quarantined = false;           // the program does not get it, and `data` is the caller's error
  module::Headers headers = {};       // not one of its fields; see BatchHeaders
  uint64_t retries = 0;               // nor this: the number in the quarantine that logging it deletes

  size_t cost() const {
    return data.size() + channel.size() + kItemOverheadBytes + headers_cost(headers) +
           (source ? source->daemon.size() + source->cause.size() : 0);
  }
  static void fields(auto& self, auto& field) {
    field("origin", self.origin);
    field("sequence", self.sequence);
    field("floor", self.floor);
    field("wants_reply", self.wants_reply);
    field("channel", self.channel, kNameField);
    field("missed", self.missed);
    field("data", self.data, {.max = kEventBytesMax});
    field("event_kind", self.kind, {.max = std::to_underlying(EventKind::down)});
    field("source", self.source);
    field("quarantined", self.quarantined);
  }
};

struct Batch {
  static constexpr uint64_t kKind = 6;
  uint64_t epoch = 0;
  uint64_t first = 0;  // the position of the first input
  std::vector<Input> inputs = {};
  WallNs time = 0;
  uint64_t processed = 0;  // the inputs up to here had not killed the host

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("first", self.first, {.min = 1});
    field("inputs", self.inputs, {.count = kBatchBytes / kItemOverheadBytes});
    field("time", self.time, kTimeField);
    field("processed", self.processed);
  }
};

// The headers of a batch's inputs. A host is not bound by the cluster version, so they are in a row that
// earlier releases never read, and the batch keeps its format.
struct BatchHeaders {
  static constexpr uint64_t kKind = 12;
  struct Entry {
    uint64_t position = 0;
    module::Headers headers = {};

    static void fields(auto& self, auto& field) {
      field("position", self.position, {.min = 1});
      field("headers", self.headers, {.count = module::kHeadersMax});
    }
  };
  std::vector<Entry> inputs = {};  // those that have any

  static void fields(auto& self, auto& field) {
    field("inputs", self.inputs, {.count = kBatchBytes / kItemOverheadBytes});
  }
};

// What an input did the first time. The digests are CRC-32C.
struct Outcome {
  enum class Kind : uint8_t { returned = 0, raised = 1, skipped = 2 };

  Kind kind = Kind::returned;
  uint32_t reply = 0;
  uint32_t effects = 0;
  std::vector<uint64_t> outputs = {};  // the digest of each one's destination, above that of its data
  uint64_t sequence = 0;               // of the daemon's last output so far

  uint64_t sequence_before() const { return sequence - std::min<uint64_t>(sequence, outputs.size()); }
  static void fields(auto& self, auto& field) {
    field("outcome_kind", self.kind, {.max = std::to_underlying(Kind::skipped)});
    field("reply", self.reply);
    field("effects", self.effects);
    field("outputs", self.outputs, {.count = kEffectsMax});
    field("sequence", self.sequence);
  }
};

struct Outcomes {
  static constexpr uint64_t kKind = 10;
  uint64_t first = 0;  // the position of the first one's input
  std::vector<Outcome> outcomes = {};

  static void fields(auto& self, auto& field) {
    field("first", self.first, {.min = 1});
    field("outcomes", self.outcomes, {.count = kOutcomeRowBytes});
  }
};

// Where in the log one input is.
struct Mark {
  Origin origin;
  uint64_t sequence = 0;
  uint64_t position = 0;
  uint64_t epoch = 0;

  static void fields(auto& self, auto& field) {
    field("origin", self.origin);
    field("sequence", self.sequence);
    field("position", self.position);
    field("epoch", self.epoch);
  }
};

struct KeptReply {
  Mark input;
  Reply reply;

  static void fields(auto& self, auto& field) {
    field("input", self.input);
    Reply::fields(self.reply, field);
  }
};

struct Alarm {
  std::string name;
  uint64_t id = 0;  // changes whenever the timer is set or fires
  WallNs due = 0;
  DurationNs period = 0;
  Bytes data = {};
  DurationNs delay = 0;  // from when it was scheduled until `due`

  static void fields(auto& self, auto& field) {
    field("name", self.name, kNameField);
    field("id", self.id);
    field("due", self.due, kTimeField);
    field("period", self.period, {.max = kTimerDelayMax});
    field("data", self.data, {.max = kTimerBytesMax});
    field("delay", self.delay, {.max = kTimerDelayMax});
  }
};

struct Destination {
  bool is_channel = false;
  std::string name = {};

  auto operator<=>(const Destination&) const = default;
  static void fields(auto& self, auto& field) {
    field("is_channel", self.is_channel);
    field("name", self.name, kNameField);
  }
};

struct Output {
  Destination to;
  uint64_t sequence = 0;
  Bytes cause = {};
  Bytes data = {};
  module::Headers trace = {};  // its input's trace context; not one of its fields, so a checkpoint drops it

  size_t cost() const { return data.size() + cause.size() + kItemOverheadBytes + headers_cost(trace); }
  static void fields(auto& self, auto& field) {
    field("to", self.to);
    field("sequence", self.sequence);
    field("cause", self.cause, {.max = kCauseBytesMax});
    field("data", self.data, {.max = kEventBytesMax});
  }
};

// The latest output to one destination.
struct ChainHead {
  Destination to;
  uint64_t sequence = 0;
  Bytes hash = {};

  static void fields(auto& self, auto& field) {
    field("to", self.to);
    field("sequence", self.sequence);
    field("hash", self.hash, kHashField);
  }
};

// The engine's part of a daemon's state.
struct Checkpoint {
  static constexpr uint64_t kKind = 7;
  uint64_t position = 0;
  uint64_t horizon = 0;
  std::vector<Mark> senders = {};
  std::vector<KeptReply> replies = {};
  uint64_t last_alarm = 0;
  std::vector<Alarm> alarms = {};
  std::vector<ChainHead> chains = {};
  std::vector<Output> outputs = {};  // undelivered
  std::vector<Mark> outlived = {};   // not one of its fields; see SenderTable

  static void fields(auto& self, auto& field) {
    field("position", self.position);
    field("horizon", self.horizon);
    field("senders", self.senders, {.count = kSendersMax});
    field("replies", self.replies, {.count = kRepliesBytesMax / kItemOverheadBytes});
    field("last_alarm", self.last_alarm);
    field("alarms", self.alarms, {.count = kTimersMax});
    field("chains", self.chains, {.count = kChainsMax});
    field("outputs", self.outputs, {.count = UINT32_MAX});
  }
};

// An input or an output that was set aside. Its data is in the next row.
struct Quarantined {
  static constexpr uint64_t kKind = 8;
  uint64_t id = 0;
  Suspect suspect = {};
  std::string reason = {};
  WallNs time = 0;
  Input input = {};
  codec::Added<Destination> to = {};  // of an output; the input is what its receiver would get
  uint64_t epoch = 0;                 // of the input's batch; not one of its fields

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("suspect", self.suspect);
    field("reason", self.reason, kReasonField);
    field("time", self.time);
    field("input", self.input);
    field("to", self.to);
  }
};

// How far a daemon's quarantine has got, so that a replay sets nothing aside twice.
struct Tally {
  static constexpr uint64_t kKind = 13;
  // The outputs of this queue up to `sequence` have arrived or are set aside.
  struct Settled {
    std::string queue;
    uint64_t sequence = 0;

    static void fields(auto& self, auto& field) {
      field("queue", self.queue, kNameField);
      field("sequence", self.sequence);
    }
  };
  uint64_t life = 0;
  uint64_t base = 0;     // a number plus this is an id
  uint64_t last = 0;     // the highest number
  uint64_t removed = 0;  // the highest number of an input that was taken out of the log
  uint64_t epoch = 0;    // with the position, the last input that was copied
  uint64_t position = 0;
  std::vector<Settled> settled = {};

  static void fields(auto& self, auto& field) {
    field("life", self.life);
    field("base", self.base);
    field("last", self.last);
    field("removed", self.removed);
    field("epoch", self.epoch);
    field("position", self.position);
    field("settled", self.settled, {.count = kSettledQueuesMax + 1});
  }
};

// The outputs that a daemon had left when it exited, as a checkpoint without a state.
struct StoredOutbox {
  CheckpointId id;
  uint64_t exits = 0;  // that Exit::count

  static void fields(auto& self, auto& field) {
    field("id", self.id);
    field("exits", self.exits);
  }
};

// How far the outputs on channels have got. Earlier releases ignore this row and the next.
struct Progress {
  static constexpr uint64_t kKind = 17;
  uint64_t epoch = 0;
  bool is_exact = false;  // the host of that epoch has published nothing since
  uint64_t doubtful = 0;  // a host that crashed may have published the outputs of the inputs up to here
  std::optional<StoredOutbox> outbox = {};
  channel::Debts debts = {};

  static void fields(auto& self, auto& field) {
    field("epoch", self.epoch);
    field("is_exact", self.is_exact);
    field("doubtful", self.doubtful);
    field("outbox", self.outbox);
    channel::Debts::fields(self.debts, field);
  }
};

// The host that a program has chosen last. Balancing leaves the daemon there.
struct Pin {
  static constexpr uint64_t kKind = 18;
  NodeId host;

  static void fields(auto& self, auto& field) { field("host", self.host); }
};

using Row = std::variant<Record, Owner, Batch, Checkpoint, Quarantined, Notes, Outcomes, Authority,
                         BatchHeaders, Tally, Progress, Pin>;

}  // namespace aspen::daemon
