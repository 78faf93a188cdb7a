// A module is one capability of a node, such as the mesh or RPC. The node knows it only by this interface.
//
// Life cycle: constructed, asked for its subprotocols, started once the node serves, stopped after all
// operations have ended, destroyed after all streams have closed. Modules start in the order of
// core/modules/list.def and stop in reverse. One that was never started is not stopped.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "core/base/defaults.h"
#include "core/crypto/ticket.h"
#include "core/module/process.h"
#include "core/net/endpoint.h"
#include "core/rt/region.h"

namespace aspen::module {

class Backup;
class Custodian;
class Disk;
class PeerTable;
class SystemStore;

enum SubprotocolId : uint8_t {
#define ASPEN_SUBPROTOCOL(id, number) id = (number),
#include "core/module/subprotocols.def"
};

struct Identity {
  const crypto::KeyPair& key;
  NetworkId network;
  crypto::GrantChain chain;
  crypto::Membership membership;  // what `chain` allows
  uint64_t session = 0;           // random; differs after a restart with the same key
  Process process = {};

  const NodeId& id() const { return key.id(); }
};

struct Caller {
  NodeId node;
  crypto::Membership ticket;
};

// The store of a module that is made for each (Descriptor::per_store).
struct StoreName {
  std::string name;  // empty: the default store
  uint64_t id = 0;   // of a named store, once it was found; never used again
};

// What a node provides to its modules. All of it outlives them. `peers` and `store` work from start() on.
struct Context {
  rt::Executor& executor;
  rt::Region& background;  // cancelled and closed after the last module has stopped
  const Identity& identity;
  PeerTable& peers;
  SystemStore* store;                // null in tests of modules that need none
  Disk* disk = nullptr;              // likewise
  const StoreName* named = nullptr;  // null: `store` is the default one
  Defaults defaults = {};            // of the node
};

// An operation whose order matters. Tasks start in no fixed order, so the function that returns this takes
// its place in line at once, and the task only waits for the outcome: `co_await channels.publish(...)(cx)`.
// The function object outlives its task. Destroying it without a call gives the place up.
template <typename T = void>
using Ordered = std::move_only_function<rt::Task<Result<T>>(rt::Cx&)>;

// An Ordered whose outcome is known already.
template <typename T>
Ordered<T> ready(Result<T> result) {
  return
      [result = std::move(result)](rt::Cx&) mutable -> rt::Task<Result<T>> { co_return std::move(result); };
}

using Counters = std::map<std::string, uint64_t>;

// A module's part of a backup is a sequence of records of 1 byte to kBackupRecordBytesMax.
inline constexpr size_t kBackupRecordBytesMax = 8u << 20;
using BackupSource = std::function<rt::Task<Result<Bytes>>(rt::Cx&)>;  // empty after the last record

// One line or more of `aspen doctor`.
struct Diagnosis {
  struct Problem {
    bool failure = false;  // else a warning
    std::string detail, remedy;
  };
  std::string check;
  std::string summary;  // shown if there are no problems
  std::vector<Problem> problems = {};
};

class Module {
 public:
  Module() = default;
  virtual ~Module() = default;
  Module(const Module&) = delete;
  Module& operator=(const Module&) = delete;

  // Its descriptor's. Requires: it is in a ModuleSet.
  const char* name() const { return name_; }
  // Streams and peer events arrive only between start() and the end of stop(). Streams that are open then
  // still get their callbacks until they close.
  virtual std::vector<net::Subprotocol> subprotocols() { return {}; }
  // Before start(), once the node can dial, for a module that opening depends on. `endpoint` is null on an
  // embedded node; `address` is the one that the node advertises, if any.
  virtual Result<> attach(net::Endpoint* /*endpoint*/, const std::string& /*address*/,
                          const std::vector<crypto::TicketPeer>& /*ticket_peers*/) {
    return {};
  }
  virtual rt::Task<Result<>> start(rt::Cx& /*cx*/) { co_return Result<>(); }
  // On a member that is about to close, while it still leads and all modules run. Must be brief.
  virtual rt::Task<Result<>> prepare_stop(rt::Cx& /*cx*/) { co_return Result<>(); }
  // The network, the store and earlier modules still work. Cancelled after kStopTimeMax (module_set.cc).
  virtual rt::Task<Result<>> stop(rt::Cx& /*cx*/) { co_return Result<>(); }
  // Shown in the node's status document, under "modules".
  virtual Counters status() const = 0;
  // Before metrics are read: brings status() up to date and returns further metrics, within `patience`.
  virtual rt::Task<Counters> measure(rt::Cx& /*cx*/, DurationNs /*patience*/) { co_return Counters(); }
  // Checks the whole network, with this node's ticket. `patience` is 0 without a quorum.
  virtual rt::Task<std::vector<Diagnosis>> find_problems(rt::Cx& /*cx*/, DurationNs /*patience*/) {
    co_return std::vector<Diagnosis>();
  }
  // Before add_addresses() on a client, which may have to ask a member.
  virtual rt::Task<Result<>> fetch_addresses(rt::Cx& /*cx*/) { co_return Result<>(); }
  // May add other addresses of the members that a new ticket names.
  virtual void add_addresses(std::vector<crypto::TicketPeer>& /*members*/) const {}
  // Context::identity has another chain, with the same permissions. Also before start().
  virtual void on_new_ticket() {}

  // Null unless the module keeps copies outside the store. Asked on a member, after start().
  virtual Custodian* custodian() { return nullptr; }

  // Adds the whole network's data that is not in the store to a backup. Runs on any kind of node, after the
  // store has been copied.
  virtual rt::Task<Result<>> back_up(rt::Cx& /*cx*/, Backup& /*backup*/) { co_return Result<>(); }
  // Makes those records durable on a new node, before start(): only Context::disk works. An interrupted
  // restore is repeated from its beginning. Not called if the backup has no records of the module.
  virtual rt::Task<Result<>> restore(rt::Cx& /*cx*/, const BackupSource& /*source*/) { co_return Result<>(); }

  // For every connection from attach() on, before the store hears of it. May close it.
  virtual void connection_began(net::Connection& /*connection*/) {}
  // An unreachable peer counts as disconnected, and as connected when it answers again on the same
  // connection.
  virtual void on_connected(net::Connection& /*connection*/) {}
  // Also when a dial failed. A newer connection to the same peer may exist already.
  virtual void on_disconnected(net::Connection& /*connection*/, const Error& /*why*/) {}
  // As net::EndpointOptions::on_liveness. Not for the modules of a named store.
  virtual void on_liveness(net::Connection& /*connection*/) {}

 private:
  friend class ModuleSet;
  const char* name_ = "";
};

}  // namespace aspen::module
