"""Turns a stored state into an actor's object, and back. A save checks that the next call would see the same."""

from __future__ import annotations

import inspect
from collections.abc import Set
from dataclasses import dataclass, field
from typing import Any

from ..._base._keys import to_bytes
from ..._payload._codec import parse
from ..._payload._encoder import DEPTH_MAX, _is_plain
from ..._payload._faults import EncodeError
from .._aliases import AliasFinder, IsStored
from .._attributes import MUTABLE, attributes, is_json, is_mutable, layout_of, put, unshared
from .._names import Names
from .._state_check import ABSENT, REFUSAL, deleted, encoded
from .._transient import transient_fields
from .._unknown_fields import UnknownFields
from ._class_code import class_defaults
from ._derived import Derivations
from ._field_merger import Sources
from ._state_rules import StateRules
from ._state_writer import StateWriter


@dataclass(slots=True)
class Loaded:
    """An object, and what its save needs to know of the load."""

    instance: Any
    state: bytes | None = None
    version: int = 0
    keys: Set[str] = frozenset()
    """Of the state, in the class's spelling."""
    unknown: dict[str, object] = field(default_factory=dict)
    """The fields that only other code of the same version knows."""
    nested: UnknownFields | None = None
    """The same, of nested records."""
    written: tuple[object, Sources] | None = None
    """With any of those: the JSON of the object as it was loaded."""
    defaults: dict[str, object] = field(default_factory=dict)
    """The mutable class-level values, as the object got them."""
    copies: dict[str, Any] = field(default_factory=dict)
    """The object's own copies of them, which a call may change in place."""
    constructed: Set[str] = frozenset()
    """The attributes other than fields that the object had before the call."""
    resources: dict[str, object] = field(default_factory=dict)
    """Those of them that each load makes anew until a call changes them, such as a time or a tuple."""
    derived: dict[str, object] = field(default_factory=dict)
    """The values that a hook has derived."""


def refuse_transient(record: type) -> None:
    for name in transient_fields(record):
        raise TypeError(f'{name!r} uses aspen.transient(), which needs the 0.5 defaults; state defaults="0.5"')


class StateFormat:
    """For a class with `snapshot` and `restore`, and the base of the formats that use JSON."""

    def __init__(self, cls: Any, version: int, rules: StateRules) -> None:
        refuse_transient(cls)
        self._cls, self._version, self._rules = cls, version, rules
        self._layout = layout_of(cls)
        self._package = cls.__module__.partition(".")[0]
        self._class_defaults = class_defaults(cls) if rules.keeps_attributes else []
        self._upgrades = isinstance(inspect.getattr_static(cls, "upgrade", None), (staticmethod, classmethod))

    def load(self, state: bytes | None, version: int) -> Loaded:
        loaded = self._new()
        if state is not None:
            loaded.instance.restore(state, version)
            loaded.state = state
        return loaded

    def save(self, loaded: Loaded) -> bytes:
        state = to_bytes(loaded.instance.snapshot(), "the result of snapshot()")
        if loaded.defaults and self._rules.warns_of_conflict:
            self._drop_defaults(loaded)
            self._note_copies(loaded)
        if state != loaded.state:
            try:
                self.load(state, self._version)
            except Exception as error:
                raise ValueError(f"its state would not load again; restore() raised {error!r}") from error
        return state

    def _parse(self, state: bytes, version: int) -> Any:
        value = parse(state)
        return self._cls.upgrade(value, version) if version < self._version and self._upgrades else value

    def _new(self) -> Loaded:
        defaults = self._class_defaults
        if not defaults or not any(is_mutable(getattr(self._cls, name)) for name in defaults):
            return Loaded(self._cls())
        loaded = Loaded(self._cls.__new__(self._cls))
        self._own_defaults(loaded)  # first, because __init__ may change them
        loaded.instance.__init__()
        return loaded

    def _own_defaults(self, loaded: Loaded) -> None:
        """Gives the object a copy of each mutable class-level value, which all actors would otherwise share."""
        for name in self._class_defaults if hasattr(loaded.instance, "__dict__") else ():
            if name not in vars(loaded.instance) and is_mutable(default := getattr(self._cls, name)):
                loaded.defaults[name] = unshared(default)
                loaded.copies[name] = unshared(default)
                put(loaded.instance, name, loaded.copies[name])

    def _drop_defaults(self, loaded: Loaded) -> None:
        """A copy that no call has changed is not stored, so that new code can change the class's value."""
        for name, default in loaded.defaults.items():
            if StateWriter(self._package, set()).is_same(vars(loaded.instance).get(name, ABSENT), default):
                del vars(loaded.instance)[name]
        loaded.defaults.clear()

    def _note_copies(self, loaded: Loaded) -> None:
        """Requires: the unchanged ones were dropped."""
        for name, own in loaded.copies.items():
            if vars(loaded.instance).get(name) is own:
                self._rules.note_kept(self._cls, name)


