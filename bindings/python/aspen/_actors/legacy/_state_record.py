"""The state of an actor whose class is a dataclass or a pydantic model."""

from __future__ import annotations

import contextlib
from collections.abc import Set
from dataclasses import MISSING, Field, fields
from functools import partial
from typing import Any

from ..._payload._codec import _checked
from ..._payload._encoder import _is_plain, to_json
from ..._payload._faults import DecodeError, Decoder, EncodeError, MismatchError
from .._attributes import MUTABLE, attributes, is_mutable, layout_of, put, unshared
from .._model_keys import read_keys, written_keys
from .._names import Names
from .._state_check import ABSENT, REFUSAL, encoded
from .._state_proof import PROOF_DEPTH_MAX, UnprovenError
from .._unknown_fields import UnknownFields, collecting
from ._class_code import has_hooks, parts, used_names
from ._field_merger import FieldMerger
from ._record_proof import RecordProvers
from ._state import JsonFormat, Loaded, refuse_transient
from ._state_reader import StateReader
from ._state_restorer import ConstructedValues, DerivedValues, StoredValues
from ._state_rules import StateRules
from ._state_writer import Attribute, StateWriter

_NO_NAMES: Set[str] = frozenset()


def _may_share(declared: Field[Any]) -> bool:
    """Whether two new objects can get the same mutable value for the field."""
    return is_mutable(declared.default) or declared.default_factory not in (MISSING, *MUTABLE)


