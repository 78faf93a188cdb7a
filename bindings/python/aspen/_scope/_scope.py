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
from .._daemons import _daemons
from .._daemons._daemon_node import DaemonHandle
from .._daemons._daemons import SpawnOptions
from .._jobs._job_calls import JobBase, JobOptions, encode, known, to_ids
from .._jobs._jobs import Job
from .._tracing._interceptors import Sending


class Scope(Handle):
    """Owns the jobs and daemons that it starts. They end when it is closed, or when this process dies."""

    def __init__(self, node: NodeBase, handle: _native.Scope) -> None:
        self._node = node
        self._handle = handle
        self._closed = False

    def submit(
        self,
        kind: str,
        payload: object = None,
        *,
        delay: Duration = 0,
        after: Iterable[JobBase | str] = (),
        headers: Mapping[str, str] | None = None,
        timeout: Duration | None = None,
        **options: Unpack[JobOptions],
    ) -> Job:
        """Like `node.jobs.submit`. Errors: Fenced once the scope's lease is lost."""
        with Sending(self._node, "job_submit", kind, headers) as sent:
            body, ids = encode(payload, "payload"), to_ids(after)
            call = _api.scope_submit(
                self._handle, kind, *body, delay=delay, after=ids, timeout=timeout, **sent.named(), **known(options)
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

    def close(self, *, timeout: Duration | None = None) -> None:
        """Cancels the jobs and waits for their handlers, and then shuts down and deletes the daemons.

        By default it waits as long as that takes. After an error they still end, in the background.
        """
        try:
            if not self._closed and not self._node.closed:
                run(Call(partial(_native.scope_finish, self._handle, to_nanoseconds(timeout)), _nothing))
        finally:
            self._close()

    def _close(self) -> None:
        self._closed = True
        self._handle.close()

    def __exit__(self, *exception: object) -> None:
        self.close()


class Scoping(NodeBase):
    """The method of a node that opens scopes."""

    def scope(self, *, lease: Duration | None = None) -> Scope:
        """Opens a scope, for a `with` block. What it starts outlives a dead process by `lease`, 10 s by default."""
        submit = partial(_native.scope_open, self._native, to_nanoseconds(lease, "lease"), "", 0, 0)
        return Scope(self, run(Call(submit, _native.take_scope)))
