"""Describes what a step works on, so that the engine notices when a replay gives two steps each other's arguments."""

from __future__ import annotations

import dataclasses
import dis
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from enum import Enum
from functools import lru_cache, partial
from itertools import islice
from types import CodeType, FunctionType

_ITEMS_MAX = 16  # of a container
_DEPTH_MAX = 2
_TEXT_MAX = 256
_NUMBERS = frozenset((int, float, bool))
_VALUE_MODULES = frozenset(("uuid", "decimal", "datetime", "pathlib", "ipaddress"))


def _parts(value: object) -> Iterable[object]:
    if isinstance(value, (tuple, list)):
        return value
    if isinstance(value, dict):
        return value.values()
    if dataclasses.is_dataclass(value):
        return (getattr(value, field.name, None) for field in dataclasses.fields(value))
    return vars(value).values() if hasattr(type(value), "__pydantic_validator__") else ()


def _scalars(values: Iterable[object], depth: int) -> Iterator[object]:
    for value in islice(values, _ITEMS_MAX):
        if isinstance(value, (str, bytes)):
            yield value if len(value) <= _TEXT_MAX else (value[:_TEXT_MAX], value[-_TEXT_MAX:], len(value))
        elif type(value) in _NUMBERS:
            yield value
        elif isinstance(value, Enum) or type(value).__module__.partition(".")[0] in _VALUE_MODULES:
            yield str(value)
        elif depth:
            yield from _scalars(_parts(value), depth - 1)


@lru_cache(1024)
def _changes_captured(code: CodeType) -> bool:
    return any(one.opname == "STORE_DEREF" for one in dis.get_instructions(code))


def _captured(function: object) -> Iterator[object]:
    if isinstance(function, FunctionType):
        yield from function.__defaults__ or ()
        if function.__closure__ and not _changes_captured(function.__code__):
            yield from (cell.cell_contents for cell in function.__closure__)


def describe_arguments(function: Callable[..., object], args: tuple[object, ...]) -> bytes:
    """Empty if nothing is known. It leaves out what steps usually change: captured containers, and lists."""
    if isinstance(function, partial):
        args = (*function.args, *args, *function.keywords.values())
        function = function.func
    with suppress(ValueError, RuntimeError):  # a variable without a value, or a container that a step is changing
        items = [arg for arg in args if not isinstance(arg, list)] or args
        found = [*_scalars(items, _DEPTH_MAX), *_scalars(_captured(function), 0)]
        if found:
            return repr(found).encode(errors="replace")
    return b""
