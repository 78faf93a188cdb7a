"""The blocking API of the secrets layer (layers/secrets/README.md). A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Sequence
from typing import Any

from .._base._durations import Duration
from .._base._lifetime import NodeBase
from .._base._run import run
from .._base._types import Bytes
from . import _plugin_calls
from ._secret_values import Certificate, to_base64


class Secrets:
    """A vault, which is used through its keepers: `node.secrets(vault)`."""

    def __init__(self, node: NodeBase, vault: str, fingerprint: str) -> None:
        self._node = node
        self._vault = {"vault": vault, "fingerprint": fingerprint}

    def call(self, method: str, *, timeout: Duration | None = None, **members: object) -> Any:
        """Calls any method of the layer on this vault, such as `call("key_rotate", name="orders")`."""
        return run(_plugin_calls.call(self._node, f"secrets.{method}", {**members, **self._vault}, True, timeout))

    def get(self, name: str, *, version: int | None = None, timeout: Duration | None = None) -> bytes:
        """A secret's value. Errors: NotFound, also if the version is deleted."""
        return b64decode(self.call("get", name=name, version=version, timeout=timeout)["value"])

    def put(self, name: str, value: Bytes, *, cas: int | None = None, timeout: Duration | None = None) -> int:
        """Returns the new version. Errors: Fenced, if `cas` is not the current version, which is 0 at first."""
        return int(self.call("put", name=name, value=to_base64(value), cas=cas, timeout=timeout)["version"])

    def encrypt(self, key: str, plaintext: Bytes, *, context: str = "", timeout: Duration | None = None) -> str:
        """Encrypts with a transit key. Decrypting needs the same `context`."""
        reply = self.call("encrypt", name=key, plaintext=to_base64(plaintext), context=context, timeout=timeout)
        return str(reply["ciphertext"])

    def decrypt(self, key: str, ciphertext: str, *, context: str = "", timeout: Duration | None = None) -> bytes:
        """Errors: InvalidArgument, if the ciphertext is damaged or has another key or context."""
        reply = self.call("decrypt", name=key, ciphertext=ciphertext, context=context, timeout=timeout)
        return b64decode(reply["plaintext"])

    def sign(self, key: str, data: Bytes, *, timeout: Duration | None = None) -> str:
        """Signs with an Ed25519 transit key."""
        return str(self.call("sign", name=key, data=to_base64(data), timeout=timeout)["signature"])

    def verify(self, key: str, data: Bytes, signature: str, *, timeout: Duration | None = None) -> bool:
        """Whether `sign` made the signature for this data."""
        return bool(self.call("verify", name=key, data=to_base64(data), signature=signature, timeout=timeout)["valid"])

    def issue(
        self,
        role: str,
        common_name: str | None = None,
        *,
        alt_names: Sequence[str] = (),
        ttl: int | None = None,
        csr: str | None = None,
        timeout: Duration | None = None,
    ) -> Certificate:
        """A certificate for a new key, or for the key and names of a `csr`. `ttl` is in seconds."""
        members = {"name": role, "common_name": common_name, "alt_names": alt_names, "ttl": ttl, "csr": csr}
        reply = self.call("issue", timeout=timeout, **members)
        return Certificate(*(reply.get(name) for name in Certificate.__match_args__))
