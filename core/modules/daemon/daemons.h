// Daemons: named, stateful event processors that survive their host and migrate while they run.
//
// A program hosts a kind by taking work from next_work() and answering each item. It runs the items of one
// instance one at a time, in order; different instances are independent.
//
// An operation with a `life` other than 0 fails with NOT_FOUND unless the daemon has it (Info::life).
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/belongings.h"
#include "core/modules/channel/channels.h"
#include "core/modules/daemon/placement/policy.h"
#include "core/modules/daemon/types.h"

namespace aspen::blob {
class Blobs;
}

namespace aspen::eventlog {
class EventLogs;
}

namespace aspen::daemon {

class Host;
struct Services;

struct SpawnOptions {
  std::optional<NodeId> on = {};
  Settings settings = {};
  Policy policy = {};
  std::vector<Bytes> snapshot = {};  // the parts of the initial state; or:
  std::string parent = {};           // a daemon whose state is copied
  bool wait = false;                 // for a host that fits
};

struct SnapshotBlob {
  std::string digest;
  uint64_t position = 0;
  uint64_t size = 0;
};

// For KindOptions::names. Errors: INVALID_ARGUMENT, LIMIT_EXCEEDED.
Result<> check_kind_names(const std::vector<std::string>& names);

class Daemons : public module::Module, public module::Belongings {
 public:
  static std::unique_ptr<Daemons> make(const module::Context& context, mesh::Mesh& mesh,
                                       channel::Channels& channels, blob::Blobs& blobs,
                                       eventlog::EventLogs& logs, const module::Authors& authors);

  // Makes this node a host of `kind`.
  virtual rt::Task<Result<uint64_t>> register_host(rt::Cx& cx, std::string kind, KindOptions options) = 0;
  rt::Task<Result<uint64_t>> register_kind(rt::Cx& cx, std::string kind) {
    return register_host(cx, std::move(kind), {});
  }
  // Waits for work; empty once the registration is closed.
  virtual rt::Task<Result<std::vector<Work>>> next_work(rt::Cx& cx, uint64_t registration) = 0;
  virtual void answer(uint64_t registration, uint64_t work, Bytes data) = 0;
  // The program's code raised. For an event, the caller gets REMOTE_ERROR and the daemon keeps running.
  virtual void fail(uint64_t registration, uint64_t work, std::string message) = 0;
  // Adds an Effect to an event. It takes place if the event is answered; an invalid one fails the event.
  virtual void emit(uint64_t registration, uint64_t work, EffectKind kind, std::string name, Bytes data,
                    DurationNs delay, DurationNs period) = 0;
  // Adds a part to a snapshot, whose answer is the last part. Waits while the store is behind.
  virtual rt::Task<Result<>> write_state(rt::Cx& cx, uint64_t registration, uint64_t work, Bytes part) = 0;
  // The next part of a streamed restore; empty at the end.
  virtual rt::Task<Result<Bytes>> read_state(rt::Cx& cx, uint64_t registration, uint64_t work) = 0;
  // To its daemons, this is the death of their host.
  virtual void unregister(uint64_t registration) = 0;
  // Migrates its daemons first; work continues until then.
  virtual void retire(uint64_t registration) = 0;
  // For Fleet.
  virtual Services& services() = 0;
  virtual Host& host() = 0;

