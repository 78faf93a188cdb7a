"""The requests and replies of the SQL layer, shared by the blocking and the asyncio API."""

from __future__ import annotations

import base64
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from json.encoder import encode_basestring
from numbers import Integral, Real
from typing import Any

from .. import _native
from .._base._calls import Call
from .._base._durations import Duration, to_nanoseconds
from .._base._reader import Source
from .._payload._codec import parse
from .._payload._encoder import to_json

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
    if not isinstance(value, (int, float)) and isinstance(value, Real):  # such as numpy's
        value = int(value) if isinstance(value, Integral) else float(value)
    if isinstance(value, int) and abs(value) >= 2**53:
        return {"integer": str(value)}
    if isinstance(value, float) and not math.isfinite(value):
        return None if math.isnan(value) else {"real": str(value)}
    return value


def _untag(cell: Any) -> Any:
    if type(cell) is not dict:
        return cell
    [(tag, text)] = cell.items()
    return base64.b64decode(text) if tag == "blob" else int(text) if tag == "integer" else float(text)


def request(
    query: str,
    params: Parameters,
    revision: int | None,
    rows_max: int | None,
    memory_max: int | None,
    federate: str | None,
    cache: bool | None,
) -> bytes:
    plain = revision is None and rows_max is None and memory_max is None and federate is None and cache is None
    if plain and type(params) in (list, tuple):
        try:  # a lookup by key has only text, and would spend much of its time in the general encoder
            texts = ",".join(map(encode_basestring, params))  # type: ignore[arg-type]
            return f'{{"query":{encode_basestring(query)},"params":[{texts}]}}'.encode()
        except (TypeError, UnicodeEncodeError):
            pass
    given: Part = {"query": query}
    if isinstance(params, Mapping):
        given["params"] = {name: _tag(value) for name, value in params.items()}
    elif isinstance(params, (str, bytes)):
        raise TypeError("params must be a list, a tuple or a dict, such as [value]")
    else:
        given["params"] = list(map(_tag, params))
    if not plain:
        given.update(revision=revision, rows_max=rows_max, memory_max=memory_max, federate=federate, cache=cache)
    return to_json(given, "request")


def _read_quick(op: _native.Op) -> Any:
    return parse(_native.read_plugin_body(op)[0])


def quick(node: _native.Node, body: bytes, timeout: Duration | None) -> Call[Part | None]:
    """The whole result of a small lookup, and None for any other query."""
    submit = partial(_native.plugin_call, node, "sql.quick", body, True, True, 0, to_nanoseconds(timeout))
    return Call(submit, _read_quick)


def take_rows(part: Part) -> Iterator[Row]:
    lists = part.pop("rows")
    return (tuple(map(_untag, row)) for row in lists) if "tagged" in part else map(tuple, lists)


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
