// A module is one capability of a node, such as the mesh or RPC. The node knows it only by this interface.
//
// Life cycle: constructed, asked for its subprotocols, started once the node serves, stopped after all
// operations have ended, destroyed after all streams have closed. Modules start in the order of
// core/node/modules.cc and stop in reverse. One that was never started is not stopped.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "core/net/endpoint.h"
#include "core/rt/region.h"

namespace aspen::module {

class Backup;
class Custodian;
class Disk;
class PeerTable;
class SystemStore;

// Continues node::SubprotocolId, which also has 10; docs/wire.md is the registry.
enum SubprotocolId : uint8_t {
  kMesh = 6,
  kChannel = 7,
  kRpc = 8,
  kDaemon = 9,
  kRevocation = 11,
  kCoord = 12,
  kMonitor = 13,
  kAdmin = 14,
  kEventLog = 15,
  kBlob = 16,
  kRelay = 17,
  kNat = 18,
  kCopies = 19,
};

struct Identity {
  const crypto::KeyPair& key;
  NetworkId network;
  crypto::GrantChain chain;
  crypto::Membership membership;  // what `chain` allows
  uint64_t session = 0;           // random; differs after a restart with the same key

  const NodeId& id() const { return key.id(); }
};

// What a node provides to its modules. All of it outlives them. `peers` and `store` work from start() on.
struct Context {
  rt::Executor& executor;
  rt::Region& background;  // cancelled and closed after the last module has stopped
  const Identity& identity;
  PeerTable& peers;
  SystemStore* store;    // null in tests of modules that need none
  Disk* disk = nullptr;  // likewise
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

class Module {
 public:
  Module() = default;
  virtual ~Module() = default;
  Module(const Module&) = delete;
  Module& operator=(const Module&) = delete;

  virtual const char* name() const = 0;
  // Streams and peer events arrive only between start() and the end of stop(). Streams that are open then
  // still get their callbacks until they close.
  virtual std::vector<net::Subprotocol> subprotocols() = 0;
  virtual rt::Task<Result<>> start(rt::Cx& /*cx*/) { co_return Result<>(); }
  // The network, the store and earlier modules still work. Cancelled after kStopTimeMax (module_set.cc).
  virtual rt::Task<Result<>> stop(rt::Cx& /*cx*/) { co_return Result<>(); }
  // Shown in the node's status document, under "modules".
  virtual Counters status() const = 0;

  // Null unless the module keeps copies outside the store. Asked on a member, after start().
  virtual Custodian* custodian() { return nullptr; }

  // Adds the whole network's data that is not in the store to a backup. Runs on any kind of node, after the
  // store has been copied.
  virtual rt::Task<Result<>> back_up(rt::Cx& /*cx*/, Backup& /*backup*/) { co_return Result<>(); }
  // Makes those records durable on a new node, before start(): only Context::disk works. An interrupted
  // restore is repeated from its beginning. Not called if the backup has no records of the module. Both
  // require a name() of lower-case letters and underscores.
  virtual rt::Task<Result<>> restore(rt::Cx& /*cx*/, const BackupSource& /*source*/) { co_return Result<>(); }

  virtual void on_connected(net::Connection& /*connection*/) {}
  // Also when a dial failed. A newer connection to the same peer may exist already.
  virtual void on_disconnected(net::Connection& /*connection*/, const Error& /*why*/) {}
};

}  // namespace aspen::module
