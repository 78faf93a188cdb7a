"""Turns a stored state into an actor's object, and back. A save fails unless the next call would see the same."""

from __future__ import annotations

import contextlib
import inspect
from collections.abc import Set
from dataclasses import MISSING, Field, dataclass, field, fields
from typing import Any

from .._base._keys import to_bytes
from .._payload._codec import _checked, parse
from .._payload._encoder import DEPTH_MAX, _is_plain, _write, to_json
from .._payload._faults import DecodeError, EncodeError, MismatchError
from ._attributes import (
    MUTABLE,
    attributes,
    class_defaults,
    has_hooks,
    is_json,
    is_mutable,
    layout_of,
    parts,
    put,
    unshared,
    used_names,
)
from ._names import Names
from ._state_proof import PROOF_DEPTH_MAX, Provers, UnprovenError
from ._state_reader import StateReader, read_keys, written_keys
from ._state_writer import ABSENT, Attribute, StateWriter, deleted

_NO_NAMES: Set[str] = frozenset()
_REFUSAL = "the call changed nothing, because its state cannot be stored: "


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
    defaults: dict[str, object] = field(default_factory=dict)
    """The mutable class-level values, as the object got them."""
    constructed: Set[str] = frozenset()
    """The attributes other than fields that the object had before the call."""
    resources: dict[str, object] = field(default_factory=dict)
    """Those of them that JSON would change, such as a time or a tuple. Each load makes them anew."""


class StateFormat:
    """For a class with `snapshot` and `restore`, and the base of the formats that use JSON."""

    def __init__(self, cls: Any, version: int) -> None:
        self._cls, self._version = cls, version
        self._layout = layout_of(cls)
        self._package = cls.__module__.partition(".")[0]
        self._class_defaults = class_defaults(cls)
        self._upgrades = isinstance(inspect.getattr_static(cls, "upgrade", None), (staticmethod, classmethod))

    def load(self, state: bytes | None, version: int) -> Loaded:
        loaded = self._new()
        if state is not None:
            loaded.instance.restore(state, version)
            loaded.state = state
        return loaded

    def save(self, loaded: Loaded) -> bytes:
        state = to_bytes(loaded.instance.snapshot(), "the result of snapshot()")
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
                put(loaded.instance, name, unshared(default))

    def _drop_defaults(self, loaded: Loaded) -> None:
        """A copy that no call has changed is not stored, so that new code can change the class's value."""
        for name, default in loaded.defaults.items():
            if StateWriter(self._package, set()).is_same(vars(loaded.instance).get(name, ABSENT), default):
                del vars(loaded.instance)[name]
        loaded.defaults.clear()


def _encoded(plain: Any) -> bytes:
    try:
        return "".join(_write(plain, 0)).encode()
    except ValueError:
        return to_json(plain, "state")  # it names the field


class _Attributes(StateFormat):
    """For a plain class: its attributes, which hold only JSON."""

    def load(self, state: bytes | None, version: int) -> Loaded:
        loaded = self._new()
        self._drop_defaults(loaded)
        instance, held = loaded.instance, attributes(loaded.instance, self._layout)
        loaded.constructed = frozenset(held)
        value = {} if state is None else self._respell(self._parse(state, version), loaded)
        for name in held.keys() - value.keys():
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
        return Names((*loaded.constructed, *self._class_defaults, *self._layout.slots)).respell(value)

    def save(self, loaded: Loaded) -> bytes:
        self._drop_defaults(loaded)
        held = attributes(loaded.instance, self._layout)
        for name in loaded.constructed - held.keys():
            raise deleted().under(name).as_error(EncodeError, _REFUSAL)
        for name in held.keys() - self._respell(held, loaded).keys():
            raise TypeError(f"{_REFUSAL}the attribute {name!r} is another's spelling; set both in __init__")
        changing = {name: value for name, value in held.items() if not is_json(value, DEPTH_MAX - 1)}
        for name, value in changing.items():
            if not _is_plain(value, DEPTH_MAX - 1):
                remedy = "make the class a dataclass that declares it, or share it as a ClassVar"
                raise TypeError(f"the attribute {name!r} is not plain JSON of under {DEPTH_MAX} levels; {remedy}")
            if value != loaded.resources.get(name, ABSENT):
                raise TypeError(f"{_REFUSAL}a tuple in the attribute {name!r} would load as a list; use a list")
        return _encoded({name: value for name, value in held.items() if name not in changing} | loaded.unknown)