class RecordFormat(JsonFormat):
    """For a dataclass or a pydantic model. Unless its types prove it, a changed state is loaded again and compared."""

    def __init__(self, cls: Any, version: int, rules: StateRules) -> None:
        super().__init__(cls, version, rules)
        restorer = StoredValues() if rules.keeps_attributes else ConstructedValues()
        reader = StateReader(DerivedValues(self._derivations, rules) if rules.derives else restorer)
        self._read = reader.compile(cls)
        for record in reader.records:
            refuse_transient(record)
        self._derivations.records |= reader.records
        self._read_stored = StateReader(StoredValues()).compile(cls)  # what a hook derives is no loss
        self._computed = self._derivations.computed(cls) if rules.derives and has_hooks(cls) else _NO_NAMES
        self._times = self._derivations.times(cls) if rules.derives and has_hooks(cls) else _NO_NAMES
        provers = RecordProvers()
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
            loaded = self._new() if state is None else self._load_stored(state, version)
        except DecodeError as error:
            remedy = "raise the kind's version and define upgrade()"
            raise TypeError(f"the state that version {version} saved does not fit: {error}; {remedy}") from None
        loaded.state, loaded.version = state, version
        if not self._rules.keeps_attributes:
            return loaded
        if self._may_share_defaults and not self._names.exact <= loaded.keys:
            self._unshare_fields(loaded)
        loaded.constructed = self._undeclared(loaded.instance)
        for name in loaded.constructed:
            value = attributes(loaded.instance, self._layout)[name]
            if not (is_mutable(value) or _is_plain(value, 1)):
                loaded.resources[name] = value
            elif name in self._times and name not in loaded.keys and not is_mutable(value):
                self._rules.note_derived(self._cls, name)
                loaded.resources[name] = value
        for name in self._computed:
            if self._derivations.is_derived(self._cls, name, value := getattr(loaded.instance, name, ABSENT)):
                loaded.derived[name] = value
        if self._class_defaults:
            self._own_defaults(loaded)
        return loaded

    def _load_stored(self, state: bytes, version: int) -> Loaded:
        nested: UnknownFields = {}
        token = collecting.set(nested if version == self._version else None)  # a later version may have removed them
        try:
            loaded = self._build(self._read, self._parse(state, version), version)
        finally:
            collecting.reset(token)
        nested.pop(id(loaded.instance), None)
        if nested:
            writer = StateWriter(self._package, set())
            loaded.nested, writer.sources = nested, {}
            with contextlib.suppress(MismatchError):  # the save reports it
                loaded.written = writer.write(loaded.instance), writer.sources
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

    def _build(self, read: Decoder, value: Any, version: int) -> Loaded:
        loaded = Loaded(instance := _checked(read, value))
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
                takes_it = hasattr(instance, "__dict__") and not (self._layout.is_model or hasattr(self._cls, key))
                if takes_it and self._rules.keeps_attributes:
                    put(instance, key, value[key])
                else:
                    loaded.unknown[key] = value[key]
        loaded.keys = value.keys()
        return loaded

    def save(self, loaded: Loaded) -> bytes:
        stored: set[Attribute] = set()
        state, instance = self._encode(loaded, stored), loaded.instance
        held = vars(instance).values() if self._has_only_dict else [instance]
        if self._rules.checks_aliases and self._aliases.may_have_any(held):
            self._check_aliases(instance, state, partial(self._is_stored, stored))
        return state

    def _is_stored(self, stored: set[Attribute], kind: Any, name: str, value: object) -> bool:
        """Whether a load takes the attribute from the state, and not from a hook."""
        if name not in layout_of(kind).fields and (kind, name) not in stored:
            return False
        if name not in self._derivations.computed(kind):
            return True
        is_derived = self._rules.derives and self._derivations.is_derived(kind, name, value)
        return self._rules.keeps_attributes and not is_derived

    def _encode(self, loaded: Loaded, stored: set[Attribute]) -> bytes:
        """Adds to `stored` the attributes other than fields that it writes."""
        if loaded.copies:
            self._settle_defaults(loaded)
        for name, value in loaded.derived.items():
            if (now := getattr(loaded.instance, name, ABSENT)) is not value and now != value:  # by code that is hidden
                self._lose(name, f"each load derives {name!r} anew; to keep it, assign it in a method of the class")
        proven = {} if loaded.nested else self._prove(loaded.instance)
        has_others = self._rules.keeps_attributes and (loaded.constructed or self._undeclared(loaded.instance))
        if self._provers and len(proven) == len(self._provers) and not has_others:
            if self._is_provable:
                return encoded(proven | loaded.unknown if loaded.unknown else proven)
            if not getattr(loaded.instance, "__pydantic_extra__", None):
                state = encoded(plain := proven | loaded.unknown)
                if state == loaded.state or self._reload(plain, loaded) == loaded.instance:
                    return state
        try:
            return self._save_compared(loaded, proven, stored)
        except MismatchError as error:
            raise error.as_error(EncodeError, REFUSAL) from None

    def _save_compared(self, loaded: Loaded, proven: dict[str, object], stored: set[Attribute]) -> bytes:
        """Each round adds the attributes that the last one would have lost, and omits those that cannot be stored."""
        keeps = self._rules.keeps_attributes
        stored |= {(self._cls, one) for one in self._undeclared(loaded.instance) & loaded.keys if keeps}
        writer, omitted = StateWriter(self._package, stored, not self._rules.refuses_loss), set[Attribute]()
        for name, key in self._keys.items():
            if key in proven:
                writer.prove(getattr(loaded.instance, name), proven[key])
        while True:
            plain = self._write_with_nested(loaded, writer)
            if loaded.unknown:
                plain |= {key: item for key, item in loaded.unknown.items() if key not in plain}
            state = encoded(plain)
            writer.compare(loaded.instance, self._reload(plain, loaded))
            if not (writer.lost or writer.losses):
                return state
            changing = {one for one in writer.losses if one in stored and not self._is_stored_container(loaded, one)}
            omitted.update(writer.losses if keeps else writer.lost)
            omitted |= self._untouched(loaded, writer, writer.lost - omitted - stored)
            if not (lost := writer.lost - omitted - stored) and not changing:
                self._report(loaded, writer)
                return state
            stored |= lost
            stored -= changing

    def _write_with_nested(self, loaded: Loaded, writer: StateWriter) -> Any:
        if not (loaded.nested and loaded.written):
            return writer.write_storable(loaded.instance)
        before, sources = loaded.written
        writer.sources = {}
        plain = writer.write_storable(loaded.instance)
        merger = FieldMerger(loaded.nested, sources, writer.sources)
        merger.add(before, plain)
        for outcome, found in ("inherits", merger.guessed), ("does not get", merger.lost()):
            for record, name in sorted(found):
                self._rules.warn_of_replacement(record, outcome, name)
        return plain

    def _is_stored_container(self, loaded: Loaded, attribute: Attribute) -> bool:
        """Omitting such an attribute for one item's sake would lose the items of earlier calls."""
        kind, name = attribute
        is_lasting = kind is self._cls and (name in loaded.keys or name in loaded.copies)
        return is_lasting and type(getattr(loaded.instance, name, None)) in (list, dict)

    def _report(self, loaded: Loaded, writer: StateWriter) -> None:
        if any(name in layout_of(kind).fields or name == "model_extra" for kind, name in writer.losses):
            to_json(loaded.instance, "state")  # it raises unless the payload rule converts them
        for (kind, name), problem in writer.losses.items():
            self._rules.warn_of_loss(f"{kind.__name__}.{name}", problem)
        for kind, name in writer.lost & writer.stored:
            if kind is self._cls or not self._derivations.is_derived(kind, name, None):
                self._rules.note_kept(kind, name)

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
            return self._build(self._read_stored, plain, self._version).instance
        except Exception as error:  # __post_init__ and validators may raise anything
            before = StateWriter(self._package, set()).write(self.load(loaded.state, loaded.version).instance)
            changed = [key for key in plain if plain[key] != before.get(key)] if type(plain) is dict else []
            cause = error if isinstance(error, DecodeError) else repr(error)
            remedy = f"assign a value that the class accepts to {', '.join(changed) or 'each field'}"
            raise TypeError(f"{REFUSAL}it would not load again: {cause}; {remedy}") from None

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