class JsonFormat(StateFormat):
    """What plain classes and records have in common."""

    def __init__(self, cls: Any, version: int, rules: StateRules) -> None:
        super().__init__(cls, version, rules)
        self._derivations = Derivations(cls)
        self._aliases = AliasFinder()
        self._split_fields: set[str] = set()  # those with a warning, which need no further trial
        if issubclass(cls, MUTABLE):
            problem = "the items of a container are not stored; keep the container in a field"
            if rules.refuses_loss:
                raise TypeError(problem)
            rules.warn_of_loss(cls.__name__, problem)

    def _lose(self, name: str, problem: str) -> None:
        if self._rules.refuses_loss:
            raise TypeError(REFUSAL + problem)
        self._rules.warn_of_loss(f"{self._cls.__name__}.{name}", problem)

    def _check_aliases(self, instance: object, state: bytes, is_stored: IsStored) -> None:
        """Reports each object that is stored twice, unless a load makes it one object again."""
        found = [alias for alias in self._aliases.find(instance, is_stored) if alias.field not in self._split_fields]
        again = self.load(state, self._version).instance if found else None
        for alias in found:
            if alias.field not in self._split_fields and alias.is_split_in(again):
                if self._rules.refuses_loss:
                    raise TypeError(f"{REFUSAL}{alias}")
                self._rules.warn_of_loss(alias.field, alias, is_alias=True)
                self._split_fields.add(alias.field)

    def _settle_defaults(self, loaded: Loaded) -> None:
        """Leaves the object only those copies of class-level values that it is to store."""
        self._drop_defaults(loaded)
        for name, own in () if self._rules.refuses_loss else loaded.copies.items():
            if vars(loaded.instance).get(name) is own and not _is_plain(own, DEPTH_MAX - 1):
                self._lose(name, "it is not plain JSON, so this process's actors share it; mark it as a ClassVar")
                self._share(name, vars(loaded.instance).pop(name))
        self._note_copies(loaded)

    def _share(self, name: str, changed: Any) -> None:
        self._class_defaults = [other for other in self._class_defaults if other != name]
        shared = getattr(self._cls, name)
        if isinstance(shared, dict):
            for key, item in changed.items():  # a Counter's update() would add
                shared[key] = item
        elif isinstance(shared, set):
            shared.update(changed)
        elif isinstance(shared, list):
            shared[:] = changed
        else:
            setattr(self._cls, name, changed)


class AttributeFormat(JsonFormat):
    """For a plain class: its attributes, which hold only JSON."""

    def load(self, state: bytes | None, version: int) -> Loaded:
        loaded = self._new()
        self._drop_defaults(loaded)
        instance, held = loaded.instance, attributes(loaded.instance, self._layout)
        loaded.constructed = frozenset(held)
        value = {} if state is None else self._respell(self._parse(state, version), loaded)
        for name in held.keys() - value.keys() if self._rules.keeps_attributes else ():
            if held[name] is not loaded.copies.get(name):
                put(instance, name, unshared(held[name]))
            if not is_json(held[name], DEPTH_MAX - 1):
                loaded.resources[name] = unshared(held[name])
        if self._layout.slots:
            for name, item in value.items():
                if name in self._layout.slots or hasattr(instance, "__dict__"):
                    put(instance, name, item)
                elif version == self._version:
                    loaded.unknown[name] = item
        elif value:
            vars(instance).update(value)
        self._own_defaults(loaded)
        return loaded

    def _respell(self, value: dict[str, Any], loaded: Loaded) -> dict[str, Any]:
        if value.keys() <= loaded.constructed:
            return value
        known = *loaded.constructed, *self._class_defaults, *self._layout.slots
        if (spelled := Names(known).respell(value)).keys() == value.keys():
            return spelled
        return Names((*known, *value.keys() & self._derivations.methods.assigned)).respell(value)

    def save(self, loaded: Loaded) -> bytes:
        if loaded.copies:
            self._settle_defaults(loaded)
        held = attributes(loaded.instance, self._layout)
        for name in loaded.constructed - held.keys():
            if self._rules.refuses_loss:
                raise deleted().under(name).as_error(EncodeError, REFUSAL)
            self._lose(name, str(deleted()))
        for name in held.keys() - self._respell(held, loaded).keys():
            self._lose(name, f"the attribute {name!r} is another's spelling; set both in __init__")
        changing = {name: value for name, value in held.items() if not is_json(value, DEPTH_MAX - 1)}
        for name, value in list(changing.items()):
            if not _is_plain(value, DEPTH_MAX - 1):
                remedy = "make the class a dataclass that declares it, or share it as a ClassVar"
                raise TypeError(f"the attribute {name!r} is not plain JSON of under {DEPTH_MAX} levels; {remedy}")
            if value != loaded.resources.get(name, ABSENT):
                self._lose(name, f"a tuple in the attribute {name!r} would load as a list; use a list")
                del changing[name]
        state = encoded({name: value for name, value in held.items() if name not in changing} | loaded.unknown)
        if self._rules.checks_aliases and self._aliases.may_have_any(held.values()):
            self._check_aliases(loaded.instance, state, lambda _kind, name, _value: name not in changing)
        return state
