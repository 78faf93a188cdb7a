"""The peer of a call under the rule `grpc_peers = "id"`."""

from __future__ import annotations

from typing import SupportsIndex


class NodePeer(str):
    """`aspen:ID`. OpenTelemetry splits a peer at commas, and fails the call unless the first part has a port."""

    __slots__ = ()

    def split(self, sep: str | None = None, maxsplit: SupportsIndex = -1) -> list[str]:
        return [f"{self}:0"] if sep == "," else super().split(sep, maxsplit)
