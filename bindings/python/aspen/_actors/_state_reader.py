"""Decodes a state. Unlike a payload, a record can get back what its constructor does not take, or changes."""

from __future__ import annotations

import contextlib
import dataclasses
import typing
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterable
from functools import partial
from typing import Any

from .._payload import _annotations, _models
from .._payload._decoder import Compiler, _arguments
from .._payload._faults import Decoder
from .._payload._scalars import exactly, unchanged
from ._attributes import attributes, class_defaults, has_hooks, layout_of, put
from ._names import Names, fold
from ._state_restorer import ConstructedValues, Constructor
from ._unknown_fields import note_unknown

_SPECIAL_MAPS = (defaultdict, Counter, OrderedDict)


def written_keys(record: Any) -> dict[str, str]:
    """From each field of a dataclass or a model to its key in the state."""
    if _annotations.is_model(record):
        return {name: field.serialization_alias or name for name, field in record.model_fields.items()}
    return {name: name for name in layout_of(record).fields}


def read_keys(record: Any) -> set[str]:
    """Keys that a model reads in place of those that it writes."""
    if not _annotations.is_model(record):
        return set()
    by_name = record.model_config.get("populate_by_name") or record.model_config.get("validate_by_name")
    return {key for name in record.model_fields for key in _accepted(record, name) + [name] * bool(by_name)}


def _accepted(model: Any, name: str) -> list[str]:
    alias = model.model_config.get("validate_by_alias", True) and model.model_fields[name].validation_alias
    return [one for one in getattr(alias, "choices", [alias or name]) if isinstance(one, str)]


def takes_attributes(model: Any) -> bool:
    """Whether every host would load the model with keys that it does not declare."""
    return not model.__pydantic_root_model__ and model.model_config.get("extra") != "forbid"


class StateReader(Compiler):
    def __init__(self, restorer: ConstructedValues) -> None:
        super().__init__()
        self._restorer = restorer
        #: The dataclasses and models that it has met.
        self.records: dict[type, None] = {}
        self._model_constructors: dict[type, Constructor] = {}

    def _count_unknown(self, value: dict[str, Any], keys: frozenset[str]) -> int:
        return 0 if keys.issuperset(value) else len(set(map(fold, value)) - set(map(fold, keys)))

    def _typed_dict(self, declared: Any) -> Decoder:
        decode, names = super()._typed_dict(declared), Names(_annotations.field_hints(declared))

        def read(value: Any) -> Any:
            built = decode(value := names.respell(exactly(dict, value)))
            if not names.exact.issuperset(value):
                note_unknown(built, value, names.exact)
            return built

        return read

    def _lenient(self, hint: Any) -> Decoder:
        """For what the constructor does not take. Its type need not be one of the payload rule."""
        before = dict(self._named)
        try:
            return self.compile(hint)
        except (NameError, TypeError):
            self._named = before
            return unchanged

    def _dataclass(self, declared: Any) -> Decoder:
        record, hints = typing.get_origin(declared) or declared, _annotations.field_hints(declared)
        parameters = _annotations.signature(record).parameters
        takes_any = any(one.kind is one.VAR_KEYWORD for one in parameters.values())
        fields, late = [], {}
        for field in dataclasses.fields(record):
            if field.init and (takes_any or field.name in parameters):
                required = field.default is dataclasses.MISSING and field.default_factory is dataclasses.MISSING
                fields.append(self._field(field.name, field.name, hints[field.name], not required))
            else:
                late[field.name] = self._lenient(hints[field.name])
        names, defaults = Names(layout_of(record).fields), class_defaults(record)
        maps = _special_maps((one.name, hints[one.name], one.default_factory) for one in dataclasses.fields(record))

        def make(arguments: dict[str, Any]) -> Any:
            try:
                return record(**arguments)
            except (TypeError, ValueError) as error:
                raise _models.from_validation(error) from None

        self.records[record] = None
        constructor = Constructor(make, {one.key: one.key for one in fields})
        build = partial(self._restorer.build, constructor) if has_hooks(record) else make

        def decode(value: Any) -> Any:
            if type(value) is dict and names.exact.issuperset(value):
                built = build(_arguments(fields, value))
            else:
                built = build(_arguments(fields, names.respell(exactly(dict, value))))
                others = attributes(built, layout_of(record)).keys() - layout_of(record).declared | set(defaults)
                value = Names(names.exact | others).respell(value)
                self._restorer.restore(built, dict.fromkeys(others, unchanged), value, constructor)
                note_unknown(built, value, names.exact | others)
            if late:
                self._restorer.restore(built, late, value, constructor)
            return _with_maps(built, maps) if maps else built

        return decode

    def _model_maker(self, model: type, make: Decoder, fields: Iterable[_models.ModelField]) -> Decoder:
        self._model_constructors[model] = Constructor(make, {one.read: one.name for one in fields if one.standard})
        return partial(self._restorer.build, self._model_constructors[model])

    def _model(self, model: Any) -> Decoder:
        self.records[model] = None
        decode = super()._model(model)
        if model.__pydantic_root_model__:
            return decode
        private = {name: self._lenient(_private_hint(model, name)) for name in model.__private_attributes__}
        names = Names((*written_keys(model).values(), *private))
        computed = (one.alias or name for name, one in model.model_computed_fields.items())
        known = {*names.exact, *read_keys(model), *computed}
        # A model that converts itself may have read any key.
        keeps_unknown = _models.model_fields(model) is not None
        renamed = _validation_keys(model) if _models.model_fields(model) is None else {}
        maps = _special_maps((name, one.annotation, one.default_factory) for name, one in model.model_fields.items())

        def read(value: Any) -> Any:
            if type(value) is not dict:  # a model may convert itself to anything
                return decode(value)
            if names.exact.issuperset(value):
                return build(value)
            built = build(value := names.respell(value))
            if keeps_unknown:
                note_unknown(built, value, {*known, *(getattr(built, "model_extra", None) or ())})
            return built

        def build(value: dict[str, Any]) -> Any:
            if not (private or renamed or maps):
                return decode(value)
            built = decode({renamed.get(key, key): item for key, item in value.items() if key not in private})
            self._restorer.restore(built, private, value, self._model_constructors.get(model))
            return _with_maps(built, maps)

        return read


def _special_maps(fields: Iterable[tuple[str, Any, Any]]) -> dict[str, Any]:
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


def _with_maps(record: Any, maps: dict[str, Any]) -> Any:
    for name, default in maps.items():
        put(record, name, _like(default, getattr(record, name)))
    return record


def _private_hint(model: Any, name: str) -> Any:
    for base in model.__mro__:
        if name in (hints := _annotations.own_annotations(base)):
            holder = type("Holder", (), {"__annotations__": {name: hints[name]}, "__module__": base.__module__})
            with contextlib.suppress(NameError):
                return typing.get_type_hints(holder)[name]
    return Any


def _validation_keys(model: Any) -> dict[str, str]:
    """For a model that converts itself: from a key that it writes, but would not read, to one that it reads."""
    renamed = {}
    for name, written in written_keys(model).items():
        if (read := _accepted(model, name)) and written not in read:
            renamed[written] = read[0]
    return renamed
