"""Proves records that a load makes with their constructors."""

from __future__ import annotations

from typing import Any

from ..._payload import _annotations, _models
from .._attributes import attributes, layout_of
from .._state_proof import Prover, Provers, UnprovenError, _leaves, _never
from ._class_code import has_hooks


class RecordProvers(Provers):
    _takes_any_dict = True

    #: Whether it met a class whose own code, or whose constraints, must also accept the value.
    met_hooks = False

    def fields(self, record: Any) -> dict[str, tuple[str, frozenset[Any], Prover]] | None:
        """By name: the key, the scalar types and the prover. None if pydantic converts a field."""
        if not _annotations.is_model(record):
            hints = _annotations.field_hints(record)
            names = hints if _annotations.is_typed_dict(record) else layout_of(record).fields
            described = [(name, name, hints[name]) for name in names]
        elif record.__pydantic_root_model__ or (fields := _models.model_fields(record)) is None:
            return None
        elif all(one.standard or one.excluded for one in fields):
            described = [(one.name, one.written, one.hint) for one in fields if not one.excluded]
        else:
            return None
        self.met_hooks |= not _annotations.is_typed_dict(record) and has_hooks(record)
        return {name: (key, _leaves(hint), self.compile(hint)) for name, key, hint in described}

    def _record(self, record: Any) -> Prover:
        try:
            fields = self.fields(record)
        except (NameError, TypeError):  # the type of a field that the constructor does not take
            return _never
        if fields is None or getattr(record, "__private_attributes__", None):
            return _never
        is_dict, layout = _annotations.is_typed_dict(record), layout_of(record)
        kind: Any = dict if is_dict else record

        def prove(value: Any, depth: int) -> Any:
            if type(value) is not kind or not depth or (layout.is_model and value.__pydantic_extra__):
                raise UnprovenError
            held = value if is_dict else attributes(value, layout)
            if held.keys() != fields.keys():
                raise UnprovenError
            plain = {}
            for name, (key, leaves, prover) in fields.items():
                plain[key] = item if type(item := held[name]) in leaves else prover(item, depth - 1)
            return plain

        return prove
