#include "item_iterator.h"

#include <array>
#include <ctime>

namespace aspen::python {
namespace {

// Python allocates it, filled with zeros.
struct ItemIterator {
  PyObject head;
  PyObject* items;    // a deque, a MessageBatch, or null
  PyObject* popleft;  // its method
  double due;         // as time.monotonic(); from then on the reader is asked
  uint32_t generation;

  // Never freed.
  inline static PyObject* source_name = nullptr;
  inline static PyObject* closed_name = nullptr;

  static ItemIterator& of(PyObject* self) { return *reinterpret_cast<ItemIterator*>(self); }

  bool has_item() const {
    if (items == nullptr || generation != fork_generation.load(std::memory_order_relaxed)) return false;
    timespec now{};
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) * 1e-9 < due &&
           PyObject_Size(items) > 0;
  }

  static PyObject* next(PyObject* self) {
    const auto source = py::reinterpret_steal<py::object>(PyObject_GetAttr(self, source_name));
    if (!source) return nullptr;
    const auto closed = py::reinterpret_steal<py::object>(PyObject_GetAttr(source.ptr(), closed_name));
    if (!closed) return nullptr;
    if (closed.ptr() == Py_False && of(self).has_item()) return PyObject_CallNoArgs(of(self).popleft);
    return PyObject_CallMethod(self, "_next_or_stop", nullptr);
  }

  static PyObject* offer(PyObject* self, PyObject* arguments) {
    PyObject* items = nullptr;
    double due = 0;
    if (PyArg_ParseTuple(arguments, "Od", &items, &due) == 0) return nullptr;
    PyObject* popleft = PyObject_GetAttrString(items, "popleft");
    if (popleft == nullptr) return nullptr;
    ItemIterator& iterator = of(self);
    // Released last, because that can let another thread run.
    const auto old_items = py::reinterpret_steal<py::object>(std::exchange(iterator.items, Py_NewRef(items)));
    const auto old_popleft = py::reinterpret_steal<py::object>(std::exchange(iterator.popleft, popleft));
    iterator.due = due;
    iterator.generation = fork_generation.load(std::memory_order_relaxed);
    Py_RETURN_NONE;
  }

  // Py_VISIT uses the names of the last two.
  static int traverse(PyObject* self, visitproc visit, void* arg) {
    Py_VISIT(Py_TYPE(self));
    Py_VISIT(of(self).items);
    Py_VISIT(of(self).popleft);
    return 0;
  }

  static int clear(PyObject* self) {
    Py_CLEAR(of(self).items);
    Py_CLEAR(of(self).popleft);
    return 0;
  }

  static void destroy(PyObject* self) {
    PyTypeObject* type = Py_TYPE(self);
    PyObject_GC_UnTrack(self);
    clear(self);
    type->tp_free(self);
    Py_DECREF(type);
  }
};

}  // namespace

void bind_item_iterator(py::module_& module) {
  ItemIterator::source_name = PyUnicode_InternFromString("_source");
  ItemIterator::closed_name = PyUnicode_InternFromString("closed");
  if (PyErr_Occurred() != nullptr) throw py::error_already_set();
  static std::array<PyMethodDef, 2> methods = {{{"_offer", ItemIterator::offer, METH_VARARGS, nullptr}}};
  std::array<PyType_Slot, 6> slots = {{{Py_tp_iternext, reinterpret_cast<void*>(ItemIterator::next)},
                                       {Py_tp_dealloc, reinterpret_cast<void*>(ItemIterator::destroy)},
                                       {Py_tp_traverse, reinterpret_cast<void*>(ItemIterator::traverse)},
                                       {Py_tp_clear, reinterpret_cast<void*>(ItemIterator::clear)},
                                       {Py_tp_methods, methods.data()}}};
  PyType_Spec spec{"aspen._native.ItemIterator", sizeof(ItemIterator), 0,
                   Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE | Py_TPFLAGS_HAVE_GC, slots.data()};
  PyObject* type = PyType_FromSpec(&spec);
  if (type == nullptr) throw py::error_already_set();
  module.attr("ItemIterator") = py::reinterpret_steal<py::object>(type);
}

}  // namespace aspen::python
