#include "lease.h"

#include <pybind11/stl.h>

#include "c_call.h"

namespace aspen::python {
namespace {

// (lease, ttl_ns, remaining_ns, keys) each.
py::list leases(const Op& op) {
  size_t count = aspen_op_lease_count(op.get());
  py::list out(count);
  for (size_t i = 0; i < count; ++i) {
    aspen_lease_t lease;
    require(aspen_op_lease_at(op.get(), i, &lease), "aspen_op_lease_at");
    out[i] = py::make_tuple(lease.lease, lease.ttl_ns, lease.remaining_ns, lease.keys);
  }
  return out;
}

}  // namespace

void bind_lease(py::class_<Node>& node, py::class_<Op>& op) {
  op.def("leases", leases);
  node.def("lease_grant", operation<Node, int64_t>(C_FUNCTION(aspen_lease_grant)));
  node.def("lease_revoke", operation<Node, uint64_t>(C_FUNCTION(aspen_lease_revoke)));
  node.def("lease_keep_alive", operation<Node, uint64_t>(C_FUNCTION(aspen_lease_keep_alive)));
  node.def("lease_attach", operation<Node, uint64_t, py::bytes>(C_FUNCTION(aspen_lease_attach)));
  node.def("lease_info", operation<Node, uint64_t, std::optional<py::bytes>>(C_FUNCTION(aspen_lease_info)));
  node.def("lease_list", operation<Node, uint64_t>(C_FUNCTION(aspen_lease_list)));
  node.def("lease_keep", plain_operation<Node, uint64_t>(C_FUNCTION(aspen_lease_keep)));
  node.def("lease_drop_keep", immediate<Node, uint64_t>(C_FUNCTION(aspen_lease_drop_keep)));
}

}  // namespace aspen::python
