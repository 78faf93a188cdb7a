"""Fields that are declared and not stored.

One descriptor serves every kind of class. A dataclass and a pydantic model read it from the class, and get a
`dataclasses.Field`. attrs takes it as a `Factory`. In a plain class, the first read makes the value.
"""

from __future__ import annotations

import dataclasses
import sys
from collections.abc import Callable
from typing import Any, TypeVar, cast

T = TypeVar("T")


class _Transient:
    def __init__(self, factory: Callable[[], object]) -> None:
        self.factory, self.takes_self = factory, False  # the names of attrs
        self._name = ""

    def make(self) -> object:
        return self.factory()

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __deepcopy__(self, copies: object) -> _Transient:
        return self  # pydantic copies the default of a private attribute

    def __get__(self, instance: Any, owner: type | None = None) -> Any:
        if instance is None:
            for_pydantic = {"exclude": True}
            return dataclasses.field(
                default_factory=self.make, init=False, repr=False, compare=False, metadata=for_pydantic
            )
        is_private = self._name in getattr(type(instance), "__private_attributes__", ())
        held = instance.__pydantic_private__ if is_private else vars(instance)
        if held.get(self._name, self) is self:
            held[self._name] = self.make()
        return held[self._name]


def transient(factory: Callable[[], T]) -> T:
    """Declares a field of an actor that is not stored, such as an index or a connection. It needs the 0.5 defaults.

        index: dict[str, int] = aspen.transient(dict)

    Each object starts with the result of `factory()`. The actor's `on_load(self)` then rebuilds the field.
    """
    if not callable(factory):
        raise TypeError(f"aspen.transient takes a function that makes the value, such as dict, not {factory!r:.40}")
    attrs_factory = getattr(sys.modules.get("attr"), "Factory", None)
    kind = type("_Transient", (_Transient, attrs_factory), {}) if attrs_factory else _Transient
    return cast(T, kind(factory))


def members_of(cls: type) -> dict[str, Any]:
    """The class's attributes, also inherited ones, without running descriptors."""
    return {name: member for base in reversed(cls.__mro__) for name, member in vars(base).items()}


def transient_fields(cls: Any) -> dict[str, Callable[[], object]]:
    """From their names to their factories."""
    defaults = members_of(cls)
    defaults |= {one.name: one.default for one in getattr(cls, "__attrs_attrs__", ())}
    defaults |= {name: one.default for name, one in getattr(cls, "__private_attributes__", {}).items()}
    fields = cls.model_fields if hasattr(cls, "__pydantic_root_model__") else getattr(cls, "__dataclass_fields__", {})
    defaults |= {name: getattr(one.default_factory, "__self__", None) for name, one in fields.items()}
    return {name: default.factory for name, default in defaults.items() if isinstance(default, _Transient)}
