"""The values of the documents layer, shared by the blocking and the asyncio API."""

from __future__ import annotations

import importlib
from base64 import b64decode
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any

from .. import _native
from .._base._reader import Source

Heads = Iterable[str | bytes]


@dataclass(frozen=True, slots=True)
class DocumentInfo:
    """A stored document."""

    name: str
    id: str
    """New each time that the name is created."""
    heads: list[str]
    """The hashes of its latest changes, in hex."""
    changes: int
    waiting: int
    """Changes that are stored, but lack one that they depend on."""
    bytes: int


@dataclass(frozen=True, slots=True)
class DocumentUpdate:
    """What `Document.changes` returns, and `Document.watch` yields."""

    heads: list[str]
    data: bytes
    """Automerge changes or a whole document, for an incremental load. Empty in a watch with `json`."""
    value: Any
    """Only in a watch with `json`."""


def to_hex(heads: Heads) -> list[str]:
    if isinstance(heads, (str, bytes)):
        raise TypeError("since must be a list of heads, such as [head]")
    return [head.hex() if isinstance(head, bytes) else head for head in heads]


def to_info(reply: dict[str, Any]) -> DocumentInfo:
    return DocumentInfo(*(reply[name] for name in DocumentInfo.__match_args__))


def to_update(reply: dict[str, Any]) -> DocumentUpdate:
    return DocumentUpdate(reply["heads"], b64decode(reply.get("data", "")), reply.get("value"))


def _read_updates(read_parts: Any, op: _native.Op) -> list[DocumentUpdate]:
    return [to_update(part) for part in read_parts(op)]


def updates(source: Source[Any]) -> Source[DocumentUpdate]:
    source.read = partial(_read_updates, source.read)
    return source


def automerge_core() -> Any:
    try:
        return importlib.import_module("automerge.core")
    except ImportError as error:
        raise ImportError("Document.sync needs Automerge 1; run: pip install automerge==1.0.0rc1") from error
