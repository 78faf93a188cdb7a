"""Compiles an annotation into a function that checks parsed JSON and builds the declared type."""

from __future__ import annotations

import dataclasses
import enum
import json
import re
import types
import typing
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any, Literal, NamedTuple, NewType, TypeVar

from . import _annotations
from . import _models
from ._faults import Decoder, MismatchError, at, expected
from ._scalars import JSON_SCALARS, TEXT_SCALARS, exactly, unchanged, unfrozen

_INTEGER_KEY = re.compile(r"0|-?[1-9][0-9]{0,99}")
_AS_PARSED = (str, int, float, bool)  # a parsed value of exactly the declared type needs no decoder
_PARSED_TYPES = {JSON_SCALARS[kind]: frozenset([kind]) for kind in _AS_PARSED}


class _Field(NamedTuple):
    """A decoder that is None selects the field's default."""

    key: str
    argument: str
    present: Decoder
    null: Decoder | None
    absent: Decoder | None
    as_parsed: type | None = None


def _missing(_value: object) -> None:
    raise MismatchError("missing")


def _or_empty(kind: type, value: object) -> Any:
    """Go encodes an empty slice or map as null."""
    return kind() if value is None else exactly(kind, value)


def _choice(options: Sequence[Any], value: object) -> Any:
    plain = [option.value if isinstance(option, enum.Enum) else option for option in options]
    for option, written in zip(options, plain, strict=True):
        if written == value and isinstance(written, bool) == isinstance(value, bool):
            return option
    raise expected("one of " + ", ".join(json.dumps(one, default=str) for one in plain), value)


def _refuse_twin(decoded: object, other: Decoder, value: object) -> None:
    try:
        twin = other(value)
    except MismatchError:
        return
    if type(twin) is not type(decoded):
        names = f"{type(decoded).__name__} and {type(twin).__name__}"
        raise MismatchError(f"it fits both {names}; give each a Literal field that tells them apart")


def _union(members: list[tuple[Decoder, frozenset[str] | None]], unknown: Callable[..., int], value: object) -> Any:
    """Records that know more of an object's keys come first, because the others would drop them."""
    if type(value) is dict and len(members) > 1:
        members = sorted(members, key=lambda member: 0 if member[1] is None else unknown(value, member[1]))
    errors = []
    for decode, keys in members:
        try:
            decoded = decode(value)
        except MismatchError as error:
            errors.append(error)
            continue
        for other, same in members:
            if other is not decode and keys is not None and same == keys:
                _refuse_twin(decoded, other, value)
        return decoded
    raise max(errors, key=lambda error: len(error.path))


def _tuple(members: list[Decoder], value: Any) -> tuple[Any, ...]:
    if len(exactly(list, value)) != len(members):
        raise MismatchError(f"expected {len(members)} items, got {len(value)}")
    return tuple([at(index, decode, value[index]) for index, decode in enumerate(members)])


def _are_decoded(item: Decoder, values: Iterable[object]) -> bool:
    return item is unchanged or (item in _PARSED_TYPES and _PARSED_TYPES[item].issuperset(map(type, values)))


def _list(item: Decoder, value: object) -> list[Any]:
    if type(value) is list and _are_decoded(item, value):
        return value.copy()
    return [at(index, item, one) for index, one in enumerate(_or_empty(list, value))]


def _text_map(item: Decoder, value: object) -> dict[str, Any]:
    if type(value) is dict and _are_decoded(item, value.values()):
        return value.copy()
    return {key: at(key, item, one) for key, one in _or_empty(dict, value).items()}


def _set(kind: type, item: Decoder, value: object) -> Any:
    return _build(kind, _list(item, value))


def _key(decode: Decoder, text: str) -> Any:
    try:
        return decode(text)
    except MismatchError:
        if not _INTEGER_KEY.fullmatch(text):
            raise
    return decode(int(text))


def _map(key: Decoder, item: Decoder, value: object) -> dict[Any, Any]:
    given = _or_empty(dict, value)
    decoded = {at(text, key, text): at(text, item, one) for text, one in given.items()}
    if len(decoded) < len(given):
        raise MismatchError("two keys have the same value")
    return decoded


