#include "keeping.h"

#include <pybind11/stl.h>

#include <string>

#include "api.h"
#include "c_call.h"

namespace aspen::python {
namespace {

// (prefix, bytes_max, keys_max, bytes, keys, counting, bytes by kind) each.
py::list quotas(const Op& op) {
  size_t count = aspen_op_quota_count(op.get());
  py::list out(count);
  for (size_t i = 0; i < count; ++i) {
    aspen_quota_t quota;
    require(aspen_op_quota(op.get(), i, &quota), "aspen_op_quota");
    py::dict use;
    uint64_t bytes = 0;
    while (const char* kind = aspen_op_quota_use(op.get(), i, use.size(), &bytes)) use[kind] = bytes;
    out[i] = py::make_tuple(to_bytes(quota.prefix, quota.prefix_size), quota.bytes_max, quota.keys_max,
                            quota.bytes, quota.keys, aspen_op_quota_counting(op.get(), i) != 0, use);
  }
  return out;
}

Op backup(Node& node, const std::optional<std::string>& dir, int stream, const std::string& code,
          const std::vector<py::str>& omit_stores, int32_t consistency, int64_t timeout_ns, Queue* queue,
          uint64_t tag) {
  aspen_backup_options_t options;
  aspen_backup_options_init(&options, sizeof options);
  options.consistency = consistency;
  options.timeout_ns = timeout_ns;
  options.stream = stream;
  options.code = code.c_str();
  const std::vector<const char*> omitted = c_text_list("omit_stores", omit_stores);
  options.omit_stores = omitted.data();
  options.omit_stores_count = omitted.size();
  return start_op(C_FUNCTION(aspen_backup), {queue, tag}, node, dir, &options);
}

}  // namespace

void bind_keeping(py::module_& module, py::class_<Node>& node, py::class_<Op>& op) {
  op.def("quotas", quotas);
  node.def("compact", operation<Node, uint64_t>(C_FUNCTION(aspen_kv_compact)));
  node.def("quota_set",
           operation<Node, py::bytes, uint64_t, uint64_t, uint8_t>(C_FUNCTION(aspen_quota_set_covering)));
  node.def("quota_list", operation<Node>(C_FUNCTION(aspen_quota_list)));
  node.def("leader_transfer", operation<Node, std::optional<std::string>>(C_FUNCTION(aspen_leader_transfer)));
  node.def("backup", backup);
  module.def("verify", [](const std::string& dir, Queue* queue, uint64_t tag) {
    return start_op(C_FUNCTION(aspen_verify), {queue, tag}, dir);
  });
}

}  // namespace aspen::python
