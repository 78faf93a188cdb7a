"""Decodes a state. Unlike in a payload, a record gets its stored values without running its constructor."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import partial
from typing import Any

from .._payload import _annotations, _models
from .._payload._decoder import _AS_PARSED, Compiler, _build
from .._payload._faults import Decoder, MismatchError
from .._payload._scalars import exactly
from ._attributes import unshared
from ._declared import TRANSIENT_REMEDY, Declared, Field, declared_by
from ._model_keys import read_keys, validation_keys, written_keys
from ._names import Names, fold
from ._special_maps import with_maps
from ._unknown_fields import note_unknown


class RespellingCompiler(Compiler):
    """Matches keys by the rule for names, and notes a TypedDict's unknown keys."""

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


class StateReader(RespellingCompiler):
    def _dataclass(self, declared: Any) -> Decoder:
        return RecordReader(declared_by(declared), self).read

    def _model(self, model: Any) -> Decoder:
        return self._dataclass(model)


class RecordReader:
    """Errors: TypeError (an unsupported type), and MismatchError from `read`.

    `new_actor` is given for the actor itself, whose transient fields are left to the caller.
    """

    def __init__(self, declared: Declared, compiler: Compiler, new_actor: Callable[[], Any] | None = None) -> None:
        self._declared, cls = declared, declared.cls
        self._new_actor = new_actor
        self._transient = {} if new_actor else declared.transient
        self._fields = [
            (one.name, one.key, one.hint if one.hint in _AS_PARSED else None, self._compile(compiler, one))
            for one in declared.fields
        ]
        converted = [written_keys(cls)[name] for name in declared.converted]
        #: The keys of the stored fields.
        self.names = Names((*(one.key for one in declared.fields), *converted))
        self._known = {*self.names.exact, *declared.transient, *read_keys(cls)}
        self._model_fields = _models.model_fields(cls) if declared.layout.is_model else ()
        #: Whether it is a model that pydantic converts as a whole, to any keys or to no object.
        self.is_opaque = self._model_fields is None
        self._is_simple = declared.is_provable and not (self._transient or self.is_opaque)

    def _compile(self, compiler: Compiler, field: Field) -> Decoder:
        try:
            return compiler.compile(field.hint)
        except TypeError as error:
            raise TypeError(f"the field {field.name!r}: {error}, or {TRANSIENT_REMEDY}") from None

    def read(self, value: Any) -> Any:
        if self._is_simple and type(value) is dict and value.keys() == self.names.exact:
            values = self._decode(value)
            return self._declared.make(values) if len(values) == len(value) else self._complete(values, value)
        if self.is_opaque:
            return self._complete(self._decode(value) if type(value) is dict else {}, value)
        if self._declared.is_root:
            value = {"root": value}
        value = self.names.respell(exactly(dict, value))
        for field in self._model_fields or ():  # a key that only validation knows stands for the field too
            if field.written not in value and (given := value.keys() & {field.read, field.name} & self._known):
                value = value | {field.written: value[min(given)]}
        return self._complete(self._decode(value), value)

    def _decode(self, value: dict[str, Any]) -> dict[str, Any]:
        values = {}
        for name, key, as_parsed, decode in self._fields:
            if type(item := value.get(key)) is as_parsed:
                values[name] = item
            elif key in value:
                try:
                    values[name] = decode(item)
                except MismatchError as error:
                    if item is not None:  # as in a payload, a null that the type lacks selects the default
                        raise error.under(key) from None
        return values

    def _complete(self, values: dict[str, Any], value: Any) -> Any:
        """Adds the fields that the state lacks, that pydantic converts, or that are transient."""
        declared, constructed = self._declared, None
        lacking = [*declared.converted, *(one.name for one in declared.fields if one.name not in values)]
        if lacking:
            constructed = self._construct(unshared(values), value)
            values |= {name: unshared(getattr(constructed, name)) for name in lacking if hasattr(constructed, name)}
        made = declared.make(values | {name: factory() for name, factory in self._transient.items()})
        if declared.takes_extra and self.is_opaque:
            made.model_extra.update(getattr(constructed, "model_extra", {}))
        elif declared.takes_extra:
            made.model_extra.update({key: item for key, item in value.items() if key not in self._known})
        elif not self.is_opaque:
            note_unknown(made, value, self._known)
        return with_maps(made, declared.maps)

    def _construct(self, values: dict[str, Any], value: Any) -> Any:
        """A new object. A nested record's constructor gets the stored values that it takes."""
        if self._declared.layout.is_model:
            return self._validate(values, value)
        if self._new_actor:
            return self._new_actor()
        arguments: dict[str, Any] = {}
        parameters = _annotations.signature(self._declared.cls).parameters
        for field in self._declared.fields:
            if field.name in parameters and field.name in values:
                arguments[field.name] = values[field.name]
            elif field.name in parameters and parameters[field.name].default is parameters[field.name].empty:
                if not _annotations.takes_none(field.hint):
                    raise MismatchError("missing").under(field.key)
                arguments[field.name] = None
        return _build(self._declared.cls, **arguments)

    def _validate(self, values: dict[str, Any], value: Any) -> Any:
        model = self._declared.cls
        if self._model_fields is None:
            if type(value) is dict:
                renamed = validation_keys(model)
                value = {renamed.get(key, key): item for key, item in value.items() if key not in values}
            return _build(model.model_validate_json, json.dumps(value))
        given = {}
        for one in self._model_fields:
            if one.name in values or (one.written in value and not one.standard):
                given[one.read] = values.get(one.name, value[one.written])
            elif not one.has_default and _annotations.takes_none(one.hint):
                given[one.read] = None
        validate = partial(model.model_validate, strict=False)
        return _build(validate, given.get("root") if self._declared.is_root else given)
