"""Ways to replace a function or an attribute on fibers only, until `undo` is closed."""

from __future__ import annotations

import ctypes
import functools
import gc
from collections.abc import Callable
from contextlib import ExitStack
from ctypes import c_void_p, py_object
from types import BuiltinFunctionType
from typing import Any

from ._scheduler import current

Function = Callable[..., Any]

_ABSENT = object()
_METH_VARARGS_KEYWORDS = 3


def on_fibers(real: Function, simulated: Function) -> Function:
    """`simulated` gets the fiber, and then the arguments."""

    @functools.wraps(real)
    def either(*arguments: Any, **options: Any) -> Any:
        fiber = current()
        return real(*arguments, **options) if fiber is None else simulated(fiber, *arguments, **options)

    return either


def put(undo: ExitStack, target: Any, name: str, value: object) -> None:
    before = vars(target).get(name, _ABSENT)
    setattr(target, name, value)
    if before is _ABSENT:
        undo.callback(delattr, target, name)
    else:
        undo.callback(setattr, target, name, before)


def wrap(undo: ExitStack, target: Any, name: str, simulated: Function) -> None:
    """`simulated` gets the real function, the fiber, and then the arguments."""
    real = getattr(target, name)
    put(undo, target, name, on_fibers(real, functools.partial(simulated, real)))


def put_on_builtin(undo: ExitStack, cls: type, name: str, value: object) -> None:
    """The class is immutable, and a subclass in its place would not be the class of existing values."""

    def assign(value: object) -> None:
        attributes = gc.get_referents(vars(cls))[0]
        before, attributes[name] = attributes[name], value
        ctypes.pythonapi.PyType_Modified(py_object(cls))
        del before  # only now, because the type's cache has referred to it

    undo.callback(assign, vars(cls)[name])
    assign(value)


class _MethodDef(ctypes.Structure):
    _fields_ = (("name", c_void_p), ("function", c_void_p), ("flags", ctypes.c_int), ("doc", c_void_p))


class _Builtin(ctypes.Structure):
    """PyCFunctionObject, after its header."""

    _fields_ = tuple((name, c_void_p) for name in ("definition", "self", "module", "weak_references", "vectorcall"))


_new_builtin = ctypes.PYFUNCTYPE(py_object, c_void_p, c_void_p, c_void_p)(("PyCFunction_NewEx", ctypes.pythonapi))


def _fields(builtin: Function) -> _Builtin:
    return _Builtin.from_address(id(builtin) + object.__basicsize__)


@functools.cache  # for ever, because another thread may be in a call
def _calling_self(definition: int) -> _MethodDef:
    real, call = (_MethodDef.from_address(definition), ctypes.cast(ctypes.pythonapi.PyObject_Call, c_void_p))
    return _MethodDef(real.name, call, _METH_VARARGS_KEYWORDS, real.doc)


def _exchange(one: Function, other: Function) -> None:
    a, b = _fields(one), _fields(other)
    # Without a call or a jump in between, no other thread can run.
    a.definition, b.definition = b.definition, a.definition
    a.self, b.self = b.self, a.self
    a.vectorcall, b.vectorcall = b.vectorcall, a.vectorcall


def copy_builtin(builtin: Function) -> Function:
    """A function of a module that `redirect` does not affect."""
    if type(builtin) is not BuiltinFunctionType:
        return builtin
    fields = _fields(builtin)
    copy: Function = _new_builtin(fields.definition, fields.self, fields.module)
    return copy


def redirect(undo: ExitStack, builtin: Function, function: Function) -> None:
    """Changes the built-in function object itself. That reaches all who hold it, even an extension such as pydantic."""
    definition = _fields(builtin).definition
    stand_in = _new_builtin(ctypes.addressof(_calling_self(definition)), id(function), None)
    _exchange(builtin, stand_in)
    undo.callback(_exchange, builtin, stand_in)


class PerProcess:
    """An attribute that each start of a host has for itself. `initial` gets the value outside the simulation."""

    def __init__(self, name: str, initial: Callable[[Any], object]) -> None:
        self._name = name
        self._initial = initial

    def __get__(self, instance: object, owner: type) -> object:
        fiber, outside = current(), vars(instance).get(self._name)
        if fiber is None:
            return outside
        if (instance, self._name) not in fiber.process.kept:
            fiber.process.kept[instance, self._name] = self._initial(outside)
        return fiber.process.kept[instance, self._name]

    def __set__(self, instance: object, value: Any) -> None:
        fiber = current()
        if fiber is None:
            vars(instance)[self._name] = value
        else:
            vars(instance).setdefault(self._name, self._initial(None))
            fiber.process.kept[instance, self._name] = value