def _may_share(declared: Field[Any]) -> bool:
    """Whether two new objects can get the same mutable value for the field."""
    return is_mutable(declared.default) or declared.default_factory not in (MISSING, *MUTABLE)


class _Record(StateFormat):
    """For a dataclass or a pydantic model. Unless its types prove it, a changed state is loaded again and compared."""

    def __init__(self, cls: Any, version: int) -> None:
        super().__init__(cls, version)
        self._read = StateReader().compile(cls)
        provers = Provers()
        self._provers = provers.fields(cls) or {}
        self._is_provable = not provers.met_hooks and not self._layout.is_model
        self._keys = written_keys(cls)
        self._read_keys = read_keys(cls)
        self._is_root = getattr(cls, "__pydantic_root_model__", False)
        self._names = Names((*self._keys.values(), *getattr(cls, "__private_attributes__", ())))
        self._may_share_defaults = self._layout.is_model or has_hooks(cls) or any(map(_may_share, fields(cls)))
        self._has_only_dict = bool(cls.__dictoffset__) and not (self._layout.slots or self._layout.is_model)
        self._used_names = set() if self._layout.is_model else used_names(cls)

    def load(self, state: bytes | None, version: int) -> Loaded:
        try:
            loaded = self._new() if state is None else self._build(self._parse(state, version), version)
        except DecodeError as error:
            remedy = "raise the kind's version and define upgrade()"
            raise TypeError(f"the state that version {version} saved does not fit: {error}; {remedy}") from None
        loaded.state, loaded.version = state, version
        if self._may_share_defaults and not self._names.exact <= loaded.keys:
            self._unshare_fields(loaded)
        loaded.constructed = self._undeclared(loaded.instance)
        for name in loaded.constructed:
            value = attributes(loaded.instance, self._layout)[name]
            if not (is_mutable(value) or _is_plain(value, 1)):
                loaded.resources[name] = value
        if self._class_defaults:
            self._own_defaults(loaded)
        return loaded

    def _undeclared(self, instance: Any) -> Set[str]:
        held = vars(instance) if self._has_only_dict else attributes(instance, self._layout)
        return _NO_NAMES if self._layout.declared.issuperset(held) else held.keys() - self._layout.declared

    def _unshare_fields(self, loaded: Loaded) -> None:
        """A default factory may give every actor the same object."""
        instance, held = loaded.instance, attributes(loaded.instance, self._layout)
        for name in self._layout.fields:
            if self._keys[name] not in loaded.keys and is_mutable(default := held.get(name)):
                # An index that __post_init__ has built must go on referring to the field's items.
                if parts(default, set()).isdisjoint(parts([held[one] for one in self._undeclared(instance)], set())):
                    put(instance, name, unshared(default, {id(instance): instance}))
        for name, private in getattr(self._cls, "__private_attributes__", {}).items():
            with contextlib.suppress(TypeError):  # it has no factory, or one with an argument
                if name not in loaded.keys and private.default_factory() is held.get(name):
                    put(instance, name, unshared(held.get(name)))

    def _build(self, value: Any, version: int) -> Loaded:
        loaded = Loaded(instance := _checked(self._read, value))
        if type(value) is not dict or self._is_root:
            return loaded
        if not self._names.exact.issuperset(value):
            held = self._undeclared(instance)
            value = Names((*self._names.exact, *held)).respell(value)
            known = {*self._names.exact, *self._read_keys, *held, *(getattr(instance, "model_extra", None) or ())}
            for key in [key for key in value if key not in known]:
                if version != self._version and key not in self._used_names:
                    continue  # a field that this version has removed
                # It may be an attribute that a method has added.
                if hasattr(instance, "__dict__") and not self._layout.is_model and not hasattr(self._cls, key):
                    put(instance, key, value[key])
                else:
                    loaded.unknown[key] = value[key]
        loaded.keys = value.keys()
        return loaded

    def save(self, loaded: Loaded) -> bytes:
        if loaded.defaults:
            self._drop_defaults(loaded)
        proven = self._prove(loaded.instance)
        has_others = loaded.constructed or self._undeclared(loaded.instance)
        if self._provers and len(proven) == len(self._provers) and not has_others:
            if self._is_provable:
                return _encoded(proven | loaded.unknown if loaded.unknown else proven)
            if not getattr(loaded.instance, "__pydantic_extra__", None):
                state = _encoded(plain := proven | loaded.unknown)
                if state == loaded.state or self._reload(plain, loaded) == loaded.instance:
                    return state
        try:
            return self._save_compared(loaded, proven)
        except MismatchError as error:
            raise error.as_error(EncodeError, _REFUSAL) from None

    def _save_compared(self, loaded: Loaded, proven: dict[str, object]) -> bytes:
        """Each round adds the attributes that the last one would have lost."""
        stored: set[Attribute] = {(self._cls, name) for name in self._undeclared(loaded.instance) & loaded.keys}
        writer, rebuilt = StateWriter(self._package, stored), set[Attribute]()
        for name, key in self._keys.items():
            if key in proven:
                writer.prove(getattr(loaded.instance, name), proven[key])
        while True:
            plain = writer.write(loaded.instance)
            if loaded.unknown:
                plain |= {key: item for key, item in loaded.unknown.items() if key not in plain}
            state = _encoded(plain)
            writer.compare(loaded.instance, self._reload(plain, loaded))
            rebuilt |= self._untouched(loaded, writer, writer.lost - rebuilt - stored)
            if not (lost := writer.lost - rebuilt - stored):
                return state
            stored |= lost

    def _prove(self, instance: Any) -> dict[str, object]:
        """The JSON of the fields that have exactly their declared types."""
        proven = {}
        for name, (key, _, prover) in self._provers.items():
            try:
                proven[key] = prover(getattr(instance, name, ABSENT), PROOF_DEPTH_MAX)
            except (UnprovenError, MismatchError):
                continue
        return proven

    def _reload(self, plain: Any, loaded: Loaded) -> Any:
        try:
            return self._build(plain, self._version).instance
        except Exception as error:  # __post_init__ and validators may raise anything
            before = StateWriter(self._package, set()).write(self.load(loaded.state, loaded.version).instance)
            changed = [key for key in plain if plain[key] != before.get(key)] if type(plain) is dict else []
            cause = error if isinstance(error, DecodeError) else repr(error)
            remedy = f"assign a value that the class accepts to {', '.join(changed) or 'each field'}"
            raise TypeError(f"{_REFUSAL}it would not load again: {cause}; {remedy}") from None

    def _untouched(self, loaded: Loaded, writer: StateWriter, lost: set[Attribute]) -> set[Attribute]:
        """Those of the actor's own attributes that its constructor derives from the fields, and the call left alone."""
        if not (names := [name for kind, name in lost if kind is self._cls]):
            return set()
        before = attributes(self.load(loaded.state, loaded.version).instance, self._layout)
        now = attributes(loaded.instance, self._layout)
        for name, made in loaded.resources.items():
            if type(made).__hash__ not in (None, object.__hash__):  # hashed by value, so no call has changed it
                before = before | {name: made}
        return {(self._cls, one) for one in names if writer.is_same(now.get(one, ABSENT), before.get(one, ABSENT))}


def state_format(cls: Any, version: int, has_format: bool) -> StateFormat:
    """Errors: TypeError or NameError, for a class whose state cannot be stored."""
    if has_format:
        return StateFormat(cls, version)
    if issubclass(cls, MUTABLE):
        raise TypeError("the items of a container are not stored; keep the container in a field")
    return (_Record if layout_of(cls).is_record else _Attributes)(cls, version)
