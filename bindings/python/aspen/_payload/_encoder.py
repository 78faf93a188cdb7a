"""Writes a value as JSON, or says which field would not arrive as it is.

Most payloads hold only JSON's own types. One quick pass confirms that, and the standard library's C code writes them.
"""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import enum
import functools
import json.encoder
import math
import types
from collections.abc import Mapping
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

from . import _models
from ._annotations import declares_containers, field_hints, is_dataclass, is_model, is_protobuf
from ._faults import EncodeError, MismatchError, TooDeepError
from ._scalars import decimal_text, instant_text
from ._unions import check_unions, has_unions

DEPTH_MAX = 256
DIGITS_MAX = 4300  # Python's default limit for reading an integer
_INTEGER_BOUND = 10**DIGITS_MAX
_LEAVES = frozenset((str, int, float, bool, types.NoneType))
_JSON_TYPES = _LEAVES | {dict, list, tuple}

# JSONEncoder.encode builds this anew for each value, which costs more than writing a small one.
_write = json.encoder.c_make_encoder(  # type: ignore[attr-defined]
    None, None, json.encoder.encode_basestring, None, ":", ",", False, False, False
)


class _DepthError(MismatchError):
    pass


def _is_plain(value: Any, depth_left: int) -> bool:
    kind = type(value)
    if kind is dict and depth_left:
        for key, item in value.items():
            if type(key) is not str or not (type(item) in _LEAVES or _is_plain(item, depth_left - 1)):
                return False
        return True
    if (kind is list or kind is tuple) and depth_left:
        for item in value:
            if not (type(item) in _LEAVES or _is_plain(item, depth_left - 1)):
                return False
        return True
    return kind in _LEAVES


def _text(value: str, what: str = "the text") -> str:
    if not value.isascii():
        try:
            value.encode()
        except UnicodeEncodeError as error:
            raise MismatchError(f"{what} has a lone surrogate at {error.start}; correct it, or send bytes") from None
    return value


def _scalar(value: object) -> object:
    if isinstance(value, str):
        return _text(value)
    if isinstance(value, int) and abs(value) >= _INTEGER_BOUND:
        raise MismatchError(f"an integer has at most {DIGITS_MAX} digits; send it as bytes")
    if isinstance(value, float) and not math.isfinite(value):
        raise MismatchError(f"{value} has no JSON form; send None or text")
    if value is None or isinstance(value, (int, float)):
        return value
    if isinstance(value, datetime):
        return instant_text(value)
    if isinstance(value, (date, UUID)):
        return str(value)
    if isinstance(value, Decimal):
        return decimal_text(value)
    if isinstance(value, (bytes, bytearray, memoryview)):
        return base64.b64encode(bytes(value)).decode()
    if is_protobuf(type(value)):
        remedy = "send its SerializeToString(), or use its stubs with aspen.grpc"
        raise MismatchError(f"{type(value).__name__} is a protobuf message; {remedy}")
    raise MismatchError(f"{type(value).__name__} has no JSON form; convert it, such as to a dataclass or a dict")


def _key(key: object, declared: bool) -> str:
    if isinstance(key, str):
        return _text(key, "a key")
    if declared:
        plain = _scalar(key.value if isinstance(key, enum.Enum) else key)
        if type(plain) in (str, int):
            return str(plain)
    remedy = "convert the keys to str, or declare their type in a dataclass or a model"
    raise MismatchError(f"the key {key!a:.40} is {type(key).__name__}, and would arrive as text; {remedy}")


@functools.lru_cache(1024)
def _dataclass_fields(record: Any) -> tuple[tuple[str, bool], ...]:
    declared = set()
    with contextlib.suppress(NameError, TypeError):  # a sender's annotations need not resolve
        declared = {name for name, hint in field_hints(record).items() if declares_containers(hint)}
    return tuple((field.name, field.name in declared) for field in dataclasses.fields(record))


@functools.lru_cache(1024)
def _flat_fields(record: Any) -> tuple[str, ...]:
    """Those of a dataclass that can be written as a dict of them; else none."""
    if not is_dataclass(record) or issubclass(record, (enum.Enum, list, tuple, set, frozenset)) or has_unions(record):
        return ()
    return tuple(name for name, _ in _dataclass_fields(record))


def _model_members(model: Any, fields: tuple[_models.ModelField, ...]) -> list[tuple[Any, object, bool]]:
    custom = {field.name for field in fields if not field.standard and not field.excluded}
    dumped = _models.dump(model, custom) if custom else {}
    members: list[tuple[Any, object, bool]] = []
    for field in fields:
        if field.standard and not field.excluded:
            members.append((field.written, getattr(model, field.name), field.declares_containers))
        elif field.written in dumped:
            members.append((field.written, dumped[field.written], False))
    return members + [(key, item, False) for key, item in (model.model_extra or {}).items()]


def _in_order(items: set[Any] | frozenset[Any]) -> list[Any]:
    """So that equal sets have equal JSON."""
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=repr)


def to_plain(value: Any, depth_left: int = DEPTH_MAX, declared: bool = False) -> Any:
    """The value in JSON's own types. With `declared`, an annotation can restore sets and keys other than text."""
    kind: Any = type(value)
    members: list[tuple[Any, object, bool]]
    if kind in _LEAVES:
        return _scalar(value)
    if isinstance(value, enum.Enum):
        return to_plain(value.value, depth_left)
    if isinstance(value, (set, frozenset)):
        if not declared:
            raise MismatchError("a set would arrive as a list; convert it, or declare it in a dataclass or a model")
        value = _in_order(value)
    if listed := isinstance(value, (list, tuple)):
        members = [(index, item, declared) for index, item in enumerate(value)]
    elif is_dataclass(kind):
        members = [(name, getattr(value, name), flag) for name, flag in _dataclass_fields(kind)]
    elif isinstance(value, Mapping):
        members = [(_key(key, declared), item, declared) for key, item in value.items()]
    elif not is_model(kind):
        return _scalar(value)
    elif (fields := _models.model_fields(kind)) is None:
        return to_plain(_models.dump(value, None), depth_left)
    elif kind.__pydantic_root_model__:
        return to_plain(value.root, depth_left, fields[0].declares_containers)
    else:
        members = _model_members(value, fields)
    if not depth_left:
        raise _DepthError(f"nested more than {DEPTH_MAX} levels deep, or circular")
    plain = {}
    for step, item, flag in members:
        try:
            plain[step] = to_plain(item, depth_left - 1, flag)
        except MismatchError as error:
            error.under(step)
            raise
    if len(plain) < len(members):
        raise MismatchError("two keys have the same text")
    if listed:
        return list(plain.values())
    if not isinstance(value, Mapping):
        check_unions(value, plain)
    return plain


def to_json(value: object, what: str, declared: bool = False) -> bytes:
    """Errors: EncodeError, which calls the value `what`."""
    try:
        flat: object = value
        kind_of_value: Any = type(value)
        if kind_of_value not in _JSON_TYPES and (names := _flat_fields(kind_of_value)):
            flat = {name: getattr(value, name) for name in names}
        if _is_plain(flat, DEPTH_MAX):
            try:
                return "".join(_write(flat, 0)).encode()
            except ValueError:  # the slow path finds the field
                pass
        return "".join(_write(to_plain(value, DEPTH_MAX, declared), 0)).encode()
    except MismatchError as error:
        fault = error
    except RecursionError:
        fault = _DepthError("nested too deeply for this thread's stack")
    kind = TooDeepError if isinstance(fault, _DepthError) else EncodeError
    raise fault.as_error(kind, f"the {what} must be bytes or a JSON value: ")
