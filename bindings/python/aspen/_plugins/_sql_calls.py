"""The requests and replies of the SQL layer, shared by the blocking and the asyncio API."""

from __future__ import annotations

import base64
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from .. import _native
from .._base._reader import Source

Row = tuple[Any, ...]
Parameters = Sequence[object] | Mapping[str, object]
Part = dict[str, Any]


@dataclass(frozen=True, slots=True)
class SqlSummary:
    """What a query did."""

    revision: int | None
    """Of the store, if the query read it."""
    rows: int
    rows_read: int
    cached: bool
    servers: list[str]
    """The nodes that ran it, if it was federated."""
    slices: int
    """The partial aggregates that were merged."""
    bytes_received: int
    """From those servers."""


def _tag(value: object) -> object:
    if type(value) is str:
        return value
    if isinstance(value, (bytes, bytearray, memoryview)):
        return {"blob": base64.b64encode(value).decode()}
    if isinstance(value, int) and abs(value) >= 2**53:
        return {"integer": str(value)}
    if isinstance(value, float) and not math.isfinite(value):
        return None if math.isnan(value) else {"real": str(value)}
    return value


def _untag(cell: Any) -> Any:
    if type(cell) is not dict:
        return cell
    [(tag, text)] = cell.items()
    return (
        base64.b64decode(text)
        if tag == "blob"
        else int(text)
        if tag == "integer"
        else float(text)
    )


def request(
    query: str,
    params: Parameters,
    revision: int | None,
    rows_max: int | None,
    memory_max: int | None,
    federate: str | None,
    cache: bool | None,
) -> Part:
    given: Part = {"query": query}
    if type(params) not in (list, tuple) and isinstance(params, Mapping):
        given["params"] = {name: _tag(value) for name, value in params.items()}
    elif isinstance(params, (str, bytes)):
        raise TypeError("params must be a list, a tuple or a dict, such as [value]")
    else:
        given["params"] = list(map(_tag, params))
    if (revision, rows_max, memory_max, federate, cache) != (None,) * 5:
        given.update(
            revision=revision,
            rows_max=rows_max,
            memory_max=memory_max,
            federate=federate,
            cache=cache,
        )
    return given


def take_rows(part: Part) -> Iterator[Row]:
    lists = part.pop("rows")
    return (
        (tuple(map(_untag, row)) for row in lists)
        if "tagged" in part
        else map(tuple, lists)
    )


def _read(read_parts: Any, header: Part, op: _native.Op) -> list[Row]:
    """Leaves everything but the rows in `header`."""
    rows: list[Row] = []
    for part in read_parts(op):
        rows += take_rows(part)
        header.update(part)
    return rows


def streamed(source: Source[Any], header: Part) -> Source[Row]:
    """Only the last part can lack rows, so an empty batch is still the end."""
    source.read = partial(_read, source.read, header)
    return source


def has_begun(source: Source[Row]) -> bool:
    try:
        return source.ready()
    except EOFError:
        return True
