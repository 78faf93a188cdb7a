"""The fields that an actor's class, or a record in its state, declares."""

from __future__ import annotations

import dataclasses
import functools
import inspect
import typing
from collections.abc import Callable, Iterator
from typing import Any, ClassVar, Final, NamedTuple

from .._payload import _annotations, _models
from ._attributes import MUTABLE, attributes, layout_of, put
from ._model_keys import private_hint
from ._special_maps import special_maps
from ._transient import members_of, transient_fields

TRANSIENT_REMEDY = "declare it with aspen.transient() and rebuild it in on_load()"


class Field(NamedTuple):
    name: str
    key: str
    """In the state."""
    hint: Any
    factory: Any
    """What makes its default, if anything."""


class Declared:
    """Describes a dataclass, an attrs class, a pydantic model or a class with annotations. Errors: NameError."""

    def __init__(self, declared: Any) -> None:
        cls: Any = typing.get_origin(declared) or declared
        self.cls, self.layout = cls, layout_of(cls)
        self.transient = transient_fields(cls)
        is_model = self.layout.is_model
        #: The stored fields that follow the payload rule.
        self.fields = [
            one for one in (_model_fields(cls) if is_model else _fields(declared)) if one.name not in self.transient
        ]
        own = {*(one.name for one in self.fields), *self.transient}
        #: A model's other fields, which pydantic converts or excludes.
        self.converted = [name for name in cls.model_fields if name not in own] if is_model else []
        #: All that an object may hold. Python sets `__orig_class__` on an object of a generic class.
        self.names = frozenset((*own, *self.converted, "__orig_class__"))
        self.is_root: bool = is_model and cls.__pydantic_root_model__
        self.takes_extra = is_model and cls.model_config.get("extra") == "allow"
        factories = [(one.name, one.hint, one.factory) for one in self.fields]
        for name in self.converted:
            factories.append((name, cls.model_fields[name].annotation, cls.model_fields[name].default_factory))
        self.maps = special_maps(factories)
        #: Whether an object is known to load again if its fields have exactly their declared types.
        self.is_provable = not (self.converted or self.maps or self.is_root or self.takes_extra)
        self._has_only_dict = bool(cls.__dictoffset__) and not (self.layout.slots or is_model)
        self.held_by: Callable[[Any], dict[str, Any]] = (
            vars if self._has_only_dict else functools.partial(attributes, layout=self.layout)
        )

    def make(self, values: dict[str, Any]) -> Any:
        """An object with these attributes. No constructor, validator or setter runs. It takes over `values`."""
        made = self.cls.__new__(self.cls)
        if self._has_only_dict:
            object.__setattr__(made, "__dict__", values)
        elif self.layout.is_model:
            private = {name: values.pop(name) for name in self.cls.__private_attributes__ if name in values}
            object.__setattr__(made, "__dict__", {one: values[one] for one in self.cls.model_fields if one in values})
            object.__setattr__(made, "__pydantic_fields_set__", set(values))
            if not self.is_root:
                object.__setattr__(made, "__pydantic_extra__", {} if self.takes_extra else None)
            if self.cls.__private_attributes__ or not self.is_root:
                object.__setattr__(made, "__pydantic_private__", private if self.cls.__private_attributes__ else None)
        else:
            for name, value in values.items():
                put(made, name, value)
        return made


declared_by: Callable[[Any], Declared] = functools.lru_cache(1024)(Declared)


def _is_class_variable(hint: Any) -> bool:
    hint = _annotations.qualifiers(hint)[0]
    return (typing.get_origin(hint) or hint) is ClassVar


def _fields(declared: Any) -> Iterator[Field]:
    cls: Any = typing.get_origin(declared) or declared
    hints = {name: Any if hint is Final else hint for name, hint in _annotations.field_hints(declared).items()}
    if dataclasses.is_dataclass(cls):
        factories: dict[str, Any] = {one.name: one.default_factory for one in dataclasses.fields(cls)}
    elif hasattr(cls, "__attrs_attrs__"):
        factories = {one.name: getattr(one.default, "factory", None) for one in cls.__attrs_attrs__}
    else:
        members = members_of(cls)
        factories = {
            name: functools.partial(members.get, name)
            for name, hint in hints.items()
            if not (_is_class_variable(hint) or isinstance(members.get(name), property))
        }
    return (Field(name, name, hints.get(name, Any), factory) for name, factory in factories.items())


def _model_fields(model: Any) -> Iterator[Field]:
    for one in _models.model_fields(model) or ():
        if one.standard and not one.excluded:
            yield Field(one.name, one.written, one.hint, model.model_fields[one.name].default_factory)
    for name, private in model.__private_attributes__.items():
        yield Field(name, name, private_hint(model, name), private.default_factory)


def check_members(declared: Declared) -> None:
    """Refuses what would hold an actor's data outside its fields. Errors: TypeError."""
    cls = declared.cls
    for name, member in members_of(cls).items():
        function = member.fget if isinstance(member, property) else member
        if isinstance(member, functools.cached_property) or hasattr(function, "cache_clear"):
            raise TypeError(f"{name!r} is a cache, which is not stored; compute it at each use, or {TRANSIENT_REMEDY}")
        if isinstance(member, MUTABLE) and not (declared.layout.is_model or name[:2] == "__" or name in declared.names):
            if not _is_class_variable(_annotations.field_hints(cls).get(name)):
                raise TypeError(f"all actors would share {name!r}; declare it as a field, or annotate it as a ClassVar")
    if inspect.iscoroutinefunction(getattr(cls, "on_load", None)):
        raise TypeError("on_load is async; define it with a plain def, and await in the methods")
