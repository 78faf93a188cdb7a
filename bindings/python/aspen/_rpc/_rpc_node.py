"""The blocking API of RPC.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, TypeVar, Unpack, cast, overload

from .._base._dispatcher import Serving
from .._base._durations import Duration
from .._base._lifetime import NodeBase
from .._base._reader import Reader
from .._base._run import handler_loop, run
from .._tracing._deferred import Streaming
from .._tracing._interceptors import Sending
from ..errors import AspenError
from . import _rpc, _rpc_all, _rpc_server
from ._rpc import ServiceInfo
from ._rpc_all import Need, Reply
from ._rpc_options import CallOptions
from ._rpc_reply_source import ReplySource
from ._rpc_server import Handlers
from ._rpc_upload import upload

T = TypeVar("T")


class Stream(Reader[Any]):
    """Yields the parts of a streamed reply. Closing or dropping it cancels the call.

    An error of the call is raised after the parts sent before it. `next` raises EOFError after the last part.
    After a close, iteration ends quietly for the thread or task that closed it, and raises Cancelled for any other.
    """

    _source: ReplySource

    def __init__(self, source: ReplySource) -> None:
        super().__init__(source)
        # asyncio: source.for_tasks = True
        source.for_tasks = False


class Duplex(Stream):
    """A call that streams in both directions. One thread may send while another reads."""

    def send(self, part: object, *, timeout: Duration | None = None) -> None:
        """Sends a part, waiting while the handler is 1 MiB behind. After a timeout the part stays queued.

        Once the call has ended it raises the call's error, or Cancelled if the handler has finished.
        """
        run(_rpc.send(self._source, part, timeout))

    def finish(self, *, timeout: Duration | None = None) -> None:
        """Ends the request. The rest of the reply can still be read."""
        run(_rpc.finish(self._source, timeout))


class Service(Serving):
    """A service that runs until it or its node is closed. Running calls then have a grace period to finish."""

    _dispatcher: _rpc_server.Server

    def drain(self, *, grace: Duration | None = None, timeout: Duration | None = None) -> None:
        """Closes the service, and waits until its running calls have ended or the grace period is over.

        `grace` counts from now and replaces an earlier grace period; 0 ends the calls at once. If no grace period was
        chosen, the calls may run until `timeout`.
        """
        run(self._dispatcher.drain(grace, timeout))


class RpcMethods(NodeBase):
    _has_served = False

    def serve(
        self,
        name: str,
        handlers: Handlers,
        *,
        concurrency_max: int | None = None,
        queue_max: int = 0,
        typed: bool = False,
        grace: Duration | None = None,
        inherit_deadline: bool | None = None,
        inherit_lifetime: bool | None = None,
        send_stacks: bool = False,
        timeout: Duration | None = None,
    ) -> Service:
        # asyncio doc: {}
        # asyncio doc:
        # asyncio doc: An `async def` handler runs as a task on this event loop, is cancelled with its call, and reads a
        # asyncio doc: streamed request with `async for`. A plain function runs on a thread. The service closes when the
        # asyncio doc: loop cancels its tasks.
        """Provides a service. `handlers` maps each method name to a function from request to reply.

        A generator streams its reply, and a streamed request is an iterator. A request that does not fit the
        parameter's annotation gets BadRequest. Handlers run on threads, may use the node, and can inspect
        `aspen.current_call()`. With `concurrency_max`, that many run, `queue_max` calls wait and the rest are shed.
        `grace` is the time that running calls get after a close: by default 5 s, or 2 s when the node closes.

        With `inherit_deadline`, a handler's own calls get its deadline and end with its call; see `aspen.detached`.
        With `inherit_lifetime`, all its operations do, such as reads, writes and waits for locks. The defaults of 0.4
        turn that on, unless `inherit_deadline` is False.
        A handler's traceback goes to the logger "aspen", and with `send_stacks` also to the caller.

        Without `typed`, only dataclasses, enums and the types of JSON are decoded. With it, so are pydantic models,
        TypedDicts, datetimes and the rest of docs/concepts/payloads.md, and any other annotation raises TypeError.

        Errors: AlreadyExists (this node serves the name), InvalidArgument, PermissionDenied.
        """
        self._has_served = True
        limits = _rpc_server.to_limits(concurrency_max, queue_max, grace)
        server = run(_rpc_server.serve(self, name, handlers, handler_loop(), limits, timeout, typed))
        inherit_lifetime = _rpc_server.inherits_lifetime(self._release, inherit_lifetime, inherit_deadline)
        server.inherit_deadline = bool(inherit_deadline or inherit_lifetime)
        server.inherit_lifetime, server.send_stacks = inherit_lifetime, send_stacks
        return Service(server)

    @overload
    def call(
        self,
        target: str,
        request: object = None,
        *,
        returns: type[T],
        timeout: Duration | None = None,
        **options: Unpack[CallOptions],
    ) -> T: ...

    @overload
    def call(
        self,
        target: str,
        request: object = None,
        *,
        returns: Any = ...,
        timeout: Duration | None = None,
        **options: Unpack[CallOptions],
    ) -> Any: ...

    def call(
        self,
        target: str,
        request: object = None,
        *,
        returns: Any = Any,
        timeout: Duration | None = None,
        **options: Unpack[CallOptions],
    ) -> Any:
        # asyncio doc: {} An async iterator is sent in parts too.
        """Calls "service.method" and returns the reply. Bytes travel raw, and anything else as JSON.

        Waits for a provider until `timeout` (10 s when None). An iterator or a binary file is sent in parts, with
        `timeout` as in `call_stream`. The reply is decoded as `returns`. `aspen.CallOptions` lists the options.

        Errors: RemoteError (the handler raised), BadRequest, NotFound (the method), Overloaded, DeadlineExceeded,
        ConnectionLost. The error's `applied` says whether the handler may have run.
        """
        # asyncio: streamed = isinstance(request, (Iterator, AsyncIterator))
        streamed = isinstance(request, Iterator)
        if not streamed and not self._interceptors:
            return run(_rpc.call(self, target, request, timeout, options, returns))
        with Sending(self, "call", target, options.get("headers")) as sent:
            options["headers"] = sent.headers
            if not streamed:
                return run(_rpc.call(self, target, request, timeout, options, returns))
            opened = run(_rpc.open_call(self, target, timeout, options, returns, duplex=False))
            # asyncio: return upload(Duplex(opened), cast(Any, request))
            return upload(Duplex(opened), cast(Any, request), options.get("source_thread"))

    def call_all(
        self,
        target: str,
        request: object = None,
        *,
        need: Need = "all",
        returns: Any = Any,
        timeout: Duration | None = None,
        **options: Unpack[CallOptions],
    ) -> list[Reply]:
        """Calls every provider, and returns each one's value or error. A late provider's error is DeadlineExceeded.

        With a number for `need`, it returns the first that many values and cancels the other calls, or raises as `call`
        does when too many have failed. `tags` and `where` choose the providers.
        """
        with Sending(self, "call_all", target, options.get("headers")) as sent:
            options["headers"] = sent.headers
            return run(_rpc_all.call_all(self, target, request, need, returns, timeout, options))

    def call_stream(
        self,
        target: str,
        request: object = None,
        *,
        returns: Any = Any,
        timeout: Duration | None = None,
        **options: Unpack[CallOptions],
    ) -> Stream:
        """Like `call`, for a method that replies in parts. `returns` is the type of each.

        `timeout` is the deadline of the whole stream. With None it has none, but must find a provider within 10 s.
        """
        with Streaming(self, target, options) as call:
            return Stream(call.watch(run(_rpc.call_stream(self, target, request, timeout, options, returns))))

    def call_duplex(
        self, target: str, *, returns: Any = Any, timeout: Duration | None = None, **options: Unpack[CallOptions]
    ) -> Duplex:
        """Like `call_stream`, for a call that streams in both directions."""
        with Streaming(self, target, options) as call:
            return Duplex(call.watch(run(_rpc.open_call(self, target, timeout, options, returns, duplex=True))))

    def services(self, *, timeout: Duration | None = None) -> list[ServiceInfo]:
        """The services that live nodes provide."""
        return run(_rpc.services(self, timeout))

    def _drain_services(self) -> None:
        if self._has_served and not self.closed:
            with suppress(AspenError):
                run(_rpc_server.drain_all(self))
