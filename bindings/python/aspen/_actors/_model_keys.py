"""The keys under which a record's fields are stored. A pydantic model may write one key and read another."""

from __future__ import annotations

import contextlib
import typing
from typing import Any

from .._payload import _annotations
from ._attributes import layout_of


def written_keys(record: Any) -> dict[str, str]:
    """From each field of a dataclass or a model to its key in the state."""
    if _annotations.is_model(record):
        return {name: field.serialization_alias or name for name, field in record.model_fields.items()}
    return {name: name for name in layout_of(record).fields}


def read_keys(record: Any) -> set[str]:
    """Keys that a model reads in place of those that it writes."""
    if not _annotations.is_model(record):
        return set()
    by_name = record.model_config.get("populate_by_name") or record.model_config.get("validate_by_name")
    return {key for name in record.model_fields for key in _accepted(record, name) + [name] * bool(by_name)}


def _accepted(model: Any, name: str) -> list[str]:
    alias = model.model_config.get("validate_by_alias", True) and model.model_fields[name].validation_alias
    return [one for one in getattr(alias, "choices", [alias or name]) if isinstance(one, str)]


def private_hint(model: Any, name: str) -> Any:
    for base in model.__mro__:
        if name in (hints := _annotations.own_annotations(base)):
            holder = type("Holder", (), {"__annotations__": {name: hints[name]}, "__module__": base.__module__})
            with contextlib.suppress(NameError):
                return typing.get_type_hints(holder)[name]
    return Any


def validation_keys(model: Any) -> dict[str, str]:
    """For a model that converts itself: from a key that it writes, but would not read, to one that it reads."""
    renamed = {}
    for name, written in written_keys(model).items():
        if (read := _accepted(model, name)) and written not in read:
            renamed[written] = read[0]
    return renamed
