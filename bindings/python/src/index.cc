#include "index.h"

#include <pybind11/stl.h>

#include <string>

#include "c_call.h"

namespace aspen::python {
namespace {

using OptionalBytes = std::optional<py::bytes>;

// Of a scan: the value, a packed tuple, of each entry.
py::list index_values(const Op& op) {
  size_t count = aspen_op_entry_count(op.get());
  py::list out(count);
  for (size_t i = 0; i < count; ++i) {
    size_t size = 0;
    const uint8_t* data = aspen_op_index_value(op.get(), i, &size);
    out[i] = to_bytes(data, size);
  }
  return out;
}

Op scan(Node& node, const std::string& name, const OptionalBytes& value, const OptionalBytes& start,
        const OptionalBytes& end, const OptionalBytes& continuation, uint64_t limit, bool reverse,
        bool keys_only, int64_t timeout_ns, Queue* queue, uint64_t tag) {
  aspen_index_scan_options_t options;
  aspen_index_scan_options_init(&options, sizeof options);
  set_slice(value, &options.value, &options.value_size);
  set_slice(start, &options.start, &options.start_size);
  set_slice(end, &options.end, &options.end_size);
  set_slice(continuation, &options.continuation, &options.continuation_size);
  options.limit = limit;
  options.reverse = reverse ? 1 : 0;
  options.keys_only = keys_only ? 1 : 0;
  options.timeout_ns = timeout_ns;
  return start_op(C_FUNCTION(aspen_index_scan), {queue, tag}, node, name, &options);
}

void bind_directory(py::module_& module, py::class_<Node>& node) {
  node.def("directory_open",
           operation<Node, py::bytes, int32_t, py::bytes>(C_FUNCTION(aspen_directory_open)));
  node.def("directory_list", [](Node& n, const py::bytes& path, const std::optional<std::string>& after,
                                int64_t timeout_ns, Queue* queue, uint64_t tag) {
    aspen_call_options_t c = c_options({.timeout_ns = timeout_ns});
    return start_op(C_FUNCTION(aspen_directory_list), {queue, tag}, n, path, after, 0, &c);
  });
  node.def("directory_move", operation<Node, py::bytes, py::bytes>(C_FUNCTION(aspen_directory_move)));
  node.def("directory_remove", operation<Node, py::bytes>(C_FUNCTION(aspen_directory_remove)));
  module.attr("DIRECTORY_OPEN") = static_cast<int>(ASPEN_DIRECTORY_OPEN);
  module.attr("DIRECTORY_CREATE") = static_cast<int>(ASPEN_DIRECTORY_CREATE);
  module.attr("DIRECTORY_OPEN_OR_CREATE") = static_cast<int>(ASPEN_DIRECTORY_OPEN_OR_CREATE);
}

}  // namespace

void bind_index(py::module_& module, py::class_<Node>& node, py::class_<Op>& op) {
  op.def("index_values", index_values);
  node.def("index_create",
           operation<Node, std::string, py::bytes, std::string>(C_FUNCTION(aspen_index_create)));
  node.def("index_drop", operation<Node, std::string>(C_FUNCTION(aspen_index_drop)));
  node.def("index_list", operation<Node>(C_FUNCTION(aspen_index_list)));
  node.def("index_scan", scan);
  bind_directory(module, node);
}

}  // namespace aspen::python
