"""Sends a request in parts, blocking."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from ..errors import Cancelled
from . import _rpc

if TYPE_CHECKING:
    from ._rpc_node import Duplex


def upload(call: Duplex, parts: Iterator[object]) -> Any:
    with call:
        for part in _rpc.in_parts(parts):
            try:
                call.send(part)
            except Cancelled:  # the handler has answered early
                break
        call.finish()
        return call.next()
