"""A new record that replaces a loaded one inherits its unknown fields if it looks like a copy."""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from typing import Any

from .._unknown_fields import UnknownFields

#: By the id of a JSON object: that object, and the record or map from which it was written.
Sources = dict[int, tuple[object, object]]


class FieldMerger:
    """Adds unknown fields to the JSON of one save, by pairing its parts with the JSON of the loaded state."""

    def __init__(self, unknown: UnknownFields, before: Sources, after: Sources) -> None:
        self._unknown, self._before, self._after = unknown, before, after
        self._loaded = {id(record): plain for plain, record in before.values()}
        self._saved = {id(record) for _, record in after.values()}
        self._unplaced = unknown.keys() & self._loaded.keys()
        self._unpaired: set[type] = set()
        #: The classes and fields that went to a different record, which may be no copy.
        self.guessed: set[tuple[str, str]] = set()

    def lost(self) -> set[tuple[str, str]]:
        """The classes and fields of records that are gone while a new one, perhaps a changed copy, has appeared."""
        gone = (self._unknown[key] for key in self._unplaced)
        return {(type(one).__name__, name) for one, fields in gone if type(one) in self._unpaired for name in fields}

    def add(self, old: Any, new: Any) -> None:
        """`old` is what was loaded at the place of `new`, or None."""
        if type(new) is list:
            paired = self._pair_items(old, new) if type(old) is list else {}
            for index, item in enumerate(new):
                self.add(paired.get(index), item)
        elif id(new) in self._after:
            old = self._original(old, record := self._after[id(new)][1])
            fields = {} if old is None else self._claim(old)
            if fields and id(record) not in self._loaded and old != new:
                self.guessed.update((type(record).__name__, name) for name in fields)
            for key, item in new.items():
                self.add(old.get(key) if old else None, item)
            new |= {key: item for key, item in fields.items() if key not in new}

    def _claim(self, old: object) -> dict[str, Any]:
        self._unplaced.discard(key := id(self._before[id(old)][1]))
        return self._unknown[key][1] if key in self._unknown else {}

    def _original(self, old: object, record: object) -> object:
        if id(record) in self._loaded:
            return self._loaded[id(record)]
        if id(old) in self._before and self._is_replaced(old) and type(self._before[id(old)][1]) is type(record):
            return old
        self._unpaired.add(type(record))
        return None

    def _is_replaced(self, old: object) -> bool:
        return id(self._before[id(old)][1]) not in self._saved if id(old) in self._before else type(old) is list

    def _is_made(self, new: object) -> bool:
        return id(self._after[id(new)][1]) not in self._loaded if id(new) in self._after else type(new) is list

    def _pair_items(self, old: list[Any], new: list[Any]) -> dict[int, object]:
        """By index, the originals of new items: an equal item, or else a similar one at that index."""
        gone = {index: item for index, item in enumerate(old) if self._is_replaced(item)}
        made = {index: item for index, item in enumerate(new) if gone and self._is_made(item)}
        equal = defaultdict[str, deque[int]](deque)
        for index, item in gone.items():
            equal[repr(item)].append(index)
        paired = {index: gone.pop(equal[text].popleft()) for index, item in made.items() if equal[text := repr(item)]}
        if changed := (made.keys() - paired.keys()) & gone.keys():
            counts = Counter(trait for item in old for trait in _traits(item))
            for index in changed:
                if any(counts[trait] == 1 for trait in _traits(old[index]) & _traits(new[index])):
                    paired[index] = old[index]
        return paired


def _traits(item: Any) -> set[tuple[str, object]]:
    """The members that could identify an item."""
    members = item.items() if type(item) is dict else ()
    return {(key, value) for key, value in members if value and type(value) in (str, int, float)}
