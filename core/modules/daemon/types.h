// The values that programs exchange with the daemon module. capi/api/daemon.toml documents their fields.
#pragma once

#include <optional>
#include <vector>

#include "core/base/node_id.h"
#include "core/base/share.h"
#include "core/crypto/permission.h"
#include "core/module/headers.h"
#include "core/modules/daemon/limits.h"

namespace aspen::daemon {

enum class WorkKind : uint8_t {
  create = 1,    // make a new object for `instance`
  restore = 2,   // load the state in `data`
  process = 3,   // handle the event in `data`; the answer is the reply
  snapshot = 4,  // the answer is the state
  destroy = 5,   // forget `instance`; needs no answer
  control = 6,   // a notice from the host, named by `event`
};

// Those up to `down` are logged inputs; the others are control events.
enum class EventKind : uint8_t {
  message = 0,
  timer = 1,
  exit = 2,
  down = 3,
  drain = 4,
  shutdown = 5,
  backpressure_on = 6,
  backpressure_off = 7,
};

// All that an event can ask of the engine. Operator commands are deliberately absent.
enum class EffectKind : uint8_t { publish = 1, send = 2, set_timer = 3, cancel_timer = 4, exit = 5 };

struct Effect {
  EffectKind kind = EffectKind::publish;
  std::string name = {};  // of the channel, daemon or timer; the reason of an exit
  Bytes data = {};
  DurationNs delay = 0;
  DurationNs period = 0;
};

// Chosen at the spawn. Zero is the default.
struct Settings {
  bool is_volatile = false;
  uint32_t mailbox = 0;
  bool reject_when_full = false;
  bool restart_on_error = false;
  uint32_t attempts_max = 0;
  DurationNs checkpoint_interval = 0;

  static void fields(auto& self, auto& field) {
    field("volatile", self.is_volatile);
    field("mailbox", self.mailbox, {.max = kBacklogEventsMax});
    field("reject_when_full", self.reject_when_full);
    field("restart_on_error", self.restart_on_error);
    field("attempts_max", self.attempts_max, {.max = kAttemptsMax});
    field("checkpoint_interval", self.checkpoint_interval, {.max = kTimerDelayMax});
  }
};

struct KindOptions {
  bool stream_restore = false;  // a restore item has only the state's first part
  uint32_t version = 0;
  std::vector<std::string> names = {};  // prefixes of the daemons that it hosts; empty: all
  // For WebAssembly: daemons whose authors have `job` on the pool also get the grant.
  std::string pool = {};
  crypto::AllowList grant = {};
  DurationNs event_timeout = 0;  // an event that takes longer crashes its daemon; 0: no limit
  bool is_signed = false;
  std::vector<uint32_t> compatible = {};  // versions whose events it may replay, and snapshots restore
};

struct Work {
  uint64_t id = 0;
  WorkKind kind = WorkKind::process;
  uint64_t instance = 0;
  std::string name;  // of the daemon
  Bytes data;
  std::string channel;    // of an event from a subscription; otherwise empty
  uint64_t position = 0;  // of an event: counts the daemon's inputs from 1
  uint64_t missed = 0;    // of an event from a subscription: as channel::Message::missed
  EventKind event = EventKind::message;
  std::string source = {};  // the timer, or the daemon that sent the event or exited
  Bytes cause = {};
  WallNs time = 0;
  uint64_t size = 0;  // of the whole state to restore
  bool replaying = false;
  uint32_t version = 0;          // of the code that took the snapshot to restore
  Share share = kMembersShare;   // that the daemon counts against
  module::Headers headers = {};  // of an event; the same in a replay
  uint64_t handler = 0;
};

struct EventOptions {
  // The daemon of this node whose replayed event sends this one. Sending fails if the receiver's replay waits
  // for that daemon.
  std::string replayer = {};
  module::Headers headers = {};
  bool headers_optional = false;  // leave them out, instead of failing, if the cluster or the host is too old
  uint64_t life = 0;              // that the daemon must have; 0: any
};

struct Info {
  std::string name;
  std::string kind;
  std::optional<NodeId> host;  // none while it waits for one
  uint64_t epoch = 0;
  std::string phase;
  std::vector<std::string> subscriptions;
  std::optional<NodeId> target = {};  // of a migration
  bool is_volatile = false;
  std::string group = {};
  std::string exit_reason = {};
  std::string parent = {};
  uint64_t parent_position = 0;
  uint32_t version = 0;
  std::string problem = {};
  bool revoked = false;  // the problem is a revoked ticket
  uint64_t life = 0;
  std::string identity = {};
  bool needs_courier = false;  // the problem is the outbox that it has left
  bool quarantines = false;    // the problem is its quarantine
};

struct Migrated {
  NodeId host;
  uint64_t epoch = 0;
  DurationNs pause = 0;  // during which neither host took events
};

struct Statistics {
  static constexpr uint64_t kKind = 5;  // as an Answer
  uint64_t position = 0;
  uint64_t mailbox = 0;
  uint64_t mailbox_bytes = 0;
  uint64_t processed = 0;
  uint64_t failed = 0;
  uint64_t refused = 0;
  DurationNs busy = 0;
  uint64_t outputs = 0;
  uint64_t outputs_pending = 0;
  uint64_t outputs_dropped = 0;
  uint64_t timers = 0;
  uint64_t log_bytes = 0;
  uint64_t checkpoint_position = 0;
  uint64_t state_bytes = 0;
  uint64_t quarantined = 0;
  std::string snapshot_error = {};

  static void fields(auto& self, auto& field) {
    field("position", self.position);
    field("mailbox", self.mailbox);
    field("mailbox_bytes", self.mailbox_bytes);
    field("processed", self.processed);
    field("failed", self.failed);
    field("refused", self.refused);
    field("busy", self.busy);
    field("outputs", self.outputs);
    field("outputs_pending", self.outputs_pending);
    field("outputs_dropped", self.outputs_dropped);
    field("timers", self.timers);
    field("log_bytes", self.log_bytes);
    field("checkpoint_position", self.checkpoint_position);
    field("state_bytes", self.state_bytes);
    field("quarantined", self.quarantined);
    field("snapshot_error", self.snapshot_error, {.max = kReasonBytesMax, .text = true});
  }
};

struct SavedSnapshot {
  Bytes id;
  uint64_t position = 0;
  uint64_t size = 0;
};

struct QuarantinedEvent {
  uint64_t id = 0;
  uint64_t position = 0;
  EventKind event = EventKind::message;
  std::string source;
  std::string channel;
  Bytes data;
  WallNs time = 0;
  uint32_t attempts = 0;
  std::string reason;
  std::string target = {};
};

// A verified Cause, with its hashes in hexadecimal.
struct CausalLink {
  std::string daemon;
  uint64_t position = 0;
  uint64_t index = 0;
  std::string target;
  std::string hash;
  std::string previous;
  std::string parent;
};

struct SignedLink : CausalLink {
  std::string identity = {};
  std::string store = {};
  NodeId host = {};
  uint64_t epoch = 0;
  std::string forked_from = {};
  uint64_t forked_at = 0;
};

}  // namespace aspen::daemon
