"""The quick way to save: a value of exactly its declared type is known to load again, so nothing is compared."""

from __future__ import annotations

import enum
import types
import typing
from collections.abc import Callable
from functools import partial
from typing import Any, Literal

from .._payload import _annotations
from .._payload._encoder import _LEAVES, _in_order, _scalar
from .._payload._scalars import TEXT_SCALARS, unfrozen
from ._attributes import is_json, layout_of, loses_zone
from ._declared import declared_by

#: From a value, and the levels of records that may follow, to JSON's own types.
Prover = Callable[[Any, int], Any]

#: Far below the limits of JSON and of the stack. A deeper value takes the slow way.
PROOF_DEPTH_MAX = 24
_EXACT_FLOAT_MAX = 2**53


class UnprovenError(Exception):
    """The value may still load again."""


def _never(_value: object, _depth: int) -> Any:
    raise UnprovenError


def _any(value: object, _depth: int) -> Any:
    if is_json(value, PROOF_DEPTH_MAX):
        return value
    raise UnprovenError


def _leaf(kinds: frozenset[Any], value: Any, _depth: int) -> Any:
    if type(value) in kinds or (type(value) is int and float in kinds and abs(value) <= _EXACT_FLOAT_MAX):
        return value
    raise UnprovenError


def _text(kind: type, value: object, _depth: int) -> Any:
    if type(value) is kind and not loses_zone(value):
        return _scalar(value)
    raise UnprovenError


def _choice(options: dict[tuple[type, Any], Any], value: object, _depth: int) -> Any:
    if (type(value) in _LEAVES or isinstance(value, enum.Enum)) and (type(value), value) in options:
        return options[type(value), value]
    raise UnprovenError


def _items(kind: Any, leaves: frozenset[Any], item: Prover, value: Any, depth: int) -> Any:
    if type(value) is not kind:
        raise UnprovenError
    items: Any = value if kind is list or kind is tuple else _in_order(value)
    return list(items) if leaves.issuperset(map(type, items)) else [item(one, depth) for one in items]


def _tuple(leaves: list[Any], members: list[Prover], value: Any, depth: int) -> Any:
    if type(value) is not tuple or len(value) != len(members):
        raise UnprovenError
    if [*map(type, value)] == leaves:
        return list(value)
    return [member(value[index], depth) for index, member in enumerate(members)]


def _map(takes_any: bool, key: type, leaves: frozenset[Any], item: Prover, value: Any, depth: int) -> Any:
    if item is _any and key is str and type(value) is dict and is_json(value, PROOF_DEPTH_MAX):
        return value
    is_map = type(value) is dict or (takes_any and isinstance(value, dict))
    if not is_map or not {key}.issuperset(map(type, value)):
        raise UnprovenError
    if key is str and leaves.issuperset(map(type, value.values())):
        return dict(value)
    return {str(name): item(one, depth) for name, one in value.items()}


def _leaves(hint: Any) -> frozenset[Any]:
    """The scalar types of JSON that `hint` names."""
    hint = _annotations.qualifiers(hint)[0]
    members = typing.get_args(hint) if typing.get_origin(hint) in _annotations.UNIONS else (hint,)
    return _LEAVES if hint is Any else frozenset(one for one in _LEAVES if one in members)


class Provers:
    """Compiles annotations. A prover's errors: UnprovenError, MismatchError."""

    _takes_any_dict = False

    def __init__(self) -> None:
        self._records: dict[Any, Prover] = {}

    def compile(self, hint: Any) -> Prover:
        hint = _annotations.qualifiers(hint)[0]
        origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
        if hint is Any:
            return _any
        if hint in _LEAVES or (origin in _annotations.UNIONS and _LEAVES.issuperset(arguments)):
            return partial(_leaf, _leaves(hint))
        if origin in _annotations.UNIONS and len(arguments) == 2 and types.NoneType in arguments:
            present = self.compile(arguments[arguments[0] is types.NoneType])
            return lambda value, depth: None if value is None else present(value, depth)
        if hint is bytes or unfrozen(hint) in TEXT_SCALARS:
            return partial(_text, hint)
        if origin is Literal or isinstance(hint, enum.EnumType):
            options = {(type(one), one): one.value if isinstance(one, enum.Enum) else one for one in arguments or hint}
            return partial(_choice, {key: one for key, one in options.items() if type(one) in (str, int)})
        if origin is tuple and arguments and arguments[-1] is not ...:
            leaves = [one if one in _LEAVES else None for one in arguments]
            return partial(_tuple, leaves, [self.compile(one) for one in arguments])
        if origin in (list, tuple, set, frozenset):
            item = (*arguments, Any)[0]
            is_hashed = origin in (set, frozenset) and item is Any  # a tuple in it would load as a list
            return _never if is_hashed else partial(_items, origin, _leaves(item), self.compile(item))
        if origin is dict and (pair := arguments or (str, Any))[0] in (str, int):
            return partial(_map, self._takes_any_dict, pair[0], _leaves(pair[1]), self.compile(pair[1]))
        if _annotations.is_typed_dict(hint) or (isinstance(hint, type) and layout_of(hint).is_record):
            if hint not in self._records:  # it may refer to itself
                self._records[hint] = lambda value, depth: self._records[hint](value, depth)
                self._records[hint] = self._record(hint)
            return self._records[hint]
        return _never

    def actor(self, cls: type) -> Prover:
        """Unlike a nested record, it may also be a plain class or an attrs class."""
        return self._record(cls)

    def _record(self, record: Any) -> Prover:
        held_by: Callable[[Any], dict[str, Any]]
        if _annotations.is_typed_dict(record):
            described = [(name, name, hint) for name, hint in _annotations.field_hints(record).items()]
            kind, held_by, names = dict, dict, frozenset(_annotations.field_hints(record))
        elif (declared := declared_by(record)).is_provable:
            described = [(one.name, one.key, one.hint) for one in declared.fields]
            kind, held_by, names = record, declared.held_by, declared.names
        else:
            return _never
        fields = [(name, key, _leaves(hint), self.compile(hint)) for name, key, hint in described]

        def prove(value: Any, depth: int) -> Any:
            if type(value) is not kind or not depth or not names.issuperset(held := held_by(value)):
                raise UnprovenError
            plain = {}
            try:
                for name, key, leaves, prover in fields:
                    plain[key] = item if type(item := held[name]) in leaves else prover(item, depth - 1)
            except KeyError:
                raise UnprovenError from None
            return plain

        return prove