def _build(make: Callable[..., Any], /, *positional: object, **named: object) -> Any:
    try:
        return make(*positional, **named)
    except (TypeError, ValueError) as error:  # from __post_init__ or a validator
        raise _models.from_validation(error) from None


def _arguments(fields: list[_Field], value: Any) -> dict[str, Any]:
    exactly(dict, value)
    arguments = {}
    for key, argument, present, null, absent, as_parsed in fields:
        if type(item := value.get(key)) is as_parsed:
            arguments[argument] = item
        elif chosen := absent if key not in value else null if value[key] is None else present:
            try:
                arguments[argument] = chosen(item)
            except MismatchError as error:
                error.under(key)
                raise
    return arguments


def _record_keys(declared: Any) -> frozenset[str] | None:
    record = typing.get_origin(declared) or declared
    if _annotations.is_model(record):
        return frozenset(field.written for field in _models.model_fields(record) or ()) or None
    is_record = _annotations.is_dataclass(record) or _annotations.is_typed_dict(record)
    return frozenset(_annotations.field_hints(record)) if is_record else None


class Compiler:
    """Compiles one annotation. Errors: TypeError (an unsupported type), NameError (an unresolved one)."""

    def __init__(self) -> None:
        self._named: dict[Any, Decoder] = {}
        #: Whether it met a type that services decode only with `typed=True`.
        self.extended = False

    def compile(self, declared: Any) -> Decoder:
        declared = types.NoneType if declared is None else _annotations.qualifiers(declared)[0]
        origin, arguments = typing.get_origin(declared) or declared, typing.get_args(declared)
        if origin in JSON_SCALARS:
            return JSON_SCALARS[origin]
        if origin in _annotations.UNIONS:
            return self._union(arguments)
        if origin is Literal or isinstance(declared, enum.EnumType):
            return partial(_choice, arguments or list(declared))
        if origin is tuple and arguments and arguments[-1] is not ...:
            return partial(_tuple, [self.compile(one) for one in arguments])
        if origin in _annotations.LISTS:
            items = partial(_list, self.compile(arguments[0] if arguments else Any))
            return (lambda value: tuple(items(value))) if origin is tuple else items
        if origin in _annotations.MAPS and arguments[:1] in ((), (str,)):
            return partial(_text_map, self.compile(arguments[1] if arguments else Any))
        if _annotations.is_dataclass(declared):
            return self._once(declared, self._dataclass)
        self.extended = True
        return self._compile_extended(declared, origin, arguments)

    def _compile_extended(self, declared: Any, origin: Any, arguments: tuple[Any, ...]) -> Decoder:
        if scalar := TEXT_SCALARS.get(unfrozen(origin)):
            return scalar
        if origin in _annotations.SETS:
            return partial(_set, frozenset if origin is frozenset else set, self.compile((*arguments, Any)[0]))
        if origin in _annotations.MAPS:
            return partial(_map, partial(_key, self.compile(arguments[0])), self.compile(arguments[1]))
        if isinstance(declared, TypeVar):
            return unchanged
        if isinstance(declared, NewType):
            return self.compile(declared.__supertype__)
        if _annotations.is_alias(origin):
            return self._once(declared, lambda alias: self.compile(_annotations.alias_value(alias)))
        for recognises, make in (
            (_annotations.is_dataclass, self._dataclass),
            (_annotations.is_typed_dict, self._typed_dict),
            (_annotations.is_named_tuple, self._named_tuple),
            (_annotations.is_model, self._model),
        ):
            if recognises(origin):
                return self._once(declared, make)
        if _annotations.is_protobuf(origin):
            remedy = "declare bytes and call its FromString(), or use its stubs with aspen.grpc"
            raise TypeError(f"cannot decode {origin.__name__}, a protobuf message; {remedy}")
        supported = "a dataclass, a TypedDict, a pydantic model or another type of docs/concepts/payloads.md"
        raise TypeError(f"cannot decode {declared!r}; use {supported}")

    def _once(self, declared: Any, make: Callable[[Any], Decoder]) -> Decoder:
        """For a named type, which may refer to itself."""
        if declared not in self._named:
            self._named[declared] = lambda value: self._named[declared](value)
            self._named[declared] = make(declared)
        return self._named[declared]

    def _union(self, arguments: tuple[Any, ...]) -> Decoder:
        # A number keeps its kind if the union has it.
        exact = {kind for kind in (int, float, types.NoneType) if kind in arguments}
        members = [(self.compile(one), _record_keys(one)) for one in arguments if one is not types.NoneType]
        return lambda value: value if type(value) in exact else _union(members, self._count_unknown, value)

    def _count_unknown(self, value: dict[str, Any], keys: frozenset[str]) -> int:
        return len(value.keys() - keys)

    def _field(self, key: str, argument: str, hint: Any, has_default: bool) -> _Field:
        present, optional = self.compile(hint), _annotations.takes_none(hint)
        null = None if has_default and not optional else present
        absent = None if has_default else present if optional else _missing
        return _Field(key, argument, present, null, absent, hint if hint in _AS_PARSED else None)

    def _dataclass(self, declared: Any) -> Decoder:
        record, hints = typing.get_origin(declared) or declared, _annotations.field_hints(declared)
        fields = []
        for field in dataclasses.fields(record):
            if field.init:
                required = field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING
                fields.append(self._field(field.name, field.name, hints[field.name], not required))
        return lambda value: _build(record, **_arguments(fields, value))

    def _typed_dict(self, declared: Any) -> Decoder:
        record, fields = typing.get_origin(declared) or declared, []
        for name, hint in _annotations.field_hints(declared).items():
            # __required_keys__ misses the marks inside annotations that are strings.
            marks = _annotations.qualifiers(hint)[1]
            required = "Required" in marks or ("NotRequired" not in marks and name in record.__required_keys__)
            fields.append(self._field(name, name, hint, not required))
        return partial(_arguments, fields)

    def _named_tuple(self, declared: Any) -> Decoder:
        record, hints = typing.get_origin(declared) or declared, _annotations.field_hints(declared)
        members = [self.compile(hints.get(name, Any)) for name in record._fields]
        return lambda value: record(*_tuple(members, value))

    def _model(self, model: Any) -> Decoder:
        described = _models.model_fields(model)
        if described is None:
            return lambda value: _build(model.model_validate_json, _as_json(value))
        if model.__pydantic_root_model__:
            root = self.compile(described[0].hint)
            return lambda value: _build(model.model_validate, root(value))
        fields = [
            self._field(one.written, one.read, one.hint, one.has_default)
            if one.standard
            else _Field(one.written, one.read, unchanged, unchanged, None)
            for one in described
        ]
        # A key that only validation knows, such as a validation_alias, stands for the field too.
        written = {one.read: one.written for one in described} | {one.written: one.written for one in described}
        if model.model_config.get("populate_by_name") or model.model_config.get("validate_by_name"):
            written = {one.name: one.written for one in described} | written

        # A strict model takes the JSON form of pydantic's own types only from JSON text.
        validate = partial(model.model_validate, strict=None if all(one.standard for one in described) else False)
        make = self._model_maker(model, partial(_build, validate), described)
        keys = frozenset(one.written for one in described)

        def decode(value: Any) -> Any:
            if keys.issuperset(exactly(dict, value)):
                return make(_arguments(fields, value))
            known = {written[key]: item for key, item in value.items() if key in written}
            extra = {key: item for key, item in value.items() if key not in written}
            return make(extra | _arguments(fields, known))

        return decode

    def _model_maker(self, model: type, make: Decoder, fields: Iterable[_models.ModelField]) -> Decoder:
        """Lets a subclass wrap the step from a model's decoded fields to the model."""
        return make


def _as_json(value: object) -> str:
    if isinstance(value, bytes):
        raise expected("JSON", value)
    return json.dumps(value)
