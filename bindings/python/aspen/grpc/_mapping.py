"""How gRPC's statuses and metadata travel. The adapters of all languages agree on it."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any, NamedTuple

from grpc import StatusCode

from .._base._dispatcher import log
from ..errors import AspenError, RemoteError
from ._details import DETAILS_KEY, whole_message

Pairs = Iterable[tuple[str, str | bytes]]

# aspen's own headers, which a handler does not see.
IF_SERVING, CALLER_ADDRESS = "aspen-if-serving", "aspen-caller-address"

_BY_NUMBER = {code.value[0]: code for code in StatusCode if code is not StatusCode.OK}
_BY_ERROR = {
    "CANCELLED": StatusCode.CANCELLED,
    "DEADLINE_EXCEEDED": StatusCode.DEADLINE_EXCEEDED,
    "PERMISSION_DENIED": StatusCode.PERMISSION_DENIED,
    "OVERLOADED": StatusCode.RESOURCE_EXHAUSTED,
    "LIMIT_EXCEEDED": StatusCode.RESOURCE_EXHAUSTED,
    "NOT_FOUND": StatusCode.UNIMPLEMENTED,
    "BAD_REQUEST": StatusCode.INTERNAL,
    "INVALID_ARGUMENT": StatusCode.INTERNAL,
    "INTERNAL": StatusCode.INTERNAL,
    "UNAVAILABLE": StatusCode.UNAVAILABLE,
    "CONNECTION_LOST": StatusCode.UNAVAILABLE,
    "SHUTDOWN": StatusCode.UNAVAILABLE,
}
_KEY = re.compile(r"[0-9a-z_.-]+")
_REQUEST_TEXT = re.compile(r"[ -~]*")
_REPLY_TEXT = re.compile(r"[^\0\n\ud800-\udfff]*")
_HEADERS_MAX, _HEADER_BYTES_MAX = 64, 16_384


class Status(NamedTuple):
    code: StatusCode
    details: str = ""


class Metadatum(NamedTuple):
    key: str
    value: Any


class Failure(Exception):
    """The adapter itself ends a call, as for a message that does not parse."""

    def __init__(self, code: StatusCode, details: str) -> None:
        super().__init__(details)
        self.status = Status(code, details)


OK = Status(StatusCode.OK)


def status_of(error: AspenError | Failure) -> Status:
    if isinstance(error, Failure):
        return error.status
    if isinstance(error, RemoteError) and error.status:
        message = whole_message(error.trailers, error.status) or error.remote_message
        return Status(_BY_NUMBER.get(error.status, StatusCode.UNKNOWN), message)
    return Status(_BY_ERROR.get(error.code, StatusCode.UNKNOWN), error.remote_message or error.message)


def _invalid(key: str, fault: str) -> Failure:
    return Failure(StatusCode.INTERNAL, f"the metadata {key!r} {fault}")


def _to_text(key: str, value: str | bytes, allowed: re.Pattern[str]) -> str:
    if not _KEY.fullmatch(key):
        raise _invalid(key, "has an invalid key; use lower-case letters, digits and _.-")
    if key.endswith("-bin"):
        if not isinstance(value, bytes):
            raise _invalid(key, f"is {type(value).__name__}; it must be bytes")
        return base64.b64encode(value).decode()
    text = value.decode(errors="surrogateescape") if isinstance(value, bytes) else value
    if not isinstance(text, str) or not allowed.fullmatch(text):
        raise _invalid(key, "is not printable ASCII; send bytes under a key that ends in -bin")
    return text


def _add(headers: dict[str, str], given: str | bytes, value: str | bytes, allowed: re.Pattern[str]) -> None:
    key = given.decode("latin-1") if isinstance(given, bytes) else given
    text = _to_text(key, value, allowed)
    headers[key] = f"{headers[key]}\n{text}" if key in headers else text


def to_headers(metadata: Pairs | None) -> dict[str, str]:
    """For a request. Errors: Failure, for what gRPC refuses."""
    headers: dict[str, str] = {}
    for key, value in metadata or ():
        _add(headers, key, value, _REQUEST_TEXT)
    return headers


@lru_cache(maxsize=256)
def _warn_once(method: str, what: str) -> None:
    log.warning("a reply of %s leaves out %s", method, what)


def to_reply_headers(metadata: Pairs | None, method: str) -> dict[str, str]:
    """Leaves out invalid values, and details that do not fit, so that the call keeps its status."""
    headers: dict[str, str] = {}
    for key, value in metadata or ():
        try:
            _add(headers, key, value, _REPLY_TEXT)
        except Failure:
            _warn_once(method, f"the invalid metadata {key!r}; use a lower-case key, and end it in -bin for bytes")
    if DETAILS_KEY in headers:
        size = sum(len(key) + len(text.encode()) for key, text in headers.items())
        if len(headers) > _HEADERS_MAX or size > _HEADER_BYTES_MAX:
            del headers[DETAILS_KEY]
            _warn_once(method, "the details of its status, because trailers hold at most 64 keys and 16 KiB")
    return headers


def _from_text(key: str, text: str) -> str | bytes:
    if not key.endswith("-bin"):
        return text
    try:
        return base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
    except ValueError:
        raise _invalid(key, "is not base64") from None


def _texts(headers: Mapping[str, str]) -> Iterable[tuple[str, str]]:
    return ((name.lower(), text) for name, joined in headers.items() for text in joined.split("\n"))


def to_metadata(headers: Mapping[str, str]) -> tuple[Metadatum, ...]:
    """For a request. Errors: Failure."""
    pairs = (pair for pair in _texts(headers) if pair[0] not in (IF_SERVING, CALLER_ADDRESS))
    return tuple(Metadatum(key, _from_text(key, text)) for key, text in pairs)


def to_reply_metadata(headers: Mapping[str, str]) -> tuple[Metadatum, ...]:
    """Leaves out invalid values."""
    if not headers:
        return ()
    metadata = []
    for key, text in _texts(headers):
        with suppress(Failure):
            metadata.append(Metadatum(key, _from_text(key, text)))
    return tuple(metadata)
