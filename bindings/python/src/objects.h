// The objects of aspen.h as Python sees them: Queue, Op, Node, Batch, Txn. Their methods (aspen_module.cc)
// each call one C function; what they mean, their defaults and their errors are decided in Python
// (aspen/_base/_calls.py).
//
// Keys and values are `bytes` and are copied by the engine before a call returns. A call that the C library
// refuses outright (it would be a fault of this package) raises RuntimeError; everything else is the status
// of the operation.
//
// Thread safety: every method may be called from any thread; waits give up the GIL. No engine thread ever
// runs Python.
#pragma once

#include <pybind11/pybind11.h>

#include <optional>
#include <string>
#include <vector>

#include "handle.h"

namespace aspen::python {

namespace py = pybind11;

class Queue {
 public:
  Queue();
  int fd() const { return aspen_cq_fd(handle_.get()); }
  // The tags of all completed operations, oldest first.
  py::list poll();
  aspen_cq_t* get() const { return handle_.get(); }

 private:
  Handle<aspen_cq_t, aspen_cq_free> handle_;
};

class Node;
class Txn;

class Op {
 public:
  explicit Op(aspen_op_t* op) : handle_(op) {}
  aspen_op_t* get() const { return handle_.get(); }

  // True when complete, false when `timeout_ns` (negative: no limit) passed first. Runs the handlers of
  // signals that arrive meanwhile and raises what they raise.
  bool wait(int64_t timeout_ns);
  // (key, value, create_revision, mod_revision, version, lease) each.
  py::list entries() const;
  // (existed, previous_revision) each.
  py::list changes() const;
  // (kind, existed, succeeded, more, previous_revision, count, entry_begin, entry_end) each.
  py::list results() const;
  // (start, end) each.
  py::list conflicts() const;
  py::bytes continuation() const;
  std::optional<Node> take_node();
  std::optional<Txn> take_txn();

 private:
  Handle<aspen_op_t, aspen_op_free> handle_;
};

struct NodeOptions {
  int32_t mode = ASPEN_MODE_EMBEDDED;
  std::optional<std::string> dir, listen, advertise, ticket, listen_tcp, advertise_tcp, defaults, forward;
  int64_t silence_timeout_ns = 0;
  std::optional<std::string> restore_from, key_file, nat, peers_file, secret_file;
  std::vector<std::string> tags, capabilities, dht_bootstrap, peers;
  bool relay = false, port_mapping = false, mdns = false;
  uint64_t relay_bytes_per_second = 0;
  int64_t open_timeout_ns = 0, heartbeat_ns = 0, election_ns = 0;
  uint64_t history_revisions = 0;
  int64_t history_ns = 0, dead_voter_ns = 0;
  uint64_t journal_segment_bytes = 0, cache_bytes = 0, object_capacity_bytes = 0;
  uint32_t clock_drift_ppm_max = 0;
  bool lease_reads = false, member_reads = false, data_only = false, upgrade_hold = false;
  uint32_t expect = 0;
  uint64_t move_bytes_per_second = 0;
};

struct TicketOptions {
  uint32_t roles;  // ROLE_*, added up; 0: all that can be
  int64_t valid_ns;
  py::bytes prefix;
  std::optional<std::vector<std::string>> allow, tags;
  int64_t timeout_ns;
};

using Fence = std::optional<std::pair<std::string, uint64_t>>;

struct CallOptions {
  int64_t timeout_ns = 0;
  int32_t consistency = ASPEN_READ_LINEARIZABLE;
  int64_t staleness_ns = 0;
  uint64_t revision = 0, lease = 0;
  bool previous = false;
  const Fence* fence = nullptr;
};

struct RangeOptions {
  std::optional<py::bytes> prefix, start, end, continuation;
  uint64_t limit = 0;
  bool reverse = false, keys_only = false;
  CallOptions call;
};

struct Compare {
  int32_t target, relation;
  py::bytes key;
  std::optional<py::bytes> end;  // with it: of every key from `key` to this one
  py::bytes value;
  uint64_t number;
};

class Batch {
 public:
  Batch();
  void range(const RangeOptions& options);
  void compare(const Compare& compare);
  aspen_batch_t* handle() const { return handle_.get(); }

 private:
  Handle<aspen_batch_t, aspen_batch_free> handle_;
};

// Where a completion goes: the queue (null: waited for by the operation itself) and its tag.
struct Completion {
  Queue* queue;
  uint64_t tag;
};

class Node {
 public:
  explicit Node(aspen_node_t* node) : handle_(node) {}
  Node(Node&&) noexcept = default;
  // Closes an open node and waits for it, without the GIL.
  ~Node();

  std::string id() const { return aspen_node_id(handle_.get()); }
  std::string address() const { return aspen_node_address(handle_.get()); }

  static Op open(const NodeOptions& options, Completion to);
  Op ticket(const TicketOptions& options, Completion to);
  Txn transaction();
  Node store(const std::string& name);
  aspen_node_t* handle() const { return handle_.get(); }

 private:
  Handle<aspen_node_t, aspen_node_free> handle_;
};

// A transaction or a branch.
class Txn {
 public:
  explicit Txn(aspen_txn_t* txn) : handle_(txn) {}
  Txn(Txn&&) noexcept = default;
  // The last transaction of a node that was freed closes that, so without the GIL.
  ~Txn();

  aspen_txn_t* handle() const { return handle_.get(); }

 private:
  Handle<aspen_txn_t, aspen_txn_free> handle_;
};

Op ticket_inspect(const std::string& ticket);

}  // namespace aspen::python
