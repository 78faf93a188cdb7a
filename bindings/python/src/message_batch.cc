#include "message_batch.h"

#include <structmember.h>

#include <array>
#include <span>

#include "api.h"

namespace aspen::python {
namespace {

// Makes instances of the dataclass aspen.Message by filling their slots, as its __init__ would. Each batch
// has its own copy.
class MessageReader {
 public:
  MessageReader(py::type message, py::tuple kinds) : message_(std::move(message)), kinds_(std::move(kinds)) {
    for (size_t i = 0; i < kFields.size(); ++i) {
      const py::object slot = message_.attr(kFields[i]);
      if (!Py_IS_TYPE(slot.ptr(), &PyMemberDescr_Type))
        throw py::type_error(std::string(kFields[i]) + " must be a slot of the message class");
      offsets_[i] = reinterpret_cast<PyMemberDescrObject*>(slot.ptr())->d_member->offset;
    }
  }

  // Requires: the record of the previous call still exists.
  py::object make(const aspen_channel_message_t& from) {
    if (origin_ == nullptr || origin_->publisher != from.publisher || origin_->session != from.session ||
        std::strcmp(origin_->channel, from.channel) != 0) {
      shared_ = {to_python(from.channel), to_python(from.publisher), py::int_(from.session)};
      origin_ = &from;
    }
    // Copied first, because an allocation can start a collection, in which another thread runs.
    auto [channel, publisher, session] = shared_;
    auto* type = reinterpret_cast<PyTypeObject*>(message_.ptr());
    auto message = py::reinterpret_steal<py::object>(checked(type->tp_alloc(type, 0)));
    auto set = [&, offset = offsets_.begin()](PyObject* value) mutable {
      *reinterpret_cast<PyObject**>(reinterpret_cast<char*>(message.ptr()) + *offset++) = checked(value);
    };
    set(channel.release().ptr());
    set(new_bytes(from.data, from.data_size));
    set(publisher.release().ptr());
    set(session.release().ptr());
    set(PyLong_FromUnsignedLongLong(from.sequence));
    set(PyLong_FromUnsignedLongLong(from.missed));
    set(Py_XNewRef(PyTuple_GetItem(kinds_.ptr(), from.kind)));
    set(from.headers_count == 0 ? PyDict_New() : to_python(from.headers, from.headers_count).release().ptr());
    set(new_bytes(from.cause, from.cause_size));
    return message;
  }

 private:
  // In the order in which make() sets them.
  static constexpr std::array kFields = {"channel", "data", "publisher", "session", "sequence",
                                         "missed",  "kind", "headers",   "cause"};

  static PyObject* checked(PyObject* made) {
    if (made == nullptr) throw py::error_already_set();
    return made;
  }
  static PyObject* new_bytes(const void* data, size_t size) {
    return PyBytes_FromStringAndSize(static_cast<const char*>(data), static_cast<Py_ssize_t>(size));
  }

  py::type message_;
  py::tuple kinds_;
  std::array<Py_ssize_t, kFields.size()> offsets_{};
  const aspen_channel_message_t* origin_ = nullptr;
  std::array<py::object, 3>
      shared_;  // its channel, publisher and session, which its neighbours usually have too
};

// A Python object with the two methods of a deque that a reader uses.
struct MessageBatch {
  struct State {
    MessageReader reader;
    py::object op;  // owns the records
    std::span<const aspen_channel_message_t* const> unread;
  };

  PyObject head;
  State state;

  inline static PyTypeObject* type = nullptr;  // never freed

  static State& of(PyObject* self) { return reinterpret_cast<MessageBatch*>(self)->state; }

  static py::object make(const MessageReader& reader, const py::object& op) {
    size_t count = 0;
    const auto* records = aspen_op_channel_message_list(op.cast<const Op&>().get(), &count);
    PyObject* self = type->tp_alloc(type, 0);
    if (self == nullptr) throw py::error_already_set();
    new (&of(self)) State{reader, op, {records, count}};
    return py::reinterpret_steal<py::object>(self);
  }

  static Py_ssize_t length(PyObject* self) { return std::ssize(of(self).unread); }

  static PyObject* popleft(PyObject* self, PyObject* /*arguments*/) {
    // Another thread may drop the batch while this one makes its message.
    const auto kept = py::reinterpret_borrow<py::object>(self);
    return raising([&batch = of(self)] {
      if (batch.unread.empty()) throw py::index_error("the batch is used up");
      const aspen_channel_message_t& record = *batch.unread.front();
      batch.unread = batch.unread.subspan(1);
      const py::object op = batch.op;
      if (batch.unread.empty()) batch.op = py::object();  // an idle subscription keeps no payloads
      return batch.reader.make(record);
    });
  }

  static void destroy(PyObject* self) {
    of(self).~State();
    type->tp_free(self);
    Py_DECREF(type);
  }
};

}  // namespace

void bind_message_batch(py::module_& module) {
  static std::array<PyMethodDef, 2> methods = {{{"popleft", MessageBatch::popleft, METH_NOARGS, nullptr}}};
  std::array<PyType_Slot, 4> slots = {{{Py_sq_length, reinterpret_cast<void*>(MessageBatch::length)},
                                       {Py_tp_dealloc, reinterpret_cast<void*>(MessageBatch::destroy)},
                                       {Py_tp_methods, methods.data()}}};
  PyType_Spec spec{"aspen._native.MessageBatch", sizeof(MessageBatch), 0,
                   Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION, slots.data()};
  MessageBatch::type = reinterpret_cast<PyTypeObject*>(PyType_FromSpec(&spec));
  if (MessageBatch::type == nullptr) throw py::error_already_set();
  module.attr("MessageBatch") = py::handle(reinterpret_cast<PyObject*>(MessageBatch::type));
  py::class_<MessageReader>(module, "MessageReader")
      .def(py::init<py::type, py::tuple>())
      .def("read", &MessageBatch::make);
}

}  // namespace aspen::python
