"""Turns a received request into what its handler's first parameter declares."""

from __future__ import annotations

import dataclasses
import inspect
import sys
import typing
from collections.abc import AsyncIterable, AsyncIterator, Callable, Iterable, Iterator
from types import SimpleNamespace
from typing import Any

from .._base._dispatcher import is_async, log
from .._base._reader import AsyncReader, Reader, Source
from .._base._schema import Decoder, decoder
from ..errors import BadRequest
from ._rpc import as_async


def _declared_type(handler: Callable[..., object]) -> Any:
    try:
        annotation = next(iter(inspect.signature(handler).parameters.values())).annotation
    except (StopIteration, TypeError, ValueError):  # a builtin without a signature
        return Any
    if annotation is inspect.Parameter.empty:
        return Any
    function = inspect.unwrap(getattr(handler, "func", handler))  # of a functools.partial
    names = getattr(function, "__globals__", None) or vars(sys.modules[function.__module__])
    return typing.get_type_hints(SimpleNamespace(__annotations__={"request": annotation}), names)["request"]


def _require_bytes(value: object) -> object:
    if not isinstance(value, bytes):
        raise BadRequest("the value: expected raw bytes, got JSON")
    return value


def _checker(declared: Any) -> Decoder:
    if declared is bytes:
        return _require_bytes
    check = decoder(declared)
    if bytes not in typing.get_args(declared) or typing.get_origin(declared) in (list, tuple, dict):
        return check
    return lambda value: value if isinstance(value, bytes) else check(value)


class _AsyncParts(AsyncIterator[object]):
    """Not a generator, which a cancelled read would end."""

    def __init__(self, check: Decoder, reader: AsyncReader[Any]) -> None:
        self._check = check
        self._reader = reader

    async def __anext__(self) -> object:
        return self._check(await anext(self._reader))


class RequestType:
    """What a handler takes. Without an annotation that is a value or an iterator, whichever the caller sends."""

    def __init__(self, method: str, handler: Callable[..., object]) -> None:
        self._async = is_async(handler)
        self._streamed = False
        self._check: Decoder | None = None
        declared = None
        try:
            declared = _declared_type(handler)
            if (typing.get_origin(declared) or declared) in (Iterator, Iterable, AsyncIterator, AsyncIterable):
                self._streamed = True
                declared = (*typing.get_args(declared), Any)[0]
            if declared not in (Any, object):
                self._check = _checker(declared)
        except (NameError, TypeError) as error:
            if dataclasses.is_dataclass(declared):
                raise TypeError(f"the request type of {method!r}: {error}") from None
            log.warning("requests to %r are not checked against the handler's annotation: %s", method, error)

    def _checked(self, value: object) -> object:
        return self._check(value) if self._check else value

    def from_value(self, value: object) -> object:
        value = self._checked(value)
        if not self._streamed:
            return value
        return as_async(iter([value])) if self._async else iter([value])

    def from_parts(self, source: Source[Any]) -> object:
        if self._check and not self._streamed:
            raise BadRequest("the method takes one request, not a stream")
        return _AsyncParts(self._checked, AsyncReader(source)) if self._async else map(self._checked, Reader(source))
