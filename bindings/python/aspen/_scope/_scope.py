"""The blocking API of scopes. A `timeout` is in seconds, and 10 when None, except for `close`.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Unpack

from .. import _api_gen as _api
from .. import _native
from .._base._calls import Call, _nothing
from .._base._durations import Duration, to_nanoseconds
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._run import run
from .._base._values import to_positive
from .._daemons import _daemons
from .._daemons._daemon_node import DaemonHandle
from .._daemons._daemons import Reference, SpawnOptions
from .._daemons._fleet import Child, JobChild, Strategy, Supervisor, child_lists, life_of, name_of
from .._daemons._supervision import DaemonGroup
from .._jobs._job_calls import JobBase, SubmitOptions, encode, submitted, to_ids
from .._jobs._jobs import Job
from .._tracing._interceptors import Sending
from ._scope_base import ScopeBase, opening_call


class Scope(ScopeBase, Handle):
    """Owns the work that it starts, which ends when it is closed, at its deadline, or when this process dies.

    Starting work raises Fenced once the scope's lease is lost, and DeadlineExceeded after its deadline.
    """

    def scope(self, *, name: str = "", deadline: Duration | None = None) -> Scope:
        """Opens an inner scope, which ends before this one. The options are those of `node.scope`."""
        call = opening_call(partial(_native.scope_open_inner, self._handle), None, name, deadline)
        return Scope(self._node, run(call), deadline, self)

    def submit(
        self,
        kind: str,
        payload: object = None,
        *,
        delay: Duration = 0,
        after: Iterable[JobBase | str] = (),
        headers: Mapping[str, str] | None = None,
        timeout: Duration | None = None,
        **options: Unpack[SubmitOptions],
    ) -> Job:
        """Like `node.jobs.submit`. Errors: Fenced once the scope's lease is lost."""
        with Sending(self._node, "job_submit", kind, headers) as sent:
            body, ids = encode(payload, "payload"), to_ids(after)
            call = _api.scope_submit(
                self._handle, kind, *body, delay=delay, after=ids, timeout=timeout, **sent.named(), **submitted(options)
            )
            return Job(self._node, run(call))

    def spawn(
        self,
        kind: str,
        name: str,
        on: str | None = None,
        *,
        timeout: Duration | None = None,
        **options: Unpack[SpawnOptions],
    ) -> DaemonHandle:
        """Like `node.daemons.spawn`. Errors: Fenced once the scope's lease is lost."""
        arguments = _daemons.spawn_arguments(kind, name, on, options, timeout)
        run(Call(partial(_native.scope_spawn, self._handle, *arguments), _nothing))
        return DaemonHandle(self._node, *run(_daemons.info_and_life(self._node, name, timeout)))

    def supervise(
        self,
        name: str,
        children: Iterable[Child | JobChild | Supervisor],
        *,
        strategy: Strategy = "one_for_one",
        restarts_max: int = 5,
        period: Duration = 60,
        backoff: Duration | None = None,
        backoff_max: Duration | None = None,
        spread: str | None = None,
        volatile: bool = False,
        timeout: Duration | None = None,
    ) -> DaemonGroup:
        """Like `node.daemons.supervise`. The supervisor is stopped when the scope ends."""
        call = _api.scope_supervise(
            self._handle,
            name,
            **child_lists(children),
            strategy=strategy,
            restarts_max=to_positive(restarts_max, "restarts_max"),
            period=period,
            backoff=backoff,
            backoff_max=backoff_max,
            spread=spread,
            volatile=volatile,
            timeout=timeout,
        )
        return DaemonGroup(self._node, _api.DaemonGroupRow(name, "supervisor", 0, "", run(call)))

    def replica_group(
        self,
        kind: str,
        name: str,
        size: int,
        *,
        tags: Iterable[str] | None = None,
        where: str = "",
        spread: str | None = None,
        volatile: bool = False,
        timeout: Duration | None = None,
    ) -> DaemonGroup:
        """Like `node.daemons.replica_group`. The group is stopped when the scope ends."""
        call = _api.scope_replica_group(
            self._handle, kind, name, size, tags=tags, where=where, spread=spread, volatile=volatile, timeout=timeout
        )
        return DaemonGroup(self._node, _api.DaemonGroupRow(name, "replica", size, "", run(call)))

    def fork_group(
        self,
        parent: Reference | str,
        name: str,
        size: int,
        *,
        tags: Iterable[str] | None = None,
        where: str = "",
        spread: str | None = None,
        volatile: bool = False,
        timeout: Duration | None = None,
    ) -> DaemonGroup:
        """Like `node.daemons.fork_group`. The group is stopped when the scope ends."""
        call = _api.scope_fork_group(
            self._handle,
            name_of(parent),
            name,
            size,
            tags=tags,
            where=where,
            spread=spread,
            volatile=volatile,
            parent_life=life_of(parent),
            timeout=timeout,
        )
        return DaemonGroup(self._node, _api.DaemonGroupRow(name, "fork", size, "", run(call)))

    def standby_group(
        self,
        kind: str,
        name: str,
        size: int,
        *,
        tags: Iterable[str] | None = None,
        where: str = "",
        spread: str | None = None,
        timeout: Duration | None = None,
    ) -> DaemonGroup:
        """Like `node.daemons.standby_group`. The group is stopped when the scope ends."""
        call = _api.scope_standby_group(
            self._handle, kind, name, size, tags=tags, where=where, spread=spread, timeout=timeout
        )
        return DaemonGroup(self._node, _api.DaemonGroupRow(name, "standby", size, "", run(call)))

    def close(self, *, timeout: Duration | None = None) -> None:
        """Ends inner scopes, cancels the jobs and waits for their handlers, and then stops the daemons and groups.

        By default it waits as long as that takes. After an error they still end, in the background.
        """
        try:
            if not self._closed and not self._node.closed:
                run(Call(partial(_native.scope_finish, self._handle, to_nanoseconds(timeout)), _nothing))
        finally:
            self._close()

    def __exit__(self, *exception: object) -> None:
        self.close()


class Scoping(NodeBase):
    """The method of a node that opens scopes."""

    def scope(self, *, lease: Duration | None = None, name: str = "", deadline: Duration | None = None) -> Scope:
        """Opens a scope, for a `with` block. What it starts outlives a dead process by `lease`, 10 s by default.

        It ends by itself `deadline` seconds from now. The errors of the jobs that it cancels have its `name`.
        """
        call = opening_call(partial(_native.scope_open, self._native), lease, name, deadline)
        return Scope(self, run(call), deadline)
