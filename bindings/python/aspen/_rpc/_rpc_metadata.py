"""The headers and trailers of a reply, on the caller's side."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TypeVar

from .. import _native
from .._base._calls import Call
from ..errors import AspenError

T = TypeVar("T")


@dataclass(slots=True)
class ReplyMetadata:
    """Pass one as a call's `metadata`, and the call fills it, also when it fails.

    A stream has its headers by its first part, and its trailers at its end.
    """

    headers: dict[str, str] = field(default_factory=dict)
    trailers: dict[str, str] = field(default_factory=dict)


def fill_from_error(metadata: ReplyMetadata, error: BaseException | None) -> None:
    """A local error, such as that of a close, leaves what has arrived."""
    if isinstance(error, AspenError):
        metadata.headers.update(error.headers)
        metadata.trailers.update(error.trailers)


class _Filling(Call[T]):
    __slots__ = ("_metadata",)

    def __init__(self, call: Call[T], metadata: ReplyMetadata) -> None:
        super().__init__(call.submit, call._result)
        self._metadata = metadata

    def finish(self, op: _native.Op) -> T:
        try:
            return super().finish(op)
        except AspenError as error:
            fill_from_error(self._metadata, error)
            raise


def filling(call: Call[T], metadata: ReplyMetadata | None) -> Call[T]:
    """The same operation, whose failure fills `metadata`."""
    return call if metadata is None else _Filling(call, metadata)
