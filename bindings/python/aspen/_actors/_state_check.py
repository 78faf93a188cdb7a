"""The slow way to save: write the state in JSON's own types, load it again, and compare. Errors: MismatchError."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable, Mapping
from datetime import datetime
from functools import partial
from typing import Any

from .._payload import _models
from .._payload._encoder import _LEAVES, DEPTH_MAX, _in_order, _key, _write, to_json, to_plain
from .._payload._faults import MismatchError, at
from .._payload._scalars import unfrozen
from ._attributes import layout_of, loses_zone
from ._declared import TRANSIENT_REMEDY, declared_by
from ._unknown_fields import UnknownFields

ABSENT: Any = object()
REFUSAL = "the call changed nothing, because its state cannot be stored: "


def encoded(plain: Any) -> bytes:
    """Errors: EncodeError."""
    try:
        return "".join(_write(plain, 0)).encode()
    except ValueError:
        return to_json(plain, "state")  # it names the field


def write_record(record: Any, unknown: UnknownFields, depth_left: int = DEPTH_MAX) -> Any:
    declared = declared_by(type(record))
    members = {one.key: item for one in declared.fields if (item := getattr(record, one.name, ABSENT)) is not ABSENT}
    if declared.layout.is_model:
        if _models.model_fields(declared.cls) is None:
            if type(whole := to_plain(record, depth_left)) is not dict or declared.is_root:
                return whole
            members = whole | members
        elif declared.is_root:
            return _write_value(unknown, depth_left, record.root)
        else:
            members |= _models.dump(record, set(declared.converted)) if declared.converted else {}
            members |= record.model_extra or {}
    return _write_members(record, members, unknown, depth_left)


def _write_value(unknown: UnknownFields, depth_left: int, value: Any) -> Any:
    kind: Any = type(value)
    if layout_of(kind).is_record:
        return write_record(value, unknown, depth_left)
    if isinstance(value, (list, tuple, set, frozenset)):
        items = _in_order(value) if isinstance(value, (set, frozenset)) else value
        return list(_write_members(value, dict(enumerate(items)), unknown, depth_left).values())
    if isinstance(value, Mapping):
        return _write_members(value, {_key(key, True): item for key, item in value.items()}, unknown, depth_left)
    return to_plain(value, depth_left)


def _write_members(owner: object, members: dict[Any, Any], unknown: UnknownFields, depth_left: int) -> dict[Any, Any]:
    if not depth_left:
        raise MismatchError(f"nested more than {DEPTH_MAX} levels deep, or circular; flatten it")
    for step, item in members.items():
        if type(item) not in _LEAVES:
            try:
                members[step] = _write_value(unknown, depth_left - 1, item)
            except MismatchError as error:
                raise error.under(step) from None
    if id(owner) in unknown:
        members |= {key: item for key, item in unknown[id(owner)][1].items() if key not in members}
    return members


def compare_records(left: Any, loaded: Any) -> None:
    """`left` is what the call left."""
    declared = declared_by(type(left))
    for name in sorted(declared.held_by(left).keys() - declared.names):
        raise MismatchError(f"it is not declared; declare it as a field to store it, or {TRANSIENT_REMEDY}").under(name)
    names = [*(one.name for one in declared.fields), *declared.converted, *["model_extra"] * declared.takes_extra]
    _compare_members((name, getattr(left, name, ABSENT), getattr(loaded, name, ABSENT)) for name in names)


def _compare_members(members: Iterable[tuple[Any, Any, Any]]) -> None:
    for step, left, loaded in members:
        if left is not loaded:
            at(step, partial(_compare, left), loaded)


def _compare(left: Any, loaded: Any) -> None:
    kind: Any = type(left)
    if left is ABSENT:
        raise deleted()
    if kind is not type(loaded) and unfrozen(kind) is not unfrozen(type(loaded)):
        if not (kind is int and type(loaded) is float and left == loaded):
            change = f"this {kind.__name__} would load as {type(loaded).__name__}"
            raise MismatchError(f"{change}; assign the type of the field and of its default, or declare this type")
    elif layout_of(kind).is_record:
        compare_records(left, loaded)
    elif isinstance(left, Mapping):
        _compare_maps(left, loaded)
    elif isinstance(left, deque) and left.maxlen != loaded.maxlen:
        raise MismatchError("this deque would load with another maxlen; set that in the field's default factory")
    elif isinstance(left, (list, tuple, deque)) and len(left) == len(loaded):
        _compare_members(zip(range(len(left)), left, loaded, strict=True))
    elif isinstance(left, (set, frozenset)) and left == loaded:
        twins = {item: item for item in loaded}
        _compare_members((index, item, twins[item]) for index, item in enumerate(left))
    elif loses_zone(left):
        raise MismatchError("this time would lose its zone; store it in UTC, and the zone's name in another field")
    elif left != loaded and not are_one_instant(left, loaded):
        raise MismatchError("it would load changed; declare it as a field that pydantic neither changes nor excludes")


def _compare_maps(left: Mapping[Any, Any], loaded: Mapping[Any, Any]) -> None:
    for key in left.keys() ^ loaded.keys():
        raise MismatchError(f"the key {key!a:.40} would not load as it is; use keys of the declared type")
    twins = {key: key for key in loaded}
    _compare_members((key, key, twins[key]) for key in left if type(key) is not type(twins[key]))
    _compare_members((key, item, loaded[key]) for key, item in left.items())
    if isinstance(left, defaultdict) and isinstance(loaded, defaultdict):
        one, other = left.default_factory, loaded.default_factory
        if one is not other and not (one and other and one() == other()):
            raise MismatchError("this defaultdict would load with another factory; use that of the field's default")


def deleted() -> MismatchError:
    return MismatchError("it was deleted, and would load with its default; set it to None instead")


def are_one_instant(left: Any, loaded: Any) -> bool:
    """== is false across zones for the hour in which clocks change."""
    return isinstance(left, datetime) and isinstance(loaded, datetime) and left.isoformat() == loaded.isoformat()
