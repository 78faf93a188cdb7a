"""JSON has one kind of map. A field whose default is a defaultdict, Counter or OrderedDict loads as that kind."""

from __future__ import annotations

import contextlib
import typing
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterable
from typing import Any

from .._payload import _annotations
from ._attributes import put

_SPECIAL_MAPS = (defaultdict, Counter, OrderedDict)


def special_maps(fields: Iterable[tuple[str, Any, Any]]) -> dict[str, Any]:
    """From names, types and default factories: defaults that are a defaultdict, Counter, OrderedDict or deque."""
    maps = {}
    for name, hint, factory in fields:
        if (typing.get_origin(hint) or hint) in (*_annotations.MAPS, deque):
            with contextlib.suppress(Exception):  # there may be no factory, or one that works only in a call
                if type(default := factory()) in (*_SPECIAL_MAPS, deque):
                    maps[name] = default
    return maps


def _like(default: Any, value: Any) -> Any:
    if type(value) is type(default) is deque:
        return deque(value, default.maxlen)
    if type(value) is not dict or type(default) not in _SPECIAL_MAPS:
        return value
    if type(default) is not defaultdict:
        return type(default)(value)
    item = default.default_factory and default.default_factory()
    if type(item) in _SPECIAL_MAPS:
        value = {key: _like(item, one) for key, one in value.items()}
    return defaultdict(default.default_factory, value)


def with_maps(record: Any, maps: dict[str, Any]) -> Any:
    for name, default in maps.items():
        put(record, name, _like(default, getattr(record, name)))
    return record
