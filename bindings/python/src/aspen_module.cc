// The extension module aspen._native: aspen.h for Python, one thin method per C function (aspen/_native.pyi
// is its reference). Everything idiomatic is Python, in aspen/.
#include <pthread.h>
#include <pybind11/pybind11.h>
#include <pybind11/stl.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <string>
#include <utility>

#include "api.h"
#include "c_call.h"
#include "channel.h"
#include "gil.h"
#include "index.h"
#include "item_iterator.h"
#include "keeping.h"
#include "lease.h"
#include "machine.h"
#include "objects.h"
#include "origin.h"
#include "signal_wait.h"
#include "watch.h"

namespace aspen::python {
namespace {

using OptionalQueue = Queue*;  // None is a null pointer
using OptionalBytes = std::optional<py::bytes>;

// Writes engine log lines to a descriptor, whole lines at a time and without Python: it runs on engine
// threads.
void write_line(int32_t, const char* line, size_t size, void* context) {
  std::string out(line, size);
  out.push_back('\n');
  int fd = static_cast<int>(reinterpret_cast<intptr_t>(context));
  [[maybe_unused]] ssize_t written = ::write(fd, out.data(), out.size());  // a lost log line harms nothing
}

void log_to_fd(int fd, int32_t level) {
  GilReleased released;  // waits for a line that is being written
  if (fd < 0) {
    aspen_log_set(nullptr, nullptr, ASPEN_LOG_OFF);
  } else {
    aspen_log_set(write_line, reinterpret_cast<void*>(static_cast<intptr_t>(fd)), level);
  }
}

std::string node_id_format(const py::bytes& id) {
  if (PyBytes_GET_SIZE(id.ptr()) != 32) throw py::value_error("a node id is 32 bytes");
  std::array<char, 53> text{};
  aspen_node_id_format(reinterpret_cast<const uint8_t*>(PyBytes_AS_STRING(id.ptr())), text.data());
  return text.data();
}

std::optional<py::bytes> node_id_parse(const std::string& text) {
  std::array<uint8_t, 32> id{};
  if (aspen_node_id_parse(text.c_str(), id.data()) != ASPEN_OK) return std::nullopt;
  return py::bytes(reinterpret_cast<const char*>(id.data()), id.size());
}

py::dict limits() {
  py::dict out;
  for (int32_t i = 1; i <= aspen_limit_count(); ++i) out[aspen_limit_name(i)] = aspen_limit_get(i);
  return out;
}

// (name, number, applied, retryable, text) of each error, as the library has it.
py::list errors() {
  py::list out;
  for (int32_t i = 1; i <= aspen_error_count(); ++i) {
    out.append(py::make_tuple(aspen_error_name(i), i,
                              aspen_error_applied(i) == ASPEN_APPLIED_NO ? "no" : "maybe",
                              aspen_error_retryable(i) != 0, aspen_error_text(i)));
  }
  return out;
}

py::dict reply_metadata(const Op& op, decltype(&aspen_op_reply_header) read) {
  std::vector<aspen_header_t> headers;
  for (aspen_header_t header; read(op.get(), headers.size(), &header) != 0;) headers.push_back(header);
  return to_python(headers.data(), headers.size());
}

py::tuple remote_failure(const Op& op) {
  return py::make_tuple(to_python(aspen_op_remote_message(op.get())),
                        reply_metadata(op, aspen_op_reply_header),
                        reply_metadata(op, aspen_op_reply_trailer));
}

py::class_<Op> bind_op(py::module_& module) {
  py::class_<Op> op(module, "Op");
  op.def("wait", &Op::wait, py::arg("timeout_ns") = -1)
      .def("done", [](const Op& op) { return aspen_op_done(op.get()) != 0; })
      .def("spin", [](const Op& op) { return aspen_op_spin(op.get()) != 0; })
      .def("set_queue",
           [](Op& op, const Queue& queue, uint64_t tag) {
             require(aspen_op_set_queue(op.get(), queue.get(), tag), "aspen_op_set_queue");
           })
      .def("cancel", [](const Op& op) { aspen_op_cancel(op.get()); })
      .def("status", [](const Op& op) { return aspen_op_status(op.get()); })
      .def("message", [](const Op& op) { return aspen_op_message(op.get()); })
      .def("remote_failure", &remote_failure)
      .def("applied_maybe", [](const Op& op) { return aspen_op_applied(op.get()) != ASPEN_APPLIED_NO; })
      .def("retryable", [](const Op& op) { return aspen_op_retryable(op.get()) != 0; })
      .def("text", [](const Op& op) { return aspen_op_text(op.get()); })
      .def("take_node", &Op::take_node)
      .def("take_txn", &Op::take_txn)
      .def("conflicts", &Op::conflicts)
      .def("revision", [](const Op& op) { return aspen_op_revision(op.get()); })
      .def("succeeded", [](const Op& op) { return aspen_op_succeeded(op.get()) != 0; })
      .def("failed_condition", [](const Op& op) { return aspen_op_failed_condition(op.get()); })
      .def("entries", &Op::entries)
      .def("changes", &Op::changes)
      .def("results", &Op::results)
      .def("more", [](const Op& op) { return aspen_op_more(op.get()) != 0; })
      .def("continuation", &Op::continuation);
  return op;
}

// Starts `function(values..., options, queue, tag, op)`, given CallOptions or RangeOptions.
Op start_with(const char* name, auto function, const auto& options, Completion to, const auto&... values) {
  const auto converted = c_options(options);
  return start_op(name, function, to, values..., &converted);
}

void bind_kv(py::class_<Node>& node) {
  node.def("get", [](Node& n, const py::bytes& key, uint64_t revision, int32_t consistency,
                     int64_t staleness_ns, int64_t timeout_ns, OptionalQueue queue, uint64_t tag) {
    return start_with(C_FUNCTION(aspen_kv_get),
                      CallOptions{.timeout_ns = timeout_ns,
                                  .consistency = consistency,
                                  .staleness_ns = staleness_ns,
                                  .revision = revision},
                      {queue, tag}, n, key);
  });
  node.def("put", [](Node& n, const py::bytes& key, const py::bytes& value, uint64_t lease,
                     std::optional<int64_t> ttl_ns, bool previous, const Fence& fence, int64_t timeout_ns,
                     OptionalQueue queue, uint64_t tag) {
    const CallOptions options{
        .timeout_ns = timeout_ns, .lease = lease, .previous = previous, .fence = &fence};
    if (ttl_ns)
      return start_with(C_FUNCTION(aspen_kv_put_ttl), options, {queue, tag}, n, key, value, *ttl_ns);
    return start_with(C_FUNCTION(aspen_kv_put), options, {queue, tag}, n, key, value);
  });
  node.def("delete", [](Node& n, const py::bytes& key, bool previous, const Fence& fence, int64_t timeout_ns,
                        OptionalQueue queue, uint64_t tag) {
    return start_with(C_FUNCTION(aspen_kv_delete),
                      CallOptions{.timeout_ns = timeout_ns, .previous = previous, .fence = &fence},
                      {queue, tag}, n, key);
  });
  node.def("cas", [](Node& n, const py::bytes& key, int32_t comparison, const py::bytes& expected,
                     uint64_t revision, const py::bytes& value, uint64_t lease, const Fence& fence,
                     int64_t timeout_ns, OptionalQueue queue, uint64_t tag) {
    return start_with(C_FUNCTION(aspen_kv_cas),
                      CallOptions{.timeout_ns = timeout_ns, .lease = lease, .fence = &fence}, {queue, tag}, n,
                      key, comparison, expected, revision, value);
  });
  node.def("range", [](Node& n, OptionalBytes prefix, OptionalBytes start, OptionalBytes end,
                       OptionalBytes continuation, uint64_t limit, bool reverse, bool keys_only,
                       uint64_t revision, int32_t consistency, int64_t staleness_ns, int64_t timeout_ns,
                       OptionalQueue queue, uint64_t tag) {
    return start_with(C_FUNCTION(aspen_kv_range),
                      RangeOptions{std::move(prefix),
                                   std::move(start),
                                   std::move(end),
                                   std::move(continuation),
                                   limit,
                                   reverse,
                                   keys_only,
                                   {.timeout_ns = timeout_ns,
                                    .consistency = consistency,
                                    .staleness_ns = staleness_ns,
                                    .revision = revision}},
                      {queue, tag}, n);
  });
  node.def("delete_range", [](Node& n, const py::bytes& start, const py::bytes& end, const Fence& fence,
                              int64_t timeout_ns, OptionalQueue queue, uint64_t tag) {
    return start_with(C_FUNCTION(aspen_kv_delete_range),
                      CallOptions{.timeout_ns = timeout_ns, .fence = &fence}, {queue, tag}, n, start, end);
  });
  node.def("apply", [](Node& n, const Batch& batch, const Fence& fence, int64_t timeout_ns,
                       OptionalQueue queue, uint64_t tag) {
    return start_with(C_FUNCTION(aspen_kv_apply), CallOptions{.timeout_ns = timeout_ns, .fence = &fence},
                      {queue, tag}, n, batch);
  });
  node.def("transaction", &Node::transaction);
  node.def("branch",
           operation<Node, const Txn*, py::bytes>(C_FUNCTION(aspen_txn_branch)));  // None: of the store
}

void bind_batch(py::module_& module) {
  py::class_<Batch>(module, "Batch")
      .def(py::init<>())
      .def("put", immediate<Batch, py::bytes, py::bytes, uint64_t, bool>(C_FUNCTION(aspen_batch_put_with)))
      .def("attach", immediate<Batch, py::bytes, uint64_t>(C_FUNCTION(aspen_batch_attach)))
      .def("enqueue",
           [](Batch& batch, const char* queue, std::string_view data, int64_t delay_ns, const char* key,
              const char* dedup_id) {
             aspen_batch_enqueue(batch.handle(), queue, data.data(), data.size(), delay_ns, key, dedup_id);
           })
      .def("ack", [](Batch& batch, const char* queue,
                     const char* receipt) { aspen_batch_ack(batch.handle(), queue, receipt); })
      .def("pin", [](Batch& batch, const char* digest, const char* name,
                     int64_t ttl_ns) { aspen_batch_pin(batch.handle(), digest, name, ttl_ns); })
      .def("unpin", [](Batch& batch, const char* digest,
                       const char* name) { aspen_batch_unpin(batch.handle(), digest, name); })
      .def("delete", immediate<Batch, py::bytes, bool>(C_FUNCTION(aspen_batch_delete_with)))
      .def("delete_range", immediate<Batch, py::bytes, py::bytes, bool>(C_FUNCTION(aspen_batch_delete_range)))
      .def("get", immediate<Batch, py::bytes>(C_FUNCTION(aspen_batch_get)))
      .def("range",
           [](Batch& batch, OptionalBytes prefix, OptionalBytes start, OptionalBytes end, uint64_t limit,
              bool reverse, bool keys_only) {
             batch.range({.prefix = std::move(prefix),
                          .start = std::move(start),
                          .end = std::move(end),
                          .continuation = std::nullopt,
                          .limit = limit,
                          .reverse = reverse,
                          .keys_only = keys_only,
                          .call = {}});
           })
      .def("check", immediate<Batch, py::bytes, int32_t, py::bytes, uint64_t>(C_FUNCTION(aspen_batch_check)))
      .def("compare",
           [](Batch& batch, int32_t target, int32_t relation, py::bytes key, OptionalBytes end,
              py::bytes value, uint64_t number) {
             batch.compare({target, relation, std::move(key), std::move(end), std::move(value), number});
           })
      .def("otherwise", immediate<Batch>(C_FUNCTION(aspen_batch_else)))
      .def("begin", immediate<Batch>(C_FUNCTION(aspen_batch_begin)))
      .def("end", immediate<Batch>(C_FUNCTION(aspen_batch_end)));
}

// A method that changes a transaction. It returns None, or the status and message of the refusal.
template <typename... Arguments>
auto txn_change(auto function) {
  return [=](Txn& txn, const Arguments&... arguments) -> std::optional<std::pair<int32_t, std::string>> {
    const int32_t status = call_c(function, txn, arguments...);
    if (status == ASPEN_OK) return std::nullopt;
    return std::pair(status, std::string(aspen_txn_message(txn.handle())));
  };
}

void bind_txn(py::module_& module) {
  py::class_<Txn>(module, "Txn")
      .def("reset", immediate<Txn>(C_FUNCTION(aspen_txn_reset)))
      .def("get", operation<Txn, py::bytes>(C_FUNCTION(aspen_txn_get)))
      .def("range",
           [](Txn& txn, OptionalBytes prefix, OptionalBytes start, OptionalBytes end,
              OptionalBytes continuation, uint64_t limit, bool reverse, bool keys_only, int64_t timeout_ns,
              OptionalQueue queue, uint64_t tag) {
             return start_with(C_FUNCTION(aspen_txn_range),
                               RangeOptions{std::move(prefix),
                                            std::move(start),
                                            std::move(end),
                                            std::move(continuation),
                                            limit,
                                            reverse,
                                            keys_only,
                                            {.timeout_ns = timeout_ns}},
                               {queue, tag}, txn);
           })
      .def("put", txn_change<py::bytes, py::bytes, uint64_t>(aspen_txn_put))
      .def("delete", txn_change<py::bytes>(aspen_txn_delete))
      .def("delete_range", txn_change<py::bytes, py::bytes>(aspen_txn_delete_range))
      .def("fence", txn_change<std::string, uint64_t>(aspen_txn_fence))
      .def("enqueue",
           txn_change<const char*, std::string_view, int64_t, const char*, const char*>(aspen_txn_enqueue))
      .def("ack", txn_change<const char*, const char*>(aspen_txn_ack))
      .def("pin", txn_change<const char*, const char*, int64_t>(aspen_txn_pin))
      .def("unpin", txn_change<const char*, const char*>(aspen_txn_unpin))
      .def("diff", operation<Txn>(C_FUNCTION(aspen_txn_diff)))
      .def("commit", operation<Txn>(C_FUNCTION(aspen_txn_commit)));
}

py::class_<Node> bind_node(py::module_& module) {
  py::class_<Node> node(module, "Node");
  node.def_property_readonly("id", &Node::id)
      .def_property_readonly("address", &Node::address)
      .def_property_readonly("store_name", [](Node& n) { return aspen_node_store_name(n.handle()); })
      .def_property_readonly("store_serial", [](Node& n) { return aspen_node_store_serial(n.handle()); })
      .def("store", &Node::store)
      .def("close", plain_operation<Node>(C_FUNCTION(aspen_node_close)))
      .def("ticket",
           [](Node& n, uint32_t roles, int64_t valid_ns, const py::bytes& prefix,
              const std::optional<std::vector<std::string>>& allow,
              const std::optional<std::vector<std::string>>& tags, int64_t timeout_ns, OptionalQueue queue,
              uint64_t tag) {
             return n.ticket({roles, valid_ns, prefix, allow, tags, timeout_ns}, {queue, tag});
           })
      .def("status", plain_operation<Node, int64_t>(C_FUNCTION(aspen_node_status)));
  bind_kv(node);

  py::class_<NodeOptions>(module, "NodeOptions")
      .def(py::init<>())
      .def_readwrite("mode", &NodeOptions::mode)
      .def_readwrite("dir", &NodeOptions::dir)
      .def_readwrite("listen", &NodeOptions::listen)
      .def_readwrite("advertise", &NodeOptions::advertise)
      .def_readwrite("ticket", &NodeOptions::ticket)
      .def_readwrite("restore_from", &NodeOptions::restore_from)
      .def_readwrite("tags", &NodeOptions::tags)
      .def_readwrite("key_file", &NodeOptions::key_file)
      .def_readwrite("capabilities", &NodeOptions::capabilities)
      .def_readwrite("relay", &NodeOptions::relay)
      .def_readwrite("relay_bytes_per_second", &NodeOptions::relay_bytes_per_second)
      .def_readwrite("nat", &NodeOptions::nat)
      .def_readwrite("port_mapping", &NodeOptions::port_mapping)
      .def_readwrite("mdns", &NodeOptions::mdns)
      .def_readwrite("dht_bootstrap", &NodeOptions::dht_bootstrap)
      .def_readwrite("peers_file", &NodeOptions::peers_file)
      .def_readwrite("listen_tcp", &NodeOptions::listen_tcp)
      .def_readwrite("advertise_tcp", &NodeOptions::advertise_tcp)
      .def_readwrite("forward", &NodeOptions::forward)
      .def_readwrite("silence_timeout_ns", &NodeOptions::silence_timeout_ns)
      .def_readwrite("defaults", &NodeOptions::defaults)
      .def_readwrite("open_timeout_ns", &NodeOptions::open_timeout_ns)
      .def_readwrite("heartbeat_ns", &NodeOptions::heartbeat_ns)
      .def_readwrite("election_ns", &NodeOptions::election_ns)
      .def_readwrite("history_revisions", &NodeOptions::history_revisions)
      .def_readwrite("history_ns", &NodeOptions::history_ns)
      .def_readwrite("dead_voter_ns", &NodeOptions::dead_voter_ns)
      .def_readwrite("journal_segment_bytes", &NodeOptions::journal_segment_bytes)
      .def_readwrite("cache_bytes", &NodeOptions::cache_bytes)
      .def_readwrite("object_capacity_bytes", &NodeOptions::object_capacity_bytes)
      .def_readwrite("clock_drift_ppm_max", &NodeOptions::clock_drift_ppm_max)
      .def_readwrite("lease_reads", &NodeOptions::lease_reads)
      .def_readwrite("member_reads", &NodeOptions::member_reads)
      .def_readwrite("upgrade_hold", &NodeOptions::upgrade_hold)
      .def_readwrite("data_only", &NodeOptions::data_only)
      .def_readwrite("secret_file", &NodeOptions::secret_file)
      .def_readwrite("expect", &NodeOptions::expect)
      .def_readwrite("peers", &NodeOptions::peers)
      .def_readwrite("move_bytes_per_second", &NodeOptions::move_bytes_per_second);
  module.def("node_open", [](const NodeOptions& options, OptionalQueue queue, uint64_t tag) {
    return Node::open(options, {queue, tag});
  });
  return node;
}

void bind_constants(py::module_& module) {
  constexpr std::pair<const char*, int> kConstants[] = {
      {"MODE_EMBEDDED", ASPEN_MODE_EMBEDDED},
      {"MODE_FOUND", ASPEN_MODE_FOUND},
      {"MODE_JOIN", ASPEN_MODE_JOIN},
      {"MODE_CLIENT", ASPEN_MODE_CLIENT},
      {"ROLE_CLIENT", ASPEN_ROLE_CLIENT},
      {"ROLE_MEMBER", ASPEN_ROLE_MEMBER},
      {"IF_ABSENT", ASPEN_IF_ABSENT},
      {"IF_PRESENT", ASPEN_IF_PRESENT},
      {"IF_VALUE", ASPEN_IF_VALUE},
      {"IF_REVISION", ASPEN_IF_REVISION},
      {"TARGET_VALUE", ASPEN_TARGET_VALUE},
      {"TARGET_VERSION", ASPEN_TARGET_VERSION},
      {"TARGET_CREATE_REVISION", ASPEN_TARGET_CREATE_REVISION},
      {"TARGET_MOD_REVISION", ASPEN_TARGET_MOD_REVISION},
      {"TARGET_LEASE", ASPEN_TARGET_LEASE},
      {"TARGET_EXISTS", ASPEN_TARGET_EXISTS},
      {"TARGET_UNCHANGED_SINCE", ASPEN_TARGET_UNCHANGED_SINCE},
      {"READ_LINEARIZABLE", ASPEN_READ_LINEARIZABLE},
      {"READ_STALE", ASPEN_READ_STALE},
      {"READ_LEASE", ASPEN_READ_LEASE},
      {"EQUAL", ASPEN_EQUAL},
      {"NOT_EQUAL", ASPEN_NOT_EQUAL},
      {"LESS", ASPEN_LESS},
      {"GREATER", ASPEN_GREATER},
      {"RESULT_CHANGE", ASPEN_RESULT_CHANGE},
      {"RESULT_DELETE_RANGE", ASPEN_RESULT_DELETE_RANGE},
      {"RESULT_GET", ASPEN_RESULT_GET},
      {"RESULT_RANGE", ASPEN_RESULT_RANGE},
      {"RESULT_TRANSACTION", ASPEN_RESULT_TRANSACTION},
      {"RESULT_END", ASPEN_RESULT_END},
  };
  for (const auto& [name, value] : kConstants) module.attr(name) = value;
}

constexpr const char* kOneInterpreter =
    "aspen cannot be imported in a subinterpreter, or in two interpreters of one process; with mod_wsgi set "
    "`WSGIApplicationGroup %{GLOBAL}`, and with uWSGI `single-interpreter = true`";

// What belongs to the process, however often the package is imported.
void bind_process(py::module_& module) {
  static const int64_t first_interpreter = [] {
    pthread_atfork(nullptr, nullptr, [] {
      fork_generation.fetch_add(1);
      GilReleased::after_fork();
    });
    return PyInterpreterState_GetID(PyInterpreterState_Get());
  }();
  if (PyInterpreterState_GetID(PyInterpreterState_Get()) != first_interpreter)
    throw py::import_error(kOneInterpreter);
  static_assert(sizeof fork_generation == sizeof(unsigned));
  module.attr("forks") =
      py::memoryview::from_memory(&fork_generation, sizeof fork_generation, true).attr("cast")("I");
  module.attr("modules") = py::dict();
  bind_signal_wait(module);
}

}  // namespace

PYBIND11_MODULE(aspen_bindings, module) {
  bind_process(module);
  py::class_<Queue>(module, "Queue")
      .def(py::init<>())
      .def_property_readonly("fd", &Queue::fd)
      .def("poll", &Queue::poll);
  py::class_<Op> op = bind_op(module);
  bind_batch(module);
  bind_txn(module);
  py::class_<Node> node = bind_node(module);
  bind_watch(module, node, op);
  bind_lease(node, op);
  bind_machine(module, node, op);
  bind_keeping(module, node, op);
  bind_index(module, node, op);
  bind_channel(module);
  bind_item_iterator(module);
  bind_origin(module);
  bind_api(module);
  bind_constants(module);
  module.def("ticket_inspect", &ticket_inspect);
  module.def("version", &aspen_version);
  module.def("abi_version", &aspen_abi_version);
  module.def("limits", &limits);
  module.def("errors", &errors);
  module.def("error_reason", &aspen_error_reason);
  module.def("error_type", [](const char* message) {
    size_t size = 0;
    const char* name = aspen_error_type(message, &size);
    return std::string(name, size);
  });
  module.def("begin_exit", &GilReleased::begin_exit);
  module.def("log_to_fd", &log_to_fd);
  module.def("log_pipe", &aspen_log_pipe);
  module.def("node_id_format", &node_id_format);
  module.def("node_id_parse", &node_id_parse);
  module.def("partition_of", [](std::string_view key, uint32_t count) {
    return aspen_partition_of(key.data(), key.size(), count);
  });
  module.def("verify_signature",
             [](const char* node_id, const char* purpose, std::string_view data, std::string_view signature) {
               return aspen_verify_signature(node_id, purpose, data.data(), data.size(), signature.data(),
                                             signature.size()) != 0;
             });
}

// Before Python 3.12, pybind11's own entry point deadlocks or loses its types when it meets a subinterpreter.
// NOLINTNEXTLINE(bugprone-reserved-identifier,readability-identifier-naming): Python chooses the name
PyMODINIT_FUNC PyInit__native() {
  const bool is_main = PyInterpreterState_Get() == PyInterpreterState_Main();
  if (PY_VERSION_HEX < 0x030C0000 && (!is_main || PyGILState_GetThisThreadState() != PyThreadState_Get())) {
    PyErr_SetString(PyExc_ImportError, kOneInterpreter);
    return nullptr;
  }
  return PyInit_aspen_bindings();
}

}  // namespace aspen::python
