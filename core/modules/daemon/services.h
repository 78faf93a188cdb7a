// What the parts of the daemon module share. It outlives them and their tasks.
#pragma once

#include "core/module/series.h"
#include "core/modules/channel/channels.h"
#include "core/modules/daemon/links.h"
#include "core/modules/daemon/probe_gate.h"
#include "core/modules/daemon/storage.h"
#include "core/rt/window.h"

namespace aspen::eventlog {
class EventLogs;
}

namespace aspen::daemon {

class Drainer;
class JobSide;
class Placer;
class Sender;
struct Services;

// This node's Sender for each daemon that it has used lately.
class Senders {
 public:
  explicit Senders(Services& services) : services_(services) {}

  module::Ordered<Bytes> submit(const std::string& name, Bytes data, bool wants_reply, Envelope envelope);
  // The daemon's host is known to have changed.
  void stall(const std::string& name);
  size_t size() const { return senders_.size(); }

 private:
  Services& services_;
  std::map<std::string, std::shared_ptr<Sender>> senders_;
};

struct Totals {
  module::CounterByName events;  // by kind
  std::map<std::string, Phase> migrating;
  uint64_t event_failures = 0;
  uint64_t events_refused = 0;
  uint64_t outputs = 0;
  uint64_t outputs_dropped = 0;
  uint64_t quarantined = 0;
  uint64_t checkpoints = 0;
  uint64_t snapshot_failures = 0;
  uint64_t migrations = 0;
  uint64_t migration_failures = 0;
};

struct Services {
  module::Context node;
  mesh::Mesh& mesh;
  channel::Channels& channels;
  eventlog::EventLogs& logs;
  const module::Authors& authors;
  Links links;
  TaskSet tasks;  // cancelled when the module stops
  Senders senders{*this};
  ProbeGate probe_gate = {};
  rt::Window restoring{node.executor, "restoring daemons", {.bytes = kRestoringBytesMax}};
  Totals totals = {};
  ShareCounts buffered = {};    // bytes, of kHostBufferBytes
  ShareCounts subscribed = {};  // bytes, of the node's offers
  bool stores_headers = false;  // the cluster version is known to allow them
  bool keeps_work = false;      // likewise
  Placer* placer = nullptr;     // Fleet sets these two before the node starts
  Drainer* drainer = nullptr;
  JobSide* jobs = nullptr;          // set by the scopes
  Links::Handler serve_actor = {};  // and Actors these two
  std::function<rt::Task<Result<>>(rt::Cx&)> hand_over_actors = {};

  const NodeId& id() const { return node.identity.id(); }
  Storage storage(std::string name, uint64_t life = 0) const { return {*node.store, std::move(name), life}; }

  // As Storage::check_keeps_work() of that daemon.
  rt::Task<Result<>> check_keeps_work(rt::Cx& cx, std::string name) {
    if (!keeps_work) ASPEN_CO_CHECK(co_await storage(std::move(name)).check_keeps_work(cx));
    keeps_work = true;
    co_return Result<>();
  }

  // The same, but it waits until the answer is known.
  rt::Task<Result<bool>> can_keep_work(rt::Cx& cx, std::string name) {
    for (;;) {
      const Result<> able = co_await check_keeps_work(cx, name);
      if (able || able.error().code == Code::UNSUPPORTED) co_return able.has_value();
      ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMax));
    }
  }

  // Of this node alone.
  Authority authority() const {
    return {{Principal::of(authors, node.identity.membership, &mesh.peer(id())->record.tags)}};
  }
  // The host's own ticket is limited only by the size of its tables.
  Share share_of(Share share) const {
    return share == node.identity.membership.share ? kMembersShare : share;
  }
};

// Whether `name` is valid and `who` may use or host that daemon.
inline Result<> check_daemon(const crypto::Membership& who, std::string_view name) {
  ASPEN_CHECK(module::check_name("daemon name", name));
  return module::authorize(who, module::Action::daemon, name);
}

// The same for describing and stopping it, which `admin` allows too.
inline Result<> check_daemon_or_admin(const crypto::Membership& who, std::string_view name) {
  return who.allows(crypto::Permission::admin, {}) ? module::check_name("daemon name", name)
                                                   : check_daemon(who, name);
}

}  // namespace aspen::daemon
