"""Finds the mutable objects that a state holds twice.

JSON stores a copy for each place, so after a load a change through one place would no longer show in the other.
"""

from __future__ import annotations

import gc
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from .._payload._encoder import _LEAVES, DEPTH_MAX
from ._attributes import MUTABLE, attributes, layout_of

#: Whether an attribute of a record, given by the record's class, its name and its value, comes from the stored state.
IsStored = Callable[[Any, str, object], bool]

#: The place of the container or None, the step from it, and the class and name of the innermost attribute.
Place = tuple[Any, Any, tuple[type, str]]


class Alias(NamedTuple):
    first: Place
    second: Place

    @property
    def field(self) -> str:
        kind, name = self.second[2]
        return f"{kind.__name__}.{name}"

    def __str__(self) -> str:
        remedy = "store it once and refer to it by a key, or store a copy"
        return f"{_path(self.first)} and {_path(self.second)} are one object, and would load as two; {remedy}"

    def is_split_in(self, loaded: object) -> bool:
        one, other = _value_at(self.first, loaded), _value_at(self.second, loaded)
        return one is not other and type(one) not in _LEAVES and type(other) not in _LEAVES


class _Attribute(str):
    """A step that is no key or index."""


def _path(place: Place) -> str:
    parent, step, _ = place
    if parent is None:
        return str(step)
    return _path(parent) + (f".{step}" if isinstance(step, _Attribute) else f"[{step!r:.40}]")


def _value_at(place: Place, root: Any) -> Any:
    parent, step, _ = place
    holder = root if parent is None else _value_at(parent, root)
    try:
        return getattr(holder, step) if isinstance(step, _Attribute) else holder[step]
    except (AttributeError, LookupError, TypeError):
        return None


def _is_frozen(kind: Any) -> bool:
    if not (layout := layout_of(kind)).is_record:
        return issubclass(kind, tuple)
    return bool(kind.model_config.get("frozen") if layout.is_model else kind.__dataclass_params__.frozen)


class _Holders(dict[type, bool]):
    """Whether a type is a container or a record."""

    def __missing__(self, kind: Any) -> bool:
        holds = self[kind] = issubclass(kind, (*MUTABLE, tuple)) or layout_of(kind).is_record
        return holds


class AliasFinder:
    """Serves the saves of one kind."""

    def __init__(self) -> None:
        self._holders = _Holders()

    def may_have_any(self, values: Iterable[object]) -> bool:
        """The quick test, which also counts parts that are not stored. The collector lists a whole level at once."""
        holders, seen, count = self._holders, set[int](), 0
        while level := [value for value in values if holders[type(value)]]:
            ids = [id(value) for value in level if type(value) is not tuple]
            seen.update(ids)
            if len(seen) < (count := count + len(ids)):
                return True
            values = gc.get_referents(*level)
        return False

    def find(self, actor: object, is_stored: IsStored) -> list[Alias]:
        holders, found = self._holders, []
        seen: dict[int, Place] = {}

        def visit(value: Any, place: Place, depth_left: int) -> None:
            first = seen.setdefault(id(value), place)
            if first is not place and not _is_frozen(type(value)):
                found.append(Alias(first, place))
            elif depth_left:
                for item, inner in members(value, place):
                    visit(item, inner, depth_left - 1)

        def members(value: Any, place: Place | None) -> Iterator[tuple[object, Place]]:
            kind: Any = type(value)
            if place is None or layout_of(kind).is_record:
                extra = getattr(value, "__pydantic_extra__", None) or {}
                for name, item in (attributes(value, layout_of(kind)) | extra).items():
                    if holders[type(item)] and (name in extra or is_stored(kind, name, item)):
                        yield item, (place, _Attribute(name), (kind, name))
            elif isinstance(value, (dict, list, tuple, deque)):
                for step, item in value.items() if isinstance(value, dict) else enumerate(value):
                    if holders[type(item)]:
                        yield item, (place, step, place[2])

        for item, place in members(actor, None):
            visit(item, place, DEPTH_MAX)
        return found
