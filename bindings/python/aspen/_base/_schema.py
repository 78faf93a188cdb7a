"""Converts between JSON values and declared types, for typed streams and typed RPC handlers.

The rules are the same in every language: see "Types" in docs/streams.md.
"""

from __future__ import annotations

import base64
import contextlib
import dataclasses
import enum
import functools
import json
import types
import typing
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, Union

from ..errors import BadRequest

Decoder = Callable[[Any], Any]

_PATH_CHARACTERS_MAX = 200
_KINDS: dict[Any, str] = {
    types.NoneType: "null",
    bool: "a boolean",
    int: "a number",
    float: "a number",
    str: "a string",
    list: "a list",
    dict: "an object",
}


class DecodeError(BadRequest):
    """A value does not have the declared type."""

    field: str = ""
    """The path of the field, such as "items[2].price"; empty for the whole value."""


class _MismatchError(Exception):
    path = ""


def _expected(wanted: str, value: object) -> _MismatchError:
    return _MismatchError(f"expected {wanted}, got {_KINDS.get(type(value), 'raw bytes')}")


def _at(step: str | int, decode: Decoder, value: object) -> Any:
    try:
        return decode(value)
    except _MismatchError as error:
        error.path = (f"[{step}]" if isinstance(step, int) else f".{step}") + error.path
        raise


def _missing(_value: object) -> None:
    raise _MismatchError("missing")


def _exactly(kind: type, value: object) -> Any:
    if type(value) is not kind:
        raise _expected(_KINDS[kind], value)
    return value


def _or_empty(kind: type, value: object) -> Any:
    """Go encodes an empty slice or map as null."""
    return kind() if value is None else _exactly(kind, value)


def _integer(value: object) -> int:
    if type(value) is int or (type(value) is float and value.is_integer()):
        return int(value)
    raise _expected("an integer", value)


def _number(value: Any) -> float:
    if type(value) not in (int, float):
        raise _expected("a number", value)
    try:
        return float(value)
    except OverflowError:
        raise _MismatchError("out of range") from None


def _bytes(value: Any) -> bytes:
    if value is None:
        return b""
    with contextlib.suppress(TypeError, ValueError):
        data = base64.b64decode(value)
        if base64.b64encode(data).decode() == value:  # only the canonical form
            return data
    raise _expected("base64 text", value)


def _choice(options: Sequence[Any], value: object) -> Any:
    plain = [option.value if isinstance(option, enum.Enum) else option for option in options]
    for option, written in zip(options, plain, strict=True):
        if type(written) is type(value) and written == value:
            return option
    raise _expected("one of " + ", ".join(map(json.dumps, plain)), value)


def _union(members: list[Decoder], value: object) -> Any:
    errors = []
    for decode in members:
        try:
            return decode(value)
        except _MismatchError as error:
            errors.append(error)
    raise max(errors, key=lambda error: len(error.path))


def _tuple(members: list[Decoder], value: Any) -> tuple[Any, ...]:
    if len(_exactly(list, value)) != len(members):
        raise _MismatchError(f"expected {len(members)} items, got {len(value)}")
    return tuple(_at(index, decode, value[index]) for index, decode in enumerate(members))


def _record(declared: Any, known: dict[Any, Decoder]) -> Decoder:
    fields: list[tuple[str, Decoder, Decoder | None, Decoder | None]] = []  # None selects the field's default

    def decode(value: Any) -> Any:
        _exactly(dict, value)
        arguments = {}
        for name, present, null, absent in fields:
            if chosen := absent if name not in value else null if value[name] is None else present:
                arguments[name] = _at(name, chosen, value.get(name))
        try:
            return declared(**arguments)
        except (TypeError, ValueError) as error:  # from __post_init__
            raise _MismatchError(str(error)) from None

    known[declared] = decode  # before the fields, which may refer to the class
    hints = typing.get_type_hints(declared, localns={declared.__name__: declared})
    for field in dataclasses.fields(declared):
        if field.init:
            hint = hints[field.name]
            present = _compile(hint, known)
            has_default = field.default is not dataclasses.MISSING or field.default_factory is not dataclasses.MISSING
            optional = hint in (Any, object) or types.NoneType in typing.get_args(hint)
            null = None if has_default and not optional else present
            fields.append((field.name, present, null, None if has_default else present if optional else _missing))
    return decode


def _compile(declared: Any, known: dict[Any, Decoder]) -> Decoder:
    origin, arguments = typing.get_origin(declared) or declared, typing.get_args(declared)
    if declared in known:
        return known[declared]
    if origin in (Union, types.UnionType):
        members = sorted(arguments, key=lambda member: member is not types.NoneType)
        either = functools.partial(_union, [_compile(one, known) for one in members if one is not types.NoneType])
        return lambda value: None if value is None and members[0] is types.NoneType else either(value)
    if origin is Literal or isinstance(declared, enum.EnumType):
        return functools.partial(_choice, arguments or list(declared))
    if origin is tuple and arguments and arguments[-1] is not ...:
        return functools.partial(_tuple, [_compile(one, known) for one in arguments])
    if origin in (list, tuple, Sequence):
        item, build = _compile(arguments[0] if arguments else Any, known), tuple if origin is tuple else list
        return lambda value: build(_at(index, item, one) for index, one in enumerate(_or_empty(list, value)))
    if origin in (dict, Mapping) and arguments[:1] in ((), (str,)):
        item = _compile(arguments[1] if arguments else Any, known)
        return lambda value: {key: _at(key, item, one) for key, one in _or_empty(dict, value).items()}
    if isinstance(declared, type) and dataclasses.is_dataclass(declared):
        return _record(declared, known)
    raise TypeError(f"cannot decode {declared!r}; use dataclasses, enums, bytes and the types of JSON")


def decoder(declared: Any) -> Decoder:
    """A function from a JSON value to `declared`, which raises DecodeError. Errors: TypeError (unsupported type)."""
    known: dict[Any, Decoder] = {kind: functools.partial(_exactly, kind) for kind in (bool, str, types.NoneType)}
    known |= {int: _integer, float: _number, bytes: _bytes, Any: lambda value: value, object: lambda value: value}
    decode = _compile(declared, known)

    def checked(value: object) -> Any:
        try:
            return decode(value)
        except _MismatchError as mismatch:
            field, fault = mismatch.path.removeprefix(".")[:_PATH_CHARACTERS_MAX], str(mismatch)
        except RecursionError:
            field, fault = "", "nested too deeply"
        subject = f"field {json.dumps(field, ensure_ascii=False)}" if field else "the value"
        error = DecodeError(f"{subject}: {fault}")
        error.field = field
        raise error

    return checked


def to_plain(value: object) -> Any:
    """The `default` of a JSONEncoder: converts one level of a dataclass, an enum or bytes."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, (bytes, bytearray, memoryview)):
        return base64.b64encode(value).decode()
    raise TypeError(f"{type(value).__name__} is not JSON serializable")
