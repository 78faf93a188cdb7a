"""Writes a state in JSON's own types, and compares it with the object that a host would load from them."""

from __future__ import annotations

import enum
from collections import deque
from collections.abc import Iterable, Mapping
from typing import Any

from ..._payload import _models
from ..._payload._encoder import _LEAVES, DEPTH_MAX, _in_order, _is_plain, _key, _model_members, _write, to_plain
from ..._payload._faults import MismatchError
from .._attributes import Layout, attributes, layout_of, loses_zone
from .._state_check import ABSENT, are_one_instant, deleted
from .._state_proof import PROOF_DEPTH_MAX
from ._field_merger import Sources
from ._state_reader import takes_attributes

#: A record's class, and the name of an attribute.
Attribute = tuple[Any, str]

_SAME_OBJECT: Any = object.__eq__


class StateWriter:
    """Serves one save. Errors: MismatchError.

    Attributes other than fields are written only if they are in `stored`, so that what `__post_init__` builds, such as
    an index or a connection, is built again.
    """

    def __init__(self, package: str, stored: set[Attribute], allows_loss: bool = False) -> None:
        self.stored = stored
        #: If set, it collects the records and maps that are written.
        self.sources: Sources | None = None
        #: With `allows_loss`, the fields and attributes that would load changed, and why.
        self.losses: dict[Attribute, str] = {}
        self._allows_loss = allows_loss
        self._comparing: Attribute | None = None
        self._unwritable: Attribute | None = None
        #: Those that `compare` found different, and that are not in `stored`.
        self.lost: set[Attribute] = set()
        self._package = package
        self._open: set[tuple[int, int]] = set()  # the objects being compared, to which their parts may refer
        self._proven: dict[int, tuple[object, object]] = {}  # by id, values for which == is exact, and their JSON

    def prove(self, value: object, plain: object) -> None:
        """Notes the JSON of a value that has exactly its declared type."""
        self._proven[id(value)] = value, plain

    def write_storable(self, record: Any) -> Any:
        """With `allows_loss`, it moves the attributes that have no JSON form from `stored` to `losses`."""
        while True:
            self._unwritable = None
            try:
                return self.write(record)
            except (MismatchError, RecursionError) as error:
                if self._unwritable is None or not self._allows_loss:
                    raise
                self.stored.remove(self._unwritable)
                self.losses[self._unwritable] = str(error)

    def write(self, value: Any, depth_left: int = DEPTH_MAX) -> Any:
        kind: Any = type(value)
        if id(value) in self._proven and depth_left == DEPTH_MAX - 1:
            return self._proven[id(value)][1]
        if (layout := layout_of(kind)).is_record:
            return self._note_source(value, self._record(value, layout, depth_left))
        if isinstance(value, (list, tuple, set, frozenset)):
            items = _in_order(value) if isinstance(value, (set, frozenset)) else value
            return list(self._members(dict(enumerate(items)), depth_left).values())
        if not isinstance(value, Mapping):
            return to_plain(value, depth_left)
        members = {key if type(key) is str else _key(key, True): item for key, item in value.items()}
        if len(members) < len(value):
            raise MismatchError("two keys have the same text")
        return self._note_source(value, self._members(members, depth_left))

    def _note_source(self, record: object, members: Any) -> Any:
        if self.sources is not None and type(members) is dict:
            self.sources.setdefault(id(members), (members, record))
        return members

    def _members(self, members: dict[Any, Any], depth_left: int) -> dict[Any, Any]:
        if not depth_left:
            raise MismatchError(f"nested more than {DEPTH_MAX} levels deep, or circular; flatten it")
        for step, item in members.items():
            if type(item) not in _LEAVES:
                try:
                    members[step] = self.write(item, depth_left - 1)
                except MismatchError as error:
                    error.under(step)
                    raise
        return members

    def _record(self, record: Any, layout: Layout, depth_left: int) -> Any:
        kind: Any = type(record)
        if not layout.is_model:
            members = {name: item for name in layout.fields if (item := getattr(record, name, ABSENT)) is not ABSENT}
        elif absent := [name for name in layout.fields if name not in vars(record)]:
            raise deleted().under(absent[0])
        elif (fields := _models.model_fields(kind)) is None:
            members = to_plain(record, depth_left)
        elif kind.__pydantic_root_model__:
            return self.write(record.root, depth_left)
        else:
            members = {key: item for key, item, _ in _model_members(record, fields)}
        if type(members) is not dict:
            return members
        members = self._members(members, depth_left)
        if self.stored and (not layout.is_model or takes_attributes(kind)):
            for name, item in attributes(record, layout).items():
                if (kind, name) in self.stored:
                    members |= self._attribute((kind, name), item, depth_left)
        return members

    def _attribute(self, attribute: Attribute, item: Any, depth_left: int) -> dict[str, Any]:
        try:
            member = self._members({attribute[1]: item}, depth_left)
            try:
                _write(member, 0)
            except ValueError:
                to_plain(member)  # it names the number that has no JSON form
        except (MismatchError, RecursionError):
            self._unwritable = attribute
            raise
        return member

    def is_same(self, left: Any, loaded: Any) -> bool:
        other = StateWriter(self._package, set())
        other._open = self._open
        try:
            other.compare(left, loaded)
        except Exception:  # also from an ==, such as that of an array
            return False
        return not other.lost

    def compare(self, left: Any, loaded: Any) -> None:
        """`left` is what the call left. Equal values are the same."""
        kind: Any = type(left)
        if left is loaded or ((kind in _LEAVES or id(left) in self._proven) and left == loaded):
            return
        if (kind is list or kind is dict) and _is_plain(left, PROOF_DEPTH_MAX) and left == loaded:
            return
        if left is ABSENT:
            raise deleted()
        if loses_zone(left) and not loses_zone(loaded):
            raise MismatchError("this time would lose its zone; store it in UTC, and the zone's name in another field")
        layout = layout_of(kind)
        if kind is type(loaded) and (layout.is_record or self._holds_data(left)):
            if (pair := (id(left), id(loaded))) not in self._open:
                self._open.add(pair)
                try:
                    self._compare_records(left, loaded, layout)
                finally:
                    self._open.remove(pair)
        elif isinstance(left, Mapping) and isinstance(loaded, Mapping):
            for key in left.keys() ^ loaded.keys():
                raise MismatchError(f"the key {key!a:.40} would not load as it is; use keys of the declared type")
            self._compare_members((key, item, loaded[key]) for key, item in left.items())
        elif kind is deque and left.maxlen != getattr(loaded, "maxlen", left.maxlen):
            raise MismatchError("this deque would load with another maxlen; set that in the field's default factory")
        elif _are_sequences(left, loaded) and len(left) == len(loaded):
            self._compare_members(zip(range(len(left)), left, loaded, strict=True))
        elif kind is type(loaded) and kind.__eq__ is _SAME_OBJECT and not isinstance(left, enum.Enum):
            return  # a resource, such as a lock or a connection
        elif left != loaded and not are_one_instant(left, loaded):
            if kind is type(loaded) or loaded is ABSENT:
                raise MismatchError("it would load changed; declare it as a field that no validator changes")
            change = f"this {kind.__name__} would load as {type(loaded).__name__}"
            raise MismatchError(f"{change}; assign the declared type, or declare a field of this one")

    def _holds_data(self, value: Any) -> bool:
        """Whether its class is of the actor's own package, and leaves comparing to this one."""
        kind: Any = type(value)
        is_own = kind.__module__.partition(".")[0] == self._package
        return is_own and kind.__eq__ is _SAME_OBJECT and not (callable(value) or isinstance(value, enum.Enum))

    def _compare_members(self, members: Iterable[tuple[Any, Any, Any]], record: type | None = None) -> None:
        outer = self._comparing
        for step, left, loaded in members:
            if left is not loaded:
                self._comparing = attribute = outer if record is None else (record, step)
                try:
                    self.compare(left, loaded)
                except MismatchError as error:
                    if attribute is None or not self._allows_loss:
                        error.under(step)
                        raise
                    self.losses.setdefault(attribute, str(error))

    def _compare_records(self, left: Any, loaded: Any, layout: Layout) -> None:
        ours, theirs = attributes(left, layout), attributes(loaded, layout)
        if layout.is_model and left.model_extra:
            self._compare_members([("model_extra", left.model_extra, loaded.model_extra or {})], type(left))
        if _LEAVES.issuperset(map(type, ours.values())) and ours == theirs:
            return
        fields = ((one, getattr(left, one, ABSENT), getattr(loaded, one, ABSENT)) for one in layout.fields)
        self._compare_members(fields, type(left))
        for name in sorted((ours.keys() | theirs.keys()) - layout.declared):
            pair = ours.get(name, ABSENT), theirs.get(name, ABSENT)
            if (type(left), name) in self.stored:
                self._compare_members([(name, *pair)], type(left))
            elif not self.is_same(*pair):
                self.lost.add((type(left), name))


def _are_sequences(left: Any, loaded: Any) -> bool:
    return isinstance(loaded, (list, tuple)) and type(left) is type(loaded)
