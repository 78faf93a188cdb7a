// Daemons: named, stateful event processors that survive their host and migrate while they run.
//
// A program hosts a kind by taking work from next_work() and answering each item. It runs the items of one
// instance one at a time, in order; different instances are independent.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/channel/channels.h"

namespace aspen::daemon {

enum class WorkKind : uint8_t {
  create = 1,    // make a new object for `instance`
  restore = 2,   // load the state in `data`
  process = 3,   // handle the event in `data`; the answer is the reply
  snapshot = 4,  // the answer is the state
  destroy = 5,   // forget `instance`; needs no answer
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
};

struct Info {
  std::string name;
  std::string kind;
  std::optional<NodeId> host;  // none while it waits for one
  uint64_t epoch = 0;
  std::string phase;  // "running", "recovering", or the phase of a migration
  std::vector<std::string> subscriptions;
};

struct Migrated {
  NodeId host;
  uint64_t epoch = 0;
  DurationNs pause = 0;  // during which neither host took events
};

class Daemons : public module::Module {
 public:
  static std::unique_ptr<Daemons> make(const module::Context& context, mesh::Mesh& mesh,
                                       channel::Channels& channels);

  // Makes this node a host of `kind`.
  virtual rt::Task<Result<uint64_t>> register_kind(rt::Cx& cx, std::string kind) = 0;
  // Waits for work; empty once the registration is closed.
  virtual rt::Task<Result<std::vector<Work>>> next_work(rt::Cx& cx, uint64_t registration) = 0;
  virtual void answer(uint64_t registration, uint64_t work, Bytes data) = 0;
  // The program's code raised. For an event, the caller gets REMOTE_ERROR and the daemon keeps running.
  virtual void fail(uint64_t registration, uint64_t work, std::string message) = 0;
  // Its daemons restart on other hosts.
  virtual void unregister(uint64_t registration) = 0;

  // Errors: NOT_FOUND (no live node hosts the kind), ALREADY_EXISTS, REMOTE_ERROR.
  virtual rt::Task<Result<Info>> spawn(rt::Cx& cx, std::string kind, std::string name,
                                       std::optional<NodeId> on) = 0;
  virtual rt::Task<Result<Info>> info(rt::Cx& cx, std::string name) = 0;
  // One page of daemons whose names sort after `after`; empty at the end.
  virtual rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string after) = 0;
  // A node's events reach a daemon in order, each exactly once if it was acknowledged.
  virtual module::Ordered<Bytes> call(std::string name, Bytes data) = 0;
  // Completes when the event is durable, without waiting for the reply.
  virtual module::Ordered<> send(std::string name, Bytes data) = 0;
  virtual rt::Task<Result<>> subscribe(rt::Cx& cx, std::string name, std::string pattern) = 0;
  // Without `to`, any other host of the kind. After a failure the daemon keeps running where it was.
  virtual rt::Task<Result<Migrated>> migrate(rt::Cx& cx, std::string name, std::optional<NodeId> to) = 0;
  // Ends the daemon and deletes its state.
  virtual rt::Task<Result<>> stop_daemon(rt::Cx& cx, std::string name) = 0;
};

}  // namespace aspen::daemon
