"""Decodes a state. Unlike a payload, a record can get back what its constructor does not take, or changes."""

from __future__ import annotations

import dataclasses
import typing
from collections.abc import Iterable
from functools import partial
from typing import Any

from ..._payload import _annotations, _models
from ..._payload._decoder import _arguments
from ..._payload._faults import Decoder
from ..._payload._scalars import exactly, unchanged
from .._attributes import attributes, layout_of
from .._model_keys import private_hint, read_keys, validation_keys, written_keys
from .._names import Names
from .._special_maps import special_maps, with_maps
from .._state_reader import RespellingCompiler
from .._unknown_fields import note_unknown
from ._class_code import class_defaults, has_hooks
from ._state_restorer import ConstructedValues, Constructor


def takes_attributes(model: Any) -> bool:
    """Whether every host would load the model with keys that it does not declare."""
    return not model.__pydantic_root_model__ and model.model_config.get("extra") != "forbid"


class StateReader(RespellingCompiler):
    def __init__(self, restorer: ConstructedValues) -> None:
        super().__init__()
        self._restorer = restorer
        #: The dataclasses and models that it has met.
        self.records: dict[type, None] = {}
        self._model_constructors: dict[type, Constructor] = {}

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
        maps = special_maps((one.name, hints[one.name], one.default_factory) for one in dataclasses.fields(record))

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
            return with_maps(built, maps) if maps else built

        return decode

    def _model_maker(self, model: type, make: Decoder, fields: Iterable[_models.ModelField]) -> Decoder:
        self._model_constructors[model] = Constructor(make, {one.read: one.name for one in fields if one.standard})
        return partial(self._restorer.build, self._model_constructors[model])

    def _model(self, model: Any) -> Decoder:
        self.records[model] = None
        decode = super()._model(model)
        if model.__pydantic_root_model__:
            return decode
        private = {name: self._lenient(private_hint(model, name)) for name in model.__private_attributes__}
        names = Names((*written_keys(model).values(), *private))
        computed = (one.alias or name for name, one in model.model_computed_fields.items())
        known = {*names.exact, *read_keys(model), *computed}
        # A model that converts itself may have read any key.
        keeps_unknown = _models.model_fields(model) is not None
        renamed = validation_keys(model) if _models.model_fields(model) is None else {}
        maps = special_maps((name, one.annotation, one.default_factory) for name, one in model.model_fields.items())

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
            return with_maps(built, maps)

        return read
