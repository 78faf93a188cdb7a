"""What the names and the code of a class suggest about its state."""

from __future__ import annotations

import inspect
import re
from typing import Any

from ..._payload._annotations import is_model, own_annotations
from .._attributes import MUTABLE, attributes, is_mutable, layout_of

_SHARED_MARK = re.compile(r"\b(ClassVar|Final)\b")  # by name, because the annotations need not resolve


def has_hooks(record: Any) -> bool:
    """Whether making the dataclass or model may check or change its fields."""
    if is_model(record) or hasattr(record, "__post_init__"):
        return True
    return has_own_init(record) or not (record.__dataclass_params__.frozen or record.__setattr__ is object.__setattr__)


def has_own_init(record: Any) -> bool:
    """Whether `__init__` is not the one that `dataclass` generates."""
    return getattr(getattr(record.__init__, "__code__", None), "co_filename", "") != "<string>"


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


def parts(value: Any, found: set[int]) -> set[int]:
    """Adds the ids of the containers and records in `value`."""
    if is_mutable(value) and id(value) not in found:
        found.add(id(value))
        held = value if isinstance(value, (*MUTABLE, tuple)) else attributes(value, layout_of(value.__class__))
        for item in held.values() if isinstance(held, dict) else held:
            parts(item, found)
    return found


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