  // Errors: NOT_FOUND (no live node hosts the kind), ALREADY_EXISTS, REMOTE_ERROR.
  virtual rt::Task<Result<Info>> spawn_with(rt::Cx& cx, std::string kind, std::string name,
                                            SpawnOptions options) = 0;
  rt::Task<Result<Info>> spawn(rt::Cx& cx, std::string kind, std::string name, std::optional<NodeId> on) {
    return spawn_with(cx, std::move(kind), std::move(name), {.on = on});
  }
  // The same with the options as the C API lists them.
  rt::Task<Result<Info>> spawn_flat(rt::Cx& cx, std::string kind, std::string name, std::optional<NodeId> on,
                                    bool is_volatile, uint32_t mailbox, bool reject_when_full,
                                    bool restart_on_error, uint32_t attempts_max,
                                    DurationNs checkpoint_interval, std::vector<Bytes> snapshot,
                                    std::string parent, std::vector<std::string> tags, std::string spread,
                                    std::string where, bool wait) {
    return spawn_with(
        cx, std::move(kind), std::move(name),
        {on,
         {is_volatile, mailbox, reject_when_full, restart_on_error, attempts_max, checkpoint_interval},
         {.placement = {std::move(tags), std::move(spread), std::move(where)}},
         std::move(snapshot),
         std::move(parent),
         wait});
  }
  virtual rt::Task<Result<Info>> info(rt::Cx& cx, std::string name, uint64_t life) = 0;
  // One page of daemons whose names sort after `after`; empty at the end.
  virtual rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string after) = 0;
  // A node's events reach a daemon in order, each exactly once if it was acknowledged.
  module::Ordered<Bytes> call(std::string name, Bytes data) {
    return call_with(std::move(name), std::move(data), {});
  }
  // Completes when the event is durable, without waiting for the reply.
  module::Ordered<> send(std::string name, Bytes data) {
    return send_with(std::move(name), std::move(data), {});
  }
  // The same with options. Errors: UNSUPPORTED if the cluster or the host is too old for the headers.
  virtual module::Ordered<Bytes> call_with(std::string name, Bytes data, EventOptions options) = 0;
  virtual module::Ordered<> send_with(std::string name, Bytes data, EventOptions options) = 0;
  virtual rt::Task<Result<>> subscribe(rt::Cx& cx, std::string name, std::string pattern, uint64_t life) = 0;
  // Each record of the log from `start` on becomes one event; with 0, from the oldest. A daemon that follows
  // the log already keeps its position.
  virtual rt::Task<Result<>> follow(rt::Cx& cx, std::string name, std::string log_name, uint64_t start,
                                    uint64_t life) = 0;
  // Without `to`, any other host of the kind. After a failure the daemon keeps running where it was.
  virtual rt::Task<Result<Migrated>> migrate(rt::Cx& cx, std::string name, std::optional<NodeId> to,
                                             uint64_t life) = 0;
  // Ends the daemon and deletes its state.
  virtual rt::Task<Result<>> stop_daemon(rt::Cx& cx, std::string name, uint64_t life) = 0;

  virtual rt::Task<Result<Statistics>> statistics(rt::Cx& cx, std::string name, uint64_t life) = 0;
  // Takes a checkpoint. read_snapshot() returns the part at `offset`; empty at the end.
  virtual rt::Task<Result<SavedSnapshot>> snapshot(rt::Cx& cx, std::string name, uint64_t life) = 0;
  virtual rt::Task<Result<Bytes>> read_snapshot(rt::Cx& cx, Bytes id, uint64_t offset) = 0;
  // Takes a checkpoint and puts the state as a blob. Errors: also those of Blobs::put.
  virtual rt::Task<Result<SnapshotBlob>> snapshot_to_blob(rt::Cx& cx, std::string name, uint32_t replicas,
                                                          std::string pin, DurationNs ttl, std::string code,
                                                          uint64_t life) = 0;
  // One page of the events that were set aside, with ids above `after`; empty at the end.
  virtual rt::Task<Result<std::vector<QuarantinedEvent>>> quarantined(rt::Cx& cx, std::string name,
                                                                      uint64_t after, uint64_t life) = 0;
  virtual rt::Task<Result<>> discard(rt::Cx& cx, std::string name, uint64_t id, uint64_t life) = 0;
  // Takes an event or an output out of the quarantine, and delivers it again.
  virtual rt::Task<Result<>> retry(rt::Cx& cx, std::string name, uint64_t id, uint64_t life) = 0;
  // See verify_chain() in cause.h.
  virtual module::Ordered<std::vector<CausalLink>> verify(std::vector<Bytes> causes,
                                                          std::vector<Bytes> data) = 0;
  // An encoded Certificate. Errors: INVALID_ARGUMENT unless the daemon is signed.
  virtual rt::Task<Result<Bytes>> certificate(rt::Cx& cx, std::string name, uint64_t life) = 0;
  // See signing/verifier.h.
  virtual rt::Task<Result<std::vector<SignedLink>>> verify_history(rt::Cx& cx,
                                                                   std::vector<std::string> networks,
                                                                   std::vector<Bytes> certificates,
                                                                   std::vector<Bytes> causes,
                                                                   std::vector<Bytes> data, bool partial) = 0;
};

}  // namespace aspen::daemon
