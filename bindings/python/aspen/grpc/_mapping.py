"""How gRPC's statuses and metadata travel. The adapters of all languages agree on it."""

from __future__ import annotations

import base64
import re
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from grpc import StatusCode

from ..errors import AspenError, RemoteError

Pairs = Iterable[tuple[str, str | bytes]]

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
_TEXT = re.compile(r"[ -~]*")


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
        return Status(_BY_NUMBER.get(error.status, StatusCode.UNKNOWN), error.remote_message)
    return Status(_BY_ERROR.get(error.code, StatusCode.UNKNOWN), error.remote_message or error.message)


def _invalid(key: str, fault: str) -> Failure:
    return Failure(StatusCode.INTERNAL, f"the metadata {key!r} {fault}")


def _to_text(key: str, value: str | bytes) -> str:
    if not _KEY.fullmatch(key):
        raise _invalid(key, "has an invalid key; use lower-case letters, digits and _.-")
    if key.endswith("-bin"):
        if not isinstance(value, bytes):
            raise _invalid(key, f"is {type(value).__name__}; it must be bytes")
        return base64.b64encode(value).decode()
    text = value.decode("latin-1") if isinstance(value, bytes) else value
    if not isinstance(text, str) or not _TEXT.fullmatch(text):
        raise _invalid(key, "is not printable ASCII; send bytes under a key that ends in -bin")
    return text


def to_headers(metadata: Pairs | None) -> dict[str, str]:
    """Errors: Failure, for what gRPC refuses."""
    headers: dict[str, str] = {}
    for given, value in metadata or ():
        key = given.decode("latin-1") if isinstance(given, bytes) else given
        text = _to_text(key, value)
        headers[key] = f"{headers[key]}\n{text}" if key in headers else text
    return headers


def _from_text(key: str, text: str) -> str | bytes:
    if not key.endswith("-bin"):
        return text
    try:
        return base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
    except ValueError:
        raise _invalid(key, "is not base64") from None


def to_metadata(headers: Mapping[str, str]) -> tuple[Metadatum, ...]:
    """Errors: Failure."""
    if not headers:
        return ()
    texts = ((name.lower(), text) for name, joined in headers.items() for text in joined.split("\n"))
    return tuple(Metadatum(key, _from_text(key, text)) for key, text in texts)
