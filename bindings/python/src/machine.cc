#include "machine.h"

#include <string>

#include "c_call.h"

namespace aspen::python {
namespace {

// (kind, index, time_unix_ns, data) each.
py::list jobs(const Op& op) {
  size_t count = aspen_op_job_count(op.get());
  py::list out(count);
  for (size_t i = 0; i < count; ++i) {
    aspen_job_t job;
    require(aspen_op_job(op.get(), i, &job), "aspen_op_job");
    out[i] = py::make_tuple(job.kind, job.index, job.time_unix_ns, to_bytes(job.data, job.data_size));
  }
  return out;
}

void answer(const Op& op, size_t index, const py::bytes& data) {
  Slice d = slice(data);
  require(aspen_job_answer(op.get(), index, d.data, d.size), "aspen_job_answer");
}

void refuse(const Op& op, size_t index, const std::string& message) {
  require(aspen_job_refuse(op.get(), index, message.c_str()), "aspen_job_refuse");
}

py::bytes reply(const Op& op) {
  size_t size = 0;
  const uint8_t* data = aspen_op_reply(op.get(), &size);
  return to_bytes(data, size);
}

}  // namespace

Machine::Machine()
    : handle_([] {
        aspen_machine_t* machine = nullptr;
        require(aspen_machine_new(&machine), "aspen_machine_new");
        return machine;
      }()) {}

void bind_machine(py::module_& module, py::class_<Node>& node, py::class_<Op>& op) {
  py::class_<Machine>(module, "Machine")
      .def(py::init<>())
      .def("next", plain_operation<Machine>(C_FUNCTION(aspen_machine_next)));
  op.def("jobs", jobs).def("answer", answer).def("refuse", refuse).def("reply", reply);
  node.def("group_open", operation<Node, uint64_t, Machine, bool>(C_FUNCTION(aspen_group_open)));
  node.def("group_open_named",
           operation<Node, std::string, py::bytes, Machine, bool>(C_FUNCTION(aspen_group_open_named)));
  module.def("group_number", [](const std::string& name) { return aspen_group_number(name.c_str()); });
  node.def("group_close", operation<Node, uint64_t>(C_FUNCTION(aspen_group_close)));
  node.def("group_leave", operation<Node, uint64_t>(C_FUNCTION(aspen_group_leave)));
  node.def("group_propose", operation<Node, uint64_t, py::bytes>(C_FUNCTION(aspen_group_propose)));
  node.def("group_query", operation<Node, uint64_t, py::bytes>(C_FUNCTION(aspen_group_query)));
  module.attr("JOB_LOAD") = static_cast<int>(ASPEN_JOB_LOAD);
  module.attr("JOB_APPLY") = static_cast<int>(ASPEN_JOB_APPLY);
  module.attr("JOB_QUERY") = static_cast<int>(ASPEN_JOB_QUERY);
  module.attr("JOB_SAVE") = static_cast<int>(ASPEN_JOB_SAVE);
}

}  // namespace aspen::python
