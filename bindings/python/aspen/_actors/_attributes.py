"""Where an object keeps its values, and which of them its class declares."""

from __future__ import annotations

import copy
import dataclasses
import enum
import functools
import inspect
import re
import types
from collections import deque
from datetime import datetime
from typing import Any, NamedTuple

from .._payload._annotations import is_dataclass, is_model, own_annotations
from .._payload._encoder import _LEAVES

MUTABLE = (list, dict, set, bytearray, deque)
_SHARED_MARK = re.compile(r"\b(ClassVar|Final)\b")  # by name, because the annotations need not resolve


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


def has_hooks(record: Any) -> bool:
    """Whether making the dataclass or model may check or change its fields."""
    if is_model(record) or hasattr(record, "__post_init__"):
        return True
    return has_own_init(record) or not (record.__dataclass_params__.frozen or record.__setattr__ is object.__setattr__)


def has_own_init(record: Any) -> bool:
    """Whether `__init__` is not the one that `dataclass` generates."""
    return getattr(getattr(record.__init__, "__code__", None), "co_filename", "") != "<string>"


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


def class_defaults(kind: Any) -> list[str]:
    """The names of class-level values that an object may make its own. Constants and ClassVar stay with the class."""
    if is_model(kind):
        return []  # pydantic allows only ClassVar
    hints = {name: hint for base in kind.__mro__[::-1] for name, hint in own_annotations(base).items()}
    names = {name: None for base in kind.__mro__ for name in vars(base) if not name.startswith(("__", "_abc_"))}
    return [
        name
        for name in names
        if not (name.isupper() or name in layout_of(kind).declared or _SHARED_MARK.search(str(hints.get(name))))
        and not (callable(value := inspect.getattr_static(kind, name)) or hasattr(value, "__get__"))
    ]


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


def parts(value: Any, found: set[int]) -> set[int]:
    """Adds the ids of the containers and records in `value`."""
    if is_mutable(value) and id(value) not in found:
        found.add(id(value))
        held = value if isinstance(value, (*MUTABLE, tuple)) else attributes(value, layout_of(value.__class__))
        for item in held.values() if isinstance(held, dict) else held:
            parts(item, found)
    return found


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


def used_names(cls: type) -> set[str]:
    """The names of attributes and globals that occur in the class's methods and properties."""
    members = [member for base in cls.__mro__ for member in vars(base).values()]
    members += [part for one in members if isinstance(one, property) for part in (one.fget, one.fset)]
    codes = [
        one.__code__ for one in map(inspect.unwrap, filter(inspect.isfunction, members)) if inspect.isfunction(one)
    ]
    for code in codes:  # it grows by the nested functions
        codes += [constant for constant in code.co_consts if inspect.iscode(constant)]
    return {name for code in codes for name in code.co_names}
