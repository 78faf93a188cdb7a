"""Describes what a step works on, so that the engine notices when a replay gives two steps each other's arguments."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from enum import Enum
from functools import partial
from itertools import islice
from types import FunctionType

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


def describe_arguments(
    function: Callable[..., object], args: tuple[object, ...], captured: Callable[[object], Iterable[object]] | None
) -> bytes:
    """Empty if nothing is known. It leaves out what steps usually change: captured containers, and lists."""
    if isinstance(function, partial):
        args = (*function.args, *args, *function.keywords.values())
        function = function.func
    with suppress(ValueError, RuntimeError):  # a variable without a value, or a container that a step is changing
        items = [arg for arg in args if not isinstance(arg, list)] or args
        defaults = function.__defaults__ or () if isinstance(function, FunctionType) else ()
        bound = (*defaults, *captured(function)) if captured else defaults
        found = [*_scalars(items, _DEPTH_MAX), *_scalars(bound, 0)]
        if found:
            return repr(found).encode(errors="replace")
    return b""
