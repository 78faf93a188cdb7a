"""Turns a stored state into an actor's object, and back.

The state is the declared fields. A load sets them without running the constructor, and then calls `on_load`. A save
refuses an object that the next load would not give back.
"""

from __future__ import annotations

import inspect
from dataclasses import dataclass
from typing import Any

from .._base._keys import to_bytes
from .._payload._codec import _checked, parse
from .._payload._faults import DecodeError, EncodeError, MismatchError
from ._aliases import AliasFinder
from ._attributes import MUTABLE, put, unshared
from ._declared import check_members, declared_by
from ._state_check import ABSENT, REFUSAL, compare_records, encoded, write_record
from ._state_proof import PROOF_DEPTH_MAX, Provers, UnprovenError
from ._state_reader import RecordReader, StateReader
from ._transient import members_of
from ._unknown_fields import UnknownFields, collecting

_HOOK_REMEDY = "let it set only transient fields, and change stored ones in methods or in upgrade()"


@dataclass(slots=True)
class Loaded:
    instance: Any
    state: bytes | None
    unknown: UnknownFields


class _Format:
    """Errors: TypeError or NameError, for a class whose state cannot be stored."""

    def __init__(self, cls: Any, version: int) -> None:
        self._cls, self._version = cls, version
        self._declared = declared_by(cls)
        self._has_hook = callable(getattr(cls, "on_load", None))
        check_members(self._declared)
        members = members_of(cls)
        names = [] if self._declared.layout.is_model else [one.name for one in self._declared.fields]
        self._class_defaults = {
            name: members[name] for name in names if name in members and not hasattr(members[name], "__get__")
        }

    def _construct(self) -> Any:
        """A new object. It gets copies of the class-level defaults first, because `__init__` may change them."""
        if not self._class_defaults:
            return self._cls()
        instance = self._declared.make(unshared(self._class_defaults))
        instance.__init__()
        return instance


class SnapshotFormat(_Format):
    """For a class with `snapshot` and `restore`."""

    def load(self, state: bytes | None, version: int) -> Loaded:
        instance = self._construct()
        if state is not None:
            instance.restore(state, version)
        if self._has_hook:
            before = self._snapshot(instance)
            instance.on_load()
            if self._snapshot(instance) != before:
                raise TypeError(f"on_load() changed the result of snapshot(); {_HOOK_REMEDY}")
        return Loaded(instance, state, {})

    def save(self, loaded: Loaded) -> bytes:
        if (state := self._snapshot(loaded.instance)) != loaded.state:
            try:
                self._construct().restore(state, self._version)
            except Exception as error:
                raise ValueError(f"its state would not load again; restore() raised {error!r}") from error
        return state

    def _snapshot(self, instance: Any) -> bytes:
        return to_bytes(instance.snapshot(), "the result of snapshot()")


class DeclaredFormat(_Format):
    """The JSON of the declared fields."""

    def __init__(self, cls: Any, version: int) -> None:
        if issubclass(cls, (*MUTABLE, tuple)):
            raise TypeError("the items of a container are not stored; keep the container in a field")
        super().__init__(cls, version)
        self._reader = RecordReader(self._declared, StateReader(), self._construct)
        self._prove = Provers().actor(cls)
        self._aliases = AliasFinder()
        self._upgrades = isinstance(inspect.getattr_static(cls, "upgrade", None), (staticmethod, classmethod))
        try:
            sample = self._construct()
        except Exception:  # it may work only in a call, which then makes this check
            return
        self._encode(sample, {}, "")

    def load(self, state: bytes | None, version: int) -> Loaded:
        unknown: UnknownFields = {}
        value = self._new_state() if state is None else self._stored_state(state, version)
        token = collecting.set(unknown if version == self._version else None)  # a later version may have removed them
        try:
            instance = _checked(self._reader.read, value)
        except DecodeError as error:
            remedy = "raise the kind's version and define upgrade()"
            raise TypeError(f"the state that version {version} saved does not fit: {error}; {remedy}") from None
        finally:
            collecting.reset(token)
        for name, factory in self._declared.transient.items():
            put(instance, name, factory())
        if self._has_hook:
            self._run_hook(instance)
        return Loaded(instance, state, unknown)

    def save(self, loaded: Loaded) -> bytes:
        return self._encode(loaded.instance, loaded.unknown, REFUSAL)

    def _new_state(self) -> Any:
        """A new actor is loaded too, so it shares no object with a default factory."""
        return parse(self._encode(self._construct(), {}, REFUSAL))

    def _stored_state(self, state: bytes, version: int) -> Any:
        """With a new object's values for the fields that it lacks."""
        value = parse(state)
        if version < self._version and self._upgrades:
            value = self._cls.upgrade(value, version)
        names = self._reader.names
        if type(value) is not dict or value.keys() >= names.exact or self._reader.is_opaque or self._declared.is_root:
            return value
        value = names.respell(value)
        return value if value.keys() >= names.exact else self._new_state() | value

    def _run_hook(self, instance: Any) -> None:
        before = self._text(instance)
        instance.on_load()
        if (after := self._text(instance)) != before:
            old, new = parse(before), parse(after)
            keys = old | new if type(old) is type(new) is dict else ()
            changed = [repr(key) for key in keys if repr(old.get(key, ABSENT)) != repr(new.get(key, ABSENT))]
            raise TypeError(f"on_load() changed the stored field {', '.join(changed)}; {_HOOK_REMEDY}")

    def _proven(self, instance: Any) -> Any:
        """The object in JSON's own types, or None unless each value has exactly its declared type."""
        try:
            return self._prove(instance, PROOF_DEPTH_MAX)
        except (UnprovenError, MismatchError):
            return None

    def _text(self, instance: Any) -> bytes:
        plain = self._proven(instance)
        return self._encode(instance, {}, REFUSAL) if plain is None else encoded(plain)

    def _encode(self, instance: Any, unknown: UnknownFields, refusal: str) -> bytes:
        """Errors: TypeError, whose message begins with `refusal`."""
        if (plain := self._proven(instance)) is None:
            state = self._compared(instance, refusal)
        else:
            state = encoded(plain)
        if plain is None or state.count(b"{") + state.count(b"[") > 2:  # one container cannot be held twice
            self._check_aliases(instance, refusal)
        return encoded(write_record(instance, unknown)) if unknown else state

    def _compared(self, instance: Any, refusal: str) -> bytes:
        try:
            state = encoded(write_record(instance, {}))
            compare_records(instance, self._reader.read(parse(state)))
        except MismatchError as error:
            raise error.as_error(EncodeError, refusal) from None
        except RecursionError:
            raise TypeError(f"{refusal}it is nested too deeply; flatten it") from None
        return state

    def _check_aliases(self, instance: Any, refusal: str) -> None:
        transient = self._declared.transient
        stored = [item for name, item in self._declared.held_by(instance).items() if name not in transient]
        if self._aliases.may_have_any([instance] if self._declared.takes_extra else stored):
            for alias in self._aliases.find(instance, lambda kind, name, _: name not in declared_by(kind).transient):
                raise TypeError(f"{refusal}{alias}")
