#include "objects.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "c_call.h"
#include "gil.h"
#include "signal_wait.h"

namespace aspen::python {
namespace {

constexpr size_t kEventsPerPoll = 256;

// A data directory opened before a fork leaves RocksDB without its background threads in the child, where the
// next one would wait for them for ever. Refused instead.
constexpr int64_t kNoStore = -1;
std::atomic<int64_t> store_generation{kNoStore};  // the fork generation in which a store was opened

// Also in a forked child, where the thread that forked has become the main one.
bool is_main_thread() {
  return syscall(SYS_gettid) == getpid();
}

// Returns nothing if the operation has a queue already, or the process is out of descriptors.
std::optional<bool> wait_with_signals(aspen_op_t* op, int64_t timeout_ns) {
  aspen_cq_t* made = nullptr;
  if (aspen_cq_new(&made) != ASPEN_OK) return std::nullopt;
  const Handle<aspen_cq_t, aspen_cq_free> queue(made);
  if (aspen_op_set_queue(op, queue.get(), 0) != ASPEN_OK) return std::nullopt;
  return wait_readable(aspen_cq_fd(queue.get()), timeout_ns);
}

void refuse_store_after_fork(int32_t mode) {
  if (mode == ASPEN_MODE_CLIENT) return;
  int64_t generation = fork_generation.load();
  int64_t opened = store_generation.exchange(generation);
  if (opened == kNoStore || opened == generation) return;
  store_generation.store(opened);
  throw std::runtime_error(
      "this process was forked from one that had opened a data directory; start it with the 'spawn' method, "
      "or "
      "connect to the network as a client");
}

}  // namespace

Queue::Queue()
    : handle_([] {
        aspen_cq_t* queue = nullptr;
        require(aspen_cq_new(&queue), "aspen_cq_new");
        return queue;
      }()) {}

py::list Queue::poll() {
  py::list tags;
  std::array<aspen_event_t, kEventsPerPoll> events;
  size_t count;
  do {
    count = aspen_cq_poll(handle_.get(), events.data(), events.size());
    for (size_t i = 0; i < count; ++i) tags.append(events[i].tag);
  } while (count == events.size());
  return tags;
}

bool Op::wait(int64_t timeout_ns) {
  // Only the main thread runs signal handlers, so the others need not wake up. Most waits end within the
  // first slice, and never ask which thread this is.
  for (bool sliced = true;; sliced = is_main_thread()) {
    int64_t slice_ns = timeout_ns;
    if (sliced) slice_ns = timeout_ns < 0 ? kSignalSliceNs : std::min(timeout_ns, kSignalSliceNs);
    int32_t status;
    {
      aspen_op_t* op = get();
      GilReleased released;
      status = aspen_op_wait(op, slice_ns);
    }
    if (status == ASPEN_OK) return true;
    if (PyErr_CheckSignals() != 0) throw py::error_already_set();
    if (timeout_ns >= 0) timeout_ns -= slice_ns;
    if (timeout_ns == 0) return false;
    if (is_main_thread() && wait_with_signals(get(), timeout_ns) == false) return false;
  }
}

py::list Op::entries() const {
  size_t count = aspen_op_entry_count(get());
  py::list out(count);
  for (size_t i = 0; i < count; ++i) {
    aspen_entry_t entry;
    require(aspen_op_entry(get(), i, &entry), "aspen_op_entry");
    out[i] = to_tuple(entry, aspen_op_entry_lease(get(), i));
  }
  return out;
}

py::list Op::changes() const {
  size_t count = aspen_op_change_count(get());
  py::list out(count);
  for (size_t i = 0; i < count; ++i) {
    uint8_t existed = 0;
    uint64_t previous_revision = 0;
    require(aspen_op_change(get(), i, &existed, &previous_revision), "aspen_op_change");
    out[i] = py::make_tuple(existed != 0, previous_revision);
  }
  return out;
}

py::list Op::results() const {
  size_t count = aspen_op_result_count(get());
  py::list out(count);
  for (size_t i = 0; i < count; ++i) {
    aspen_result_t result;
    require(aspen_op_result(get(), i, &result), "aspen_op_result");
    out[i] = py::make_tuple(result.kind, result.existed != 0, result.succeeded != 0, result.more != 0,
                            result.previous_revision, result.count, result.entry_begin, result.entry_end);
  }
  return out;
}

py::list Op::conflicts() const {
  size_t count = aspen_op_conflict_count(get());
  py::list out(count);
  for (size_t i = 0; i < count; ++i) {
    aspen_conflict_t conflict;
    require(aspen_op_conflict(get(), i, &conflict), "aspen_op_conflict");
    out[i] = py::make_tuple(to_bytes(conflict.start, conflict.start_size),
                            to_bytes(conflict.end, conflict.end_size));
  }
  return out;
}

py::bytes Op::continuation() const {
  size_t size = 0;
  const uint8_t* data = aspen_op_continuation(get(), &size);
  return to_bytes(data, size);
}

std::optional<Node> Op::take_node() {
  aspen_node_t* node = aspen_op_take_node(get());
  if (node == nullptr) return std::nullopt;
  return std::optional<Node>(std::in_place, node);
}

std::optional<Txn> Op::take_txn() {
  aspen_txn_t* txn = aspen_op_take_txn(get());
  if (txn == nullptr) return std::nullopt;
  return std::optional<Txn>(std::in_place, txn);
}

Batch::Batch()
    : handle_([] {
        aspen_batch_t* batch = nullptr;
        require(aspen_batch_new(&batch), "aspen_batch_new");
        return batch;
      }()) {}

void Batch::range(const RangeOptions& options) {
  aspen_range_options_t out = c_options(options);
  require(aspen_batch_range(handle(), &out), "aspen_batch_range");
}

void Batch::compare(const Compare& compare) {
  Slice k = slice(compare.key), v = slice(compare.value);
  aspen_compare_t out;
  aspen_compare_init(&out, sizeof out);
  out.target = compare.target;
  out.relation = compare.relation;
  out.key = k.data;
  out.key_size = k.size;
  set_slice(compare.end, &out.end, &out.end_size);
  out.value = v.data;
  out.value_size = v.size;
  out.number = compare.number;
  require(aspen_batch_compare(handle(), &out), "aspen_batch_compare");
}

Node::~Node() {
  if (!handle_.usable()) return;
  GilReleased released;
  [[maybe_unused]] Handle<aspen_node_t, aspen_node_free> closing(std::move(handle_));
}

// Ends in a null pointer, so that an empty list does not become NULL.
static std::vector<const char*> pointers_to(const std::vector<std::string>& texts) {
  std::vector<const char*> pointers;
  for (const std::string& text : texts) pointers.push_back(text.c_str());
  pointers.push_back(nullptr);
  return pointers;
}

Op Node::open(const NodeOptions& options, Completion to) {
  refuse_store_after_fork(options.mode);
  aspen_node_options_t out;
  aspen_node_options_init(&out, sizeof out);
  out.mode = options.mode;
  if (options.dir) out.dir = options.dir->c_str();
  if (options.listen) out.listen = options.listen->c_str();
  if (options.advertise) out.advertise = options.advertise->c_str();
  if (options.ticket) out.ticket = options.ticket->c_str();
  out.open_timeout_ns = options.open_timeout_ns;
  out.heartbeat_ns = options.heartbeat_ns;
  out.election_ns = options.election_ns;
  if (options.restore_from) out.restore_from = options.restore_from->c_str();
  if (options.key_file) out.key_file = options.key_file->c_str();
  const auto tags = pointers_to(options.tags), capabilities = pointers_to(options.capabilities),
             dht_bootstrap = pointers_to(options.dht_bootstrap);
  out.tags = tags.data();
  out.tags_count = options.tags.size();
  out.capabilities = capabilities.data();
  out.capabilities_count = options.capabilities.size();
  out.relay = options.relay ? 1 : 0;
  out.port_mapping = options.port_mapping ? 1 : 0;
  out.mdns = options.mdns ? 1 : 0;
  out.relay_bytes_per_second = options.relay_bytes_per_second;
  if (options.nat) out.nat = options.nat->c_str();
  out.dht_bootstrap = dht_bootstrap.data();
  out.dht_bootstrap_count = options.dht_bootstrap.size();
  if (options.peers_file) out.peers_file = options.peers_file->c_str();
  if (options.listen_tcp) out.listen_tcp = options.listen_tcp->c_str();
  if (options.advertise_tcp) out.advertise_tcp = options.advertise_tcp->c_str();
  if (options.forward) out.forward = options.forward->c_str();
  out.silence_timeout_ns = options.silence_timeout_ns;
  if (options.defaults) out.defaults = options.defaults->c_str();
  out.history_revisions = options.history_revisions;
  out.history_ns = options.history_ns;
  out.dead_voter_ns = options.dead_voter_ns;
  out.journal_segment_bytes = options.journal_segment_bytes;
  out.cache_bytes = options.cache_bytes;
  out.object_capacity_bytes = options.object_capacity_bytes;
  out.clock_drift_ppm_max = options.clock_drift_ppm_max;
  out.lease_reads = options.lease_reads ? 1 : 0;
  out.member_reads = options.member_reads ? 1 : 0;
  out.upgrade_hold = options.upgrade_hold ? 1 : 0;
  out.data_only = options.data_only ? 1 : 0;
  if (options.secret_file) out.secret_file = options.secret_file->c_str();
  out.expect = options.expect;
  const auto peers = pointers_to(options.peers);
  out.peers = peers.data();
  out.peers_count = options.peers.size();
  out.move_bytes_per_second = options.move_bytes_per_second;
  return start_op(C_FUNCTION(aspen_node_open), to, &out);
}

Node Node::store(const std::string& name) {
  aspen_node_t* store = nullptr;
  require(aspen_node_store(handle(), name.c_str(), &store), "aspen_node_store");
  return Node(store);
}

Op Node::ticket(const TicketOptions& options, Completion to) {
  Slice p = slice(options.prefix);
  aspen_ticket_options_t out;
  aspen_ticket_options_init(&out, sizeof out);
  out.roles = options.roles;
  out.valid_ns = options.valid_ns;
  std::vector<const char*> allow, tags;
  if (options.allow) {
    allow = pointers_to(*options.allow);
    out.allow = allow.data();
    out.allow_count = options.allow->size();
  }
  if (options.tags) {
    tags = pointers_to(*options.tags);
    out.tags = tags.data();
    out.tags_count = options.tags->size();
  }
  out.prefix = p.data;
  out.prefix_size = p.size;
  out.timeout_ns = options.timeout_ns;
  return start_op(C_FUNCTION(aspen_ticket_new), to, *this, &out);
}

Txn Node::transaction() {
  aspen_txn_t* txn = nullptr;
  require(aspen_txn_new(handle_.get(), &txn), "aspen_txn_new");
  return Txn(txn);
}

Txn::~Txn() {
  if (!handle_.usable()) return;
  GilReleased released;
  [[maybe_unused]] Handle<aspen_txn_t, aspen_txn_free> discarded(std::move(handle_));
}

Op ticket_inspect(const std::string& ticket) {
  aspen_op_t* op = nullptr;
  const int32_t status = aspen_ticket_inspect(ticket.c_str(), &op);
  return made(status, op, "aspen_ticket_inspect");
}

}  // namespace aspen::python
