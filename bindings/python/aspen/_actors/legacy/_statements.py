"""Finds the code that a function may run, and splits its bytecode into statements. It needs no source files."""

from __future__ import annotations

import dis
import inspect
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice, pairwise
from types import CodeType, FunctionType, ModuleType
from typing import Any

_LIBRARIES = (sys.stdlib_module_names - {"__main__"}) | {"aspen", "pydantic", "pydantic_core"}
_FUNCTIONS_MAX = 500
_TABLE_ITEMS_MAX = 100
_WRAPPED = ("__func__", "func", "fget", "fset")
_ENDS = ("STORE_", "DELETE_", "RETURN_VALUE", "RETURN_CONST", "RAISE_")


@dataclass
class Statement:
    """The instructions up to a store, a return or a discarded result. A condition belongs to the next statement."""

    variables: list[str] = field(default_factory=list)
    """The local ones that it loads, with repetitions."""
    names: list[str] = field(default_factory=list)
    """The attributes and globals that it loads."""
    texts: list[str] = field(default_factory=list)
    compares: bool = False
    """Whether its value comes from a comparison."""
    only_loads: bool = True
    """Whether its value is just that of a variable or an attribute."""
    end: str = ""
    """The name of its last instruction."""
    targets: tuple[str, ...] = ()
    """The attribute or the variables that it stores."""


def statements(code: CodeType) -> Iterator[Statement]:
    current = Statement()
    inlined = set[str]()  # from Python 3.12 on, the variables of the statement's comprehensions
    for previous, instruction in pairwise(dis.get_instructions(code)):
        name, value = instruction.opname, instruction.argval
        values = value if type(value) is tuple else (value,)  # from Python 3.13 on, one may name two variables
        targets = values[:1] if "LOAD" in name else values
        current.only_loads &= name.startswith(("LOAD_", "RESUME", "NOP", *_ENDS))
        if name == "LOAD_FAST_AND_CLEAR":
            inlined.add(value)
        elif name.startswith(("STORE_FAST", "STORE_DEREF")) and inlined.issuperset(targets):
            current.variables += values[len(targets) :]
        elif name.startswith(_ENDS) or (name == "POP_TOP" and previous.opname.startswith("CALL")):
            current.end, current.targets = name, targets
            if "__setattr__" in current.names and current.texts:  # of a frozen dataclass
                current.end, current.targets = "STORE_ATTR", (current.texts[0],)
            yield current
            current, inlined = Statement(list(values[len(targets) :])), set()
        elif name.startswith(("LOAD_FAST", "LOAD_DEREF", "LOAD_CLOSURE")):
            current.variables += values
            current.compares &= values == code.co_varnames[:1]
        elif instruction.opcode in dis.hasname:
            current.names.append(value)
            current.compares = False
        elif name == "COMPARE_OP":
            current.compares = True
        elif isinstance(value, CodeType):
            current.names += value.co_names
        elif isinstance(value, str):
            current.texts.append(value)


def members(cls: type) -> list[tuple[str, Any]]:
    """Also the inherited ones, except those of the standard library and pydantic."""
    return [item for base in cls.__mro__ if not _is_library(base.__module__) for item in list(vars(base).items())]


def _is_library(module: str | None) -> bool:
    return (module or "").partition(".")[0] in _LIBRARIES


def _nested(code: CodeType) -> list[CodeType]:
    return [code, *(one for constant in code.co_consts if inspect.iscode(constant) for one in _nested(constant))]


def _functions(value: Any, names: Iterable[str], depth_left: int = 3) -> Iterator[FunctionType]:
    """Those that code with these names can get from the value."""
    kind = type(value)  # isinstance() would run the code of a lazy proxy
    parts: Iterable[Any]
    if kind is FunctionType:
        yield value
        return
    if kind in (dict, list, tuple):
        parts = list(islice(value.values() if kind is dict else value, _TABLE_ITEMS_MAX))
    elif kind is ModuleType:
        parts = () if _is_library(value.__name__) else map(vars(value).get, names)
    elif kind.__module__ in ("builtins", "functools") and kind is not type:
        parts = [getattr(value, name, None) for name in (*_WRAPPED, "__wrapped__")]
    else:
        parts = [one for name, one in members(value if issubclass(kind, type) else kind) if name in names]
    for part in parts if depth_left else ():
        if part is not None:
            yield from _functions(part, names, depth_left - 1)


def reachable(roots: list[Any], classes: Iterable[type]) -> list[CodeType]:
    """The code of `roots`, and of the globals, closures and members of `classes` that it names, nearest first."""
    functions = [function for root in roots for function in _functions(root, ())]
    found: list[CodeType] = []
    for function in islice(functions, len(functions) + _FUNCTIONS_MAX):  # the list grows
        codes = [] if _is_library(function.__globals__.get("__name__")) else _nested(function.__code__)
        names = dict.fromkeys(name for code in codes for name in code.co_names)
        values = [*classes, *(function.__globals__.get(name, sys.modules.get(name)) for name in names)]
        for cell in function.__closure__ or ():
            with suppress(ValueError):  # it is empty
                values.append(cell.cell_contents)
        named = dict.fromkeys(one for value in values for one in _functions(value, names))
        functions += [one for one in named if one not in functions]
        found += codes
    return found
