"""The blocking API of forced actions, operators' signatures and the audit log.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Unpack

from .._base._durations import Duration
from .._base._namespace import Namespace
from .._base._run import run, walk
from . import _admin_calls
from ._admin_calls import Action, AuditEntry, ForcedAction, ForceOptions, ObjectInfo, OperatorKey, Operators


class Admin(Namespace):
    """`generate_key`, `inspect` and `sign` need no network. The other methods need the admin permission."""

    def force(self, action: Action, target: str = "", **options: Unpack[ForceOptions]) -> ForcedAction:
        """Forces an action on the daemon `target` or, without one, on placement or the operators.

        If signatures are required, pass `dry_run=True`, have the result's `request` signed, and `submit` it.
        """
        return run(_admin_calls.force(self._node, action, target, options))

    def submit(
        self, request: str, signatures: Iterable[str], *, dry_run: bool = False, timeout: Duration | None = None
    ) -> ForcedAction:
        """Carries out a signed request. Raises `AlreadyExists` if it has been carried out before."""
        return run(_admin_calls.submit(self._node, request, signatures, dry_run, timeout))

    def inspect(self, request: str, *, timeout: Duration | None = None) -> ForcedAction:
        """Decodes a request, to see what a signature would allow."""
        return run(_admin_calls.inspect(self._node, request, timeout))

    def sign(self, request: str, secret: str, *, timeout: Duration | None = None) -> str:
        """An operator's signature of the request."""
        return run(_admin_calls.sign(self._node, request, secret, timeout))

    def generate_key(self, *, timeout: Duration | None = None) -> OperatorKey:
        """A new key pair, which is stored nowhere."""
        return run(_admin_calls.generate_key(self._node, timeout))

    def operators(self, *, timeout: Duration | None = None) -> Operators:
        """Who must sign forced actions."""
        return run(_admin_calls.operators(self._node, timeout))

    def audit(self, *, timeout: Duration | None = None) -> list[AuditEntry]:
        """The administrative actions, oldest first: the latest 1,000 of each kind."""
        return run(_admin_calls.audit(self._node, timeout))

    def objects(self, prefix: str = "", *, timeout: Duration | None = None) -> list[ObjectInfo]:
        """Everybody's objects whose names start with `prefix`: first job kinds, then the others, each by name."""
        return [*walk(_admin_calls.objects(self._node, prefix, timeout))]

    def remove_object(self, kind: str, name: str, *, timeout: Duration | None = None) -> None:
        """Deletes an object with all that it stores, and ends its claims. Errors: NotFound, WrongKind."""
        run(_admin_calls.remove_object(self._node, kind, name, timeout))

    def protect(self, prefix: str, lock: str | None, *, timeout: Duration | None = None) -> None:
        """Makes the keys with `prefix` read-only, except for writes that are fenced by `lock`. None ends that."""
        run(_admin_calls.protect(self._node, prefix, lock, timeout))
