"""The values of the secrets layer, shared by the blocking and the asyncio API."""

from __future__ import annotations

from base64 import b64encode
from dataclasses import dataclass, field

from .._base._keys import to_bytes
from .._base._types import Bytes


@dataclass(frozen=True, slots=True)
class Certificate:
    """What `Secrets.issue` returns. Its texts are PEM."""

    certificate: str
    chain: str
    """From the issuing CA up."""
    serial: str
    expires: int
    """In seconds since 1970."""
    private_key: str | None = field(repr=False)
    """None for a CSR."""


def to_base64(data: Bytes) -> str:
    return b64encode(to_bytes(data, "the data")).decode()
