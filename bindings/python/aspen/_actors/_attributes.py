"""Where an object keeps its values, and which of them its class declares."""

from __future__ import annotations

import copy
import dataclasses
import enum
import functools
import types
from collections import deque
from datetime import datetime
from typing import Any, NamedTuple

from .._payload._annotations import is_dataclass, is_model
from .._payload._encoder import _LEAVES

MUTABLE = (list, dict, set, bytearray, deque)


class Layout(NamedTuple):
    is_record: bool
    """A dataclass or a pydantic model."""
    is_model: bool
    fields: tuple[str, ...]
    """Those that are always stored."""
    declared: frozenset[str]
    """Also those that are never stored: a `cached_property`, and a model's fields with `exclude`."""
    slots: tuple[str, ...]


@functools.lru_cache(1024)
def layout_of(kind: Any) -> Layout:
    members = [item for base in kind.__mro__ if base.__module__ != "builtins" for item in vars(base).items()]
    slots = tuple(name for name, one in members if isinstance(one, types.MemberDescriptorType) and name[:2] != "__")
    caches = {name for name, one in members if isinstance(one, functools.cached_property)}
    if is_model(kind):
        fields = tuple(name for name, field in kind.model_fields.items() if not field.exclude)
        return Layout(True, True, fields, frozenset((*kind.model_fields, *caches)), slots)
    is_record = is_dataclass(kind) and not issubclass(kind, enum.Enum)
    fields = tuple(field.name for field in dataclasses.fields(kind)) if is_record else ()
    return Layout(is_record, False, fields, frozenset((*fields, *caches, "__orig_class__")), slots)


def attributes(instance: Any, layout: Layout) -> dict[str, Any]:
    """All that the object holds itself, except a model's extra fields. Do not change the result."""
    held: dict[str, Any] = getattr(instance, "__dict__", {})
    if layout.slots:
        held = held | {name: getattr(instance, name) for name in layout.slots if hasattr(instance, name)}
    if layout.is_model and instance.__pydantic_private__:
        held = held | instance.__pydantic_private__
    return held


def put(instance: Any, name: str, value: object) -> None:
    """Sets an attribute, also of a frozen object, and without validation."""
    layout = layout_of(instance.__class__)
    if layout.is_model and name in instance.__private_attributes__:
        instance.__pydantic_private__[name] = value
    elif name in layout.slots or name in layout.fields:
        object.__setattr__(instance, name, value)
    else:
        vars(instance)[name] = value


def is_mutable(value: Any) -> bool:
    if type(value) in _LEAVES:
        return False
    return isinstance(value, (*MUTABLE, tuple)) or layout_of(value.__class__).is_record


def is_json(value: Any, depth_left: int) -> bool:
    """Whether it has only the types that parsing JSON gives, which a tuple is not."""
    kind = type(value)
    if kind is dict and depth_left:
        for key, item in value.items():
            if type(key) is not str or not (type(item) in _LEAVES or is_json(item, depth_left - 1)):
                return False
        return True
    if kind is list and depth_left:
        return all(type(item) in _LEAVES or is_json(item, depth_left - 1) for item in value)
    return kind in _LEAVES


def loses_zone(value: object) -> bool:
    """Whether it is a time in a zone whose offset changes. Only the current offset is stored."""
    return isinstance(value, datetime) and value.tzinfo is not None and value.tzinfo.utcoffset(None) is None


def unshared(value: Any, copies: dict[int, Any] | None = None) -> Any:
    """A copy of the containers and records in `value`. Other objects, such as connections, are not copied."""
    if not is_mutable(value):
        return value
    copies = {} if copies is None else copies  # by the original's id, because a part may refer to its parent
    if isinstance(value, tuple):
        return tuple(unshared(item, copies) for item in value) if type(value) is tuple else value
    if id(value) in copies:
        return copies[id(value)]
    own = copies[id(value)] = copy.copy(value)
    if isinstance(value, (dict, list)):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            if type(item) not in _LEAVES:
                own[key] = unshared(item, copies)
    elif not isinstance(value, MUTABLE):
        for name, item in attributes(value, layout_of(value.__class__)).items():
            put(own, name, unshared(item, copies))
    return own
