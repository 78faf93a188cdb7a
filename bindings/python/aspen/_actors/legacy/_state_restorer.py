"""Which values a loaded record has where its constructor and the stored state disagree."""

from __future__ import annotations

import contextlib
from typing import Any

from ..._payload._encoder import _LEAVES, to_plain
from ..._payload._faults import Decoder, MismatchError
from .._attributes import put, unshared
from ._class_code import parts
from ._derived import Derivations
from ._state_rules import StateRules

_COPIED = frozenset((list, dict, set))


class Constructor:
    """Makes a record from its arguments. `names` leads from an argument to its attribute."""

    def __init__(self, make: Decoder, names: dict[str, str]) -> None:
        self.make, self.names = make, names

    def repeat(self, built: Any, arguments: dict[str, Any]) -> Any:
        """Runs the hooks on their own results. None if they refuse those."""
        try:
            return self.make(unshared(arguments | {key: getattr(built, name) for key, name in self.names.items()}))
        except Exception:
            return None


def _have_same_json(left: Any, right: Any) -> bool:
    try:
        return bool(to_plain(left, declared=True) == to_plain(right, declared=True))
    except MismatchError:
        return True  # the hook has converted it to a type of its own


class ConstructedValues:
    """The constructor's, as in a payload."""

    def build(self, constructor: Constructor, arguments: dict[str, Any]) -> Any:
        return constructor.make(arguments)

    def restore(
        self, built: Any, decoders: dict[str, Decoder], state: dict[str, Any], constructor: Constructor | None
    ) -> None:
        """For the attributes that the constructor does not take."""


class StoredValues(ConstructedValues):
    """The stored ones, because the hooks have run on them before."""

    def build(self, constructor: Constructor, arguments: dict[str, Any]) -> Any:
        given = arguments.copy()
        for argument, value in arguments.items():
            if type(value) in _COPIED:
                given[argument] = value.copy()
        built = constructor.make(given)
        if getattr(built, "__dict__", None) == arguments:
            return built
        changed = {}
        for argument, name in constructor.names.items():
            if argument in arguments and (now := getattr(built, name)) != (stored := arguments[argument]):
                if not _have_same_json(now, stored):
                    changed[name] = stored
        if changed:
            self._put(built, changed, constructor, arguments)
        return built

    def restore(
        self, built: Any, decoders: dict[str, Decoder], state: dict[str, Any], constructor: Constructor | None
    ) -> None:
        stored = {}
        for name, decode in decoders.items():
            if name in state:
                with contextlib.suppress(Exception):  # earlier releases stored these unchecked, and never read them
                    stored[name], now = decode(state[name]), getattr(built, name, None)
                    if type(now) is not type(stored[name]) and type(now) not in _LEAVES:
                        if to_plain(now) == state[name]:  # such as the constructor's tuple in a field of type Any
                            del stored[name]
        if stored:
            self._put(built, stored, constructor, {})

    def _put(
        self, built: Any, stored: dict[str, Any], constructor: Constructor | None, arguments: dict[str, Any]
    ) -> None:
        for name, value in stored.items():
            try:
                put(built, name, value)
            except (AttributeError, TypeError):  # a property, or a class with slots
                continue


class DerivedValues(StoredValues):
    """The stored ones, except where a hook derives or normalises a value, and its second run agrees."""

    def __init__(self, derivations: Derivations, rules: StateRules) -> None:
        self._derivations, self._rules = derivations, rules

    def _put(
        self, built: Any, stored: dict[str, Any], constructor: Constructor | None, arguments: dict[str, Any]
    ) -> None:
        record, second, kept = type(built), None, {}
        if not (arguments or self._rules.warns_of_conflict or self._derivations.computed(record)):
            return super()._put(built, stored, constructor, arguments)
        for name, value in stored.items():
            now = getattr(built, name, None)
            if type(now) is not type(value) or now != value:
                if constructor is not None and (
                    self._derivations.is_derived(record, name, now)
                    or (arguments and self._derivations.is_normalised(record, name, value, now))
                ):
                    second = constructor.repeat(built, arguments) if second is None else second
                    if second is not None and getattr(second, name, None) == now:
                        self._rules.note_derived(record, name)
                        continue
                self._rules.note_kept(record, name)
            elif constructor is not None and self._is_index(built, name, constructor):
                continue
            kept[name] = value
        super()._put(built, kept, constructor, arguments)

    def _is_index(self, built: Any, name: str, constructor: Constructor) -> bool:
        """Whether a hook has made the value from objects of other fields. The stored copy would not share them."""
        if name not in self._derivations.computed(type(built)) or name in self._derivations.methods.assigned:
            return False
        others = [getattr(built, other, None) for other in constructor.names.values() if other != name]
        return bool(own := parts(getattr(built, name, None), set())) and not own.isdisjoint(parts(others, set()))
