"""Sends a request in parts, blocking."""

from __future__ import annotations

import contextvars
import threading
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from .._base._defaults import defaults_of
from .._base._pool import start_patiently
from ..errors import Cancelled
from . import _rpc

if TYPE_CHECKING:
    from ._rpc_node import Duplex


def _send_all(call: Duplex, parts: Iterator[object]) -> None:
    for part in _rpc.in_parts(parts):
        try:
            call.send(part)
        except Cancelled:  # the handler has answered early
            return
    call.finish()


def _read_reply(call: Duplex) -> Any:
    reply = call.next()
    if call._source.metadata is not None:
        next(call, None)  # the trailers come with the end
    return reply


def _upload_from_thread(call: Duplex, parts: Iterator[object]) -> Any:
    """The call ends on time even if `parts` stalls. The thread then ends with the next part."""
    failures: list[BaseException] = []

    def send() -> None:
        try:
            _send_all(call, parts)
        except BaseException as error:
            failures.append(error)
            call.close()

    def start() -> None:
        threading.Thread(target=contextvars.copy_context().run, args=[send], name="aspen upload", daemon=True).start()

    start_patiently(start)
    try:
        return _read_reply(call)
    except Cancelled:
        if not failures:
            raise
    raise failures.pop()


def upload(call: Duplex, parts: Iterator[object], source_thread: bool | None) -> Any:
    if source_thread is None:
        source_thread = defaults_of(call._source.node._release).source_thread
    with call:
        if source_thread:
            return _upload_from_thread(call, parts)
        _send_all(call, parts)
        return _read_reply(call)
