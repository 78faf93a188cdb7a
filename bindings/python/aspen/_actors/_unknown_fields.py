"""The stored fields of records that only other code of the same version declares, as during a rolling deploy.

They belong to the object that was loaded, and are saved wherever a call moves it.
"""

from __future__ import annotations

from collections.abc import Container
from contextvars import ContextVar
from typing import Any

#: By a record's id: the record, which keeps that id in use, and its unknown fields.
UnknownFields = dict[int, tuple[object, dict[str, Any]]]

collecting: ContextVar[UnknownFields | None] = ContextVar("aspen.unknown_fields", default=None)


def note_unknown(record: object, stored: dict[str, Any], known: Container[str]) -> None:
    found = collecting.get()
    if found is not None and (unknown := {key: item for key, item in stored.items() if key not in known}):
        found[id(record)] = record, unknown
