"""Decides whether a hook's value replaces the stored one. Hooks are `__post_init__`, validators and the like.

    self.total = sum(self.prices)    # derived: the hook's value counts, unless a method assigns `total`
    self.name = self.name.lower()    # normalised: the hook's value counts
    self.visits = 0                  # initialised: the stored value counts
    self.opening = self.balance      # initialised
    self.created = date.today()      # initialised

A stored state does not say who wrote a value, so this reads the class's code. In doubt, the stored value counts.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence
from typing import Any, NamedTuple

from .._attributes import is_mutable, layout_of
from ._class_code import has_own_init
from ._statements import Statement, members, reachable, statements

_HOOKS = ("__init__", "__post_init__", "model_post_init")
_OPERATORS = frozenset(f"__{name}__" for name in "call enter exit next setitem delitem iadd isub imul ior".split())
_RECORD = "<record>"  # among a value's sources: another part of its record
_CLOCKS = frozenset("time time_ns monotonic monotonic_ns perf_counter now utcnow today gmtime localtime".split())
_CHANCE = frozenset("random secrets randint randrange choice choices sample shuffle uuid4 urandom".split())
_ASSIGN_ANY = frozenset("setattr __setattr__ __dict__ vars exec eval".split())
_READ_ONLY = frozenset(
    "len sum min max any all sorted list tuple set dict str repr round get keys values items index count join".split()
)


class _Hooks(NamedTuple):
    overwritten: set[str]
    """The attributes that they assign without reading them first."""
    computed: set[str]
    """The attributes that they make from other parts of the record."""
    times: set[str]
    """The attributes that they make from a clock."""


class _Methods(NamedTuple):
    assigned: set[str]
    mutated: set[str]
    """The attributes whose containers they may change."""
    assign_any: bool


def _hook_names(record: Any) -> set[str]:
    if (decorators := getattr(record, "__pydantic_decorators__", None)) is None:
        return set(_HOOKS)
    return {*_HOOKS, *decorators.model_validators, *decorators.field_validators}


def _changed(statement: Statement, known: set[str]) -> tuple[str, ...]:
    """The attribute that it assigns, or the one of `known` whose container it fills."""
    if statement.end == "STORE_ATTR":
        return statement.targets
    if statement.end == "STORE_SUBSCR":
        return tuple(name for name in statement.names if name in known)[-1:]
    return tuple(known.intersection(statement.names[:1])) if statement.end == "POP_TOP" else ()


def _through(names: Sequence[str], sources: dict[str, set[str]]) -> set[str]:
    return set(names).union(*(sources.get(name, ()) for name in names))


@functools.lru_cache(1024)
def _hooks_of(record: Any) -> _Hooks:
    names = _hook_names(record) - (set() if has_own_init(record) else {"__init__"})
    overwritten, read = set[str](), set[str]()
    sources: dict[str, set[str]] = {}  # by attribute or function
    codes = reachable([one for name, one in members(record) if name in names], [record])
    for code in reversed(codes):  # a helper may read the clock
        sources[code.co_name] = _through(code.co_names, sources) & (_CLOCKS | _CHANCE)
    for code in codes:
        variables = {name: {_RECORD} for name in code.co_varnames[: code.co_argcount]}
        before = set[str]()
        for one in statements(code):
            read.update(one.names, set(one.variables) & set(code.co_varnames[: code.co_argcount]))
            changed = _changed(one, {*overwritten, *layout_of(record).fields})
            if changed and code.co_argcount and code.co_varnames[0] in one.variables:
                one.variables.remove(code.co_varnames[0])  # `self`, as the target
            used = _through(one.names, sources).union(*(variables.get(name, ()) for name in one.variables))
            if not (one.variables or one.names or changed):  # it unpacks the previous statement's value
                used = before
            before = used = used - _CLOCKS if one.compares else used  # a comparison gives no time stamp
            is_copy = one.only_loads and len(one.names) == 1 and one.names[0] in layout_of(record).fields
            for name in () if is_copy and one.variables == list(code.co_varnames[:1]) else changed:
                sources.setdefault(name, set()).update(used)
            overwritten.update(set(changed) - read)
            if one.end.startswith(("STORE_FAST", "STORE_DEREF")):
                variables |= {name: used | variables.get(name, set()) for name in one.targets}
    computed = {name for name, used in sources.items() if _RECORD in used and used.isdisjoint(_CLOCKS | _CHANCE)}
    times = {name for name, used in sources.items() if used & _CLOCKS and used.isdisjoint(_CHANCE)}
    return _Hooks(overwritten, computed, times)


class Derivations:
    """Those of one actor's class. The code is read at the first question."""

    def __init__(self, actor: type) -> None:
        #: The classes in its state. The reader adds them.
        self.records = {actor: None}

    @functools.cached_property
    def methods(self) -> _Methods:
        roots = [
            member
            for record in self.records
            for name, member in members(record)
            if name not in _hook_names(record) and (not name.startswith("_") or name in _OPERATORS)
        ]
        found = [one for code in reachable(roots, self.records) for one in statements(code)]
        harmless = _READ_ONLY.union(("vars", "__dict__"), *(layout_of(record).fields for record in self.records))
        changing = [one for one in found if not (one.end.startswith("R") and harmless.issuperset(one.names))]
        return _Methods(
            {one.targets[0] for one in found if one.end.endswith("_ATTR")},
            {name for one in changing for name in one.names},
            any(_ASSIGN_ANY.intersection(one.names) for one in changing),
        )

    def computed(self, record: Any) -> set[str]:
        return _hooks_of(record).computed

    def times(self, record: Any) -> set[str]:
        return _hooks_of(record).times

    def is_derived(self, record: Any, name: str, value: object) -> bool:
        return name in self.computed(record) and self._is_left_alone(name, value)

    def _is_left_alone(self, name: str, value: object) -> bool:
        assigned, mutated, assign_any = self.methods
        return not (assign_any or name in assigned or (name in mutated and is_mutable(value)))

    def is_normalised(self, record: Any, name: str, stored: Any, value: object) -> bool:
        """For a field that the constructor takes. The caller checks that a second run of the hook changes nothing."""
        if name in _hooks_of(record).overwritten:
            return False
        if not stored:
            return self._is_left_alone(name, stored)  # `self.x = self.x or 5` must not undo what a method did
        return not (type(stored) is int and stored > 0 and value == 0)  # `self.x //= 100` also leaves 0 unchanged
