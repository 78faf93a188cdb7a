"""The blocking API of actors. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Any, TypeVar, overload

from .._base._dispatcher import Serving
from .._base._durations import Duration
from .._base._namespace import Namespace
from .._base._run import handler_loop, run, walk
from .._channels._channels import Headers
from .._tracing._interceptors import Sending
from . import _actor_calls
from ._actor_calls import ActorDeadLetter, ActorInfo, Proxy
from ._actor_class import Arguments, encode_arguments, kind_of
from ._lazy import _actor_host

# asyncio module: return Items

T = TypeVar("T")


class ActorRegistration(Serving):
    """Keeps a node hosting a kind of actors until it or the node is closed. Running calls still end."""


class Actors(Namespace):
    """Objects with methods, whose state is stored after each call: `node.actors`.

    A `kind` is a class that `aspen.actor` has declared, or its name.
    """

    def register(self, cls: type, *, timeout: Duration | None = None) -> ActorRegistration:
        # asyncio doc: {} `async def` methods run on this event loop, plain ones on threads.
        """Makes this node a host of the class's kind. Errors: AlreadyExists, TypeError (an unsupported annotation).

        Up to 1,024 actors of a kind run at once, each one method at a time.
        """
        return self._register(cls, timeout)

    def _register(
        self, cls: type, timeout: Duration | None, *, partitions: int = 0, retry_for: Duration | None = None
    ) -> ActorRegistration:
        release = self._app_release or self._node._root._release
        call = _actor_host.register(self._node, cls, release, partitions, retry_for, handler_loop(), timeout)
        return ActorRegistration(run(call))

    @overload
    def get(
        self,
        kind: type[T],
        id: str,
        *,
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
        # asyncio: ) -> AsyncProxy: ...
    ) -> T: ...
    @overload
    def get(
        self, kind: str, id: str, *, idempotency_key: str | None = None, timeout: Duration | None = None
    ) -> Any: ...
    def get(
        self, kind: type | str, id: str, *, idempotency_key: str | None = None, timeout: Duration | None = None
    ) -> Any:
        """A proxy whose methods work as `call` does, each with these options. With a class, they have its types."""
        return Proxy(kind, id, partial(self._call, kind_of(kind), id, None, idempotency_key, timeout))

    def call(
        self,
        kind: type | str,
        id: str,
        method: str,
        arguments: Arguments = (),
        *,
        returns: Any = Any,
        headers: Headers = None,
        idempotency_key: str | None = None,
        timeout: Duration | None = None,
    ) -> Any:
        """Calls a method and returns its result, as the type `returns`. The first call creates the actor.

        A call that returns has changed the state exactly once. Errors: RemoteError (the method raised, and changed
        nothing), NotFound (a new actor's kind has no host), LimitExceeded, InvalidArgument (a cycle of calls).

        For a day after a call with an `idempotency_key` has succeeded, the same call gets its result and does not run.
        """
        data = encode_arguments(arguments)
        return self._call(kind_of(kind), id, headers, idempotency_key, timeout, method, data, returns)

    def info(self, kind: type | str, id: str, *, timeout: Duration | None = None) -> ActorInfo:
        """Reads the stored actor, which needs no host. Errors: NotFound."""
        return run(_actor_calls.info(self._node, kind, id, timeout))

    def delete(self, kind: type | str, id: str, *, timeout: Duration | None = None) -> None:
        """Deletes the state, timers, outputs and dead letters. A later call creates it again. Errors: NotFound."""
        run(_actor_calls.delete(self._node, kind, id, timeout))

    def list(self, kind: type | str | None = None, *, timeout: Duration | None = None) -> Iterator[ActorInfo]:
        """The actors of one kind or of all, by name. It reads them in pages."""
        return walk(_actor_calls.actors(self._node, kind, timeout))

    def set_state(
        self, kind: type | str, id: str, state: object, *, version: int | None = None, timeout: Duration | None = None
    ) -> None:
        """Replaces the stored state, which needs no host. Bytes and text are stored as they are, other values as JSON.

        `version` is the kind's version that the state is for; by default it stays. Errors: NotFound.
        """
        run(_actor_calls.set_state(self._node, kind, id, state, version, timeout))

    def dead_letters(
        self, kind: type | str | None = None, *, timeout: Duration | None = None
    ) -> Iterator[ActorDeadLetter]:
        """The one-way calls and timers that have failed, by actor and then the oldest first. It reads them in pages."""
        return walk(_actor_calls.dead_letters(self._node, kind, timeout))

    def retry(self, letter: ActorDeadLetter | str, *, timeout: Duration | None = None) -> None:
        """Runs a dead letter again. It counts once and is gone, or raises as `call` does and stays."""
        run(_actor_calls.settle(self._node, letter, True, timeout))

    def discard(self, letter: ActorDeadLetter | str, *, timeout: Duration | None = None) -> None:
        """Deletes a dead letter. Errors: NotFound."""
        run(_actor_calls.settle(self._node, letter, False, timeout))

    def _call(
        self,
        kind: str,
        id: str,
        headers: Headers,
        key: str | None,
        timeout: Duration | None,
        method: str,
        data: bytes,
        returns: Any,
    ) -> Any:
        with Sending(self._node, "actor_call", f"{kind}.{method}", headers) as sent:
            return run(_actor_calls.call(self._node, (kind, id, method), data, returns, sent, key, timeout))
