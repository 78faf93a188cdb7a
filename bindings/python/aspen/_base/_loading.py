"""Loads the package's parts on first use, so that a program pays only for what it uses.

Every late import goes through `load`. It takes no lock besides those of Python's imports, so it adds no deadlock.
"""

from __future__ import annotations

import importlib
import os
import sys
from types import ModuleType
from typing import Any

from .. import _native
from .._exports_gen import EXPORTS

_unpublished = dict(EXPORTS)
_under_way: list[str] = []
_lazy_modules: list[LazyModule] = []


def load(name: str) -> ModuleType:
    """Imports a module, and gives the public classes that came with it their public names."""
    _under_way.append(name)
    try:
        share_modules()
        module = importlib.import_module(name)
        publish_loaded()
    except KeyboardInterrupt:
        exec("")  # CPython counts one that left a dataclass's `exec` as unhandled, until the next `exec`
        raise
    finally:
        _under_way.remove(name)
    return module


def load_all() -> None:
    """For tests, which replace clocks, locks and files: a module that is loaded then would keep the replacements."""
    for name in ("aspen.aio", *EXPORTS):
        if name not in _native.modules:
            load(name)
    for lazy in _lazy_modules:  # it may grow meanwhile
        lazy._load()


def public_value(name: str) -> Any:
    """The value of `aspen.NAME`."""
    if name in ("aio", "errors", "tuple"):
        return load(f"aspen.{name}")
    for module, names in EXPORTS.items():
        if name in names:
            return getattr(load(module), name)
    raise AttributeError(f"module 'aspen' has no attribute {name!r}", name=name, obj=sys.modules.get("aspen"))


def share_modules() -> None:
    """Keeps one copy of each module, even if the program removes the package from `sys.modules` and imports it again.

    Otherwise a node of the first load would get classes and errors of the second. Python loads an extension only once.
    """
    for name, module in _native.modules.copy().items():
        sys.modules.setdefault(name, module)
    for name, module in sys.modules.copy().items():
        if name.partition(".")[0] == "aspen" and name not in _native.modules and _is_complete(module):
            _native.modules[name] = module


def _is_complete(module: ModuleType | None) -> bool:
    return isinstance(module, ModuleType) and not getattr(module.__spec__, "_initializing", False)


def publish_loaded() -> None:
    from ._public import publish  # it needs `inspect`, which is slow to import

    share_modules()
    for module in list(_unpublished):
        if module in _native.modules:
            for name in _unpublished.pop(module, ()):
                thing = getattr(_native.modules[module], name)
                if callable(thing) and thing.__module__.startswith(("aspen._", "aspen.tuple")):
                    publish(thing, "aspen")
                vars(sys.modules["aspen"]).setdefault(name, thing)  # where annotations are looked up


class LazyModule:
    """Stands for a module. From its first use on it shares the module's variables, so it costs no more time."""

    __slots__ = ("__dict__", "_module_name")

    def __init__(self, name: str) -> None:
        self._module_name = name
        _lazy_modules.append(self)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):  # a tool that inspects every object must not start an import
            raise AttributeError(name)
        return getattr(self._load(), name)

    def _load(self) -> ModuleType:
        module = load(self._module_name)
        self.__dict__ = vars(module)
        return module


def _finish_before_fork() -> None:
    """A child would wait for ever for an import that another thread of its parent has begun."""
    for name in _under_way.copy():
        load(name)


os.register_at_fork(before=_finish_before_fork)
