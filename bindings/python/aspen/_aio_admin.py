"""The asyncio API of forced actions, operators' signatures and the audit log."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Unpack

from . import _admin_calls
from ._admin_calls import Action, AuditEntry, ForcedAction, ForceOptions, OperatorKey, Operators
from ._aio_run import run
from ._lifetime import NodeBase


class Admin:
    """As `aspen.Admin`, for asyncio."""

    def __init__(self, node: NodeBase) -> None:
        self._node = node

    async def force(self, action: Action, target: str = "", **options: Unpack[ForceOptions]) -> ForcedAction:
        """As `aspen.Admin.force`."""
        return await run(_admin_calls.force(self._node, action, target, options))

    async def submit(
        self, request: str, signatures: Iterable[str], *, dry_run: bool = False, timeout: float | None = None
    ) -> ForcedAction:
        """As `aspen.Admin.submit`."""
        return await run(_admin_calls.submit(self._node, request, signatures, dry_run, timeout))

    async def inspect(self, request: str, *, timeout: float | None = None) -> ForcedAction:
        """As `aspen.Admin.inspect`."""
        return await run(_admin_calls.inspect(self._node, request, timeout))

    async def sign(self, request: str, secret: str, *, timeout: float | None = None) -> str:
        """As `aspen.Admin.sign`."""
        return await run(_admin_calls.sign(self._node, request, secret, timeout))

    async def generate_key(self, *, timeout: float | None = None) -> OperatorKey:
        """As `aspen.Admin.generate_key`."""
        return await run(_admin_calls.generate_key(self._node, timeout))

    async def operators(self, *, timeout: float | None = None) -> Operators:
        """As `aspen.Admin.operators`."""
        return await run(_admin_calls.operators(self._node, timeout))

    async def audit(self, *, timeout: float | None = None) -> list[AuditEntry]:
        """As `aspen.Admin.audit`."""
        return await run(_admin_calls.audit(self._node, timeout))
