"""How each kind of an App's handlers starts and drains. Everything here runs on the App's event loop."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from operator import attrgetter
from typing import Any, NamedTuple, get_origin

from .._base._callables import awaited, is_async, require_run, wraps_async
from .._base._context import in_own_context
from .._base._defaults import defaults_of, to_option, warn_once
from .._base._dispatcher import AsyncServing
from .._base._failure import FailureLog
from .._base._pool import RETRY_SECONDS, Pool
from .._channels._aio_pubsub import Consumer, Subscription
from .._channels._channels import Message
from .._channels._typed_streams import TypedMessage
from .._node._aio_node import Node as AsyncNode
from .._payload._codec import body_decoder, decode
from .._payload._handlers import annotation_error, parameter_type
from .._queue._queue import QueueItem
from .._queue._queue_calls import ItemBase
from .._rpc._rpc_server import inherits_lifetime
from ..errors import Cancelled, Shutdown
from ._views import Views

Handler = Callable[..., Any]
Options = Mapping[str, Any]


class Started(NamedTuple):
    task: asyncio.Task[None]
    """Ends when the handler takes no more work."""
    drain: Callable[[], Awaitable[object]]
    """Stops taking work at once, waits for the grace period at most, and hands back the rest."""


Start = Callable[[Views, float], Awaitable[Started]]  # takes the grace period in seconds


async def service(name: str, methods: Mapping[str, Handler], options: Options, node: Views, grace: float) -> Started:
    chosen: dict[str, Any] = {"typed": True, "inherit_deadline": True, "grace": grace, **options}
    release = node.release or node.blocking._release
    chosen["inherit_lifetime"] = inherits_lifetime(release, chosen.get("inherit_lifetime"), chosen["inherit_deadline"])
    served = await node.aio.serve(name, methods, **chosen)
    return Started(served._fetcher, served.drain)


def _retry_for(node: Views) -> float | None:
    return float(defaults_of(node.release or node.blocking._release).retry_for) or None


async def job(
    kind: str, handler: Handler, workflow: bool, options: Options, node: Views, grace: float, *, inherit_lifetime: bool
) -> Started:
    jobs = node.stored.jobs
    jobs._app_release = node.release
    work = jobs.workflow if workflow else jobs.worker
    defaults: Options = {"typed": True, "strict": True} if workflow else {"typed": True, "retry_for": _retry_for(node)}
    worker = await work(kind, handler, **{**defaults, **options})
    worker._dispatcher.inherit_lifetime = inherit_lifetime and not workflow  # a workflow finishes its step
    return Started(worker._fetcher, partial(worker.drain, grace))


async def actor(cls: type, inherit_lifetime: bool, node: Views, grace: float) -> Started:
    actors = node.stored.actors
    actors._app_release = node.release
    host = await actors._register(cls, None, retry_for=_retry_for(node))
    host._dispatcher.inherit_lifetime = inherit_lifetime
    return _hosting(host, grace)


async def daemon(kind: str, factory: Handler, options: Options, node: Views, grace: float) -> Started:
    return _hosting(await node.stored.daemons.register(kind, factory, **options), grace)


def _hosting(host: AsyncServing, grace: float) -> Started:
    async def drain() -> None:
        host.close()
        await asyncio.wait([host._fetcher], timeout=grace)

    return Started(host._fetcher, drain)


async def consumer(name: str, handler: Handler, options: Options, node: Views, grace: float) -> Started:
    queue: Any = node.stored.queue(name)
    declared = _declared_type(handler, ItemBase, "the item's type")
    if not _is_envelope(declared, ItemBase):
        handler = _decoding(handler, declared)
    elif not wraps_async(handler):
        queue._item_type = QueueItem  # whose methods block, as the handler does
    worker = await queue.work(handler, **{"retry_for": _retry_for(node), **options})
    return Started(worker._fetcher, partial(worker.drain, grace))


def _declared_type(handler: Handler, envelope: type, what: str) -> Any:
    """Refuses a type that cannot be decoded now, and not with each delivery."""
    try:
        declared = parameter_type(handler)
        if not _is_envelope(declared, envelope):
            body_decoder(declared)
    except (NameError, TypeError) as error:
        raise annotation_error(what, error) from None
    return declared


def _is_envelope(declared: Any, envelope: type) -> bool:
    """Whether a parameter asks for the message or item itself, and not for its decoded data."""
    origin = get_origin(declared) or declared
    return declared in (Any, object) or (isinstance(origin, type) and issubclass(origin, envelope))


def _decoding(handler: Handler, declared: Any) -> Handler:
    def on_thread(item: ItemBase) -> object:
        return handler(decode(item.data, declared))

    async def on_loop(item: ItemBase) -> object:
        return await awaited(on_thread(item))

    return on_loop if is_async(handler) else on_thread


async def subscriber(pattern: str, handler: Handler, options: Options, node: Views, grace: float) -> Started:
    # Only a reliable queue group gives a stopping member's messages to the others.
    defaults: Options = {"delivery": "reliable"} if options.get("group") else {}
    options = {**defaults, **options}
    chosen, release = options.get("failed_messages"), node.release or node.aio._release
    options = {name: value for name, value in options.items() if name != "failed_messages"}
    rule = to_option(chosen, "failed_messages") or defaults_of(release).failed_messages
    reliable = options["group"] and options["delivery"] == "reliable"
    declared = _declared_type(handler, Message, "the message's type")
    subscription: Subscription | Consumer[Any]
    argument: Callable[[Any], object] | None = None
    if get_origin(declared) is TypedMessage:
        subscription = await node.aio.consume(pattern, declared.__args__[0], **options)
    elif _is_envelope(declared, Message):
        subscription = await node.aio.subscribe(pattern, **options)
    elif declared is bytes:
        subscription, argument = await node.aio.subscribe(pattern, **options), attrgetter("data")
    else:
        subscription, argument = await node.aio.consume(pattern, declared, **options), attrgetter("value")
    title = f"subscriber {pattern}"

    async def on_failure(decoded: bool) -> None:
        if reliable and rule == "retry":
            with suppress(Cancelled, Shutdown):  # the message stays unacknowledged
                await subscription.nack(give_up=not decoded)
        elif reliable and not (chosen or release):
            warn_once(title, f'{title} drops a message when its handler raises; give it failed_messages="retry"')

    listener = _Listener(title, node.aio, subscription, handler, argument, on_failure, release)
    return Started(listener.task, partial(listener.drain, grace))


class _Listener:
    """Calls a handler with one message at a time."""

    def __init__(
        self,
        title: str,
        node: AsyncNode,
        subscription: Subscription | Consumer[Any],
        handler: Handler,
        argument: Callable[[Any], object] | None,
        on_failure: Callable[[bool], Awaitable[None]],
        release: str,
    ) -> None:
        self._isolates = defaults_of(release).subscriber_context == "own"
        self._title = title
        self._on_failure = on_failure
        self._node = node
        self._subscription = subscription
        self._handler = handler
        self._argument = argument
        self._pool = None if is_async(handler) else Pool(f"aspen {title}", 1)
        self._failures = FailureLog()
        self.task = asyncio.create_task(self._listen(), name=f"aspen {title}")

    async def drain(self, grace: float) -> None:
        try:
            async with asyncio.timeout(grace):
                await self._subscription.drain(timeout=grace)
                await asyncio.wait([self.task])
        except TimeoutError:
            pass
        finally:
            self._subscription.close()
            self.task.cancel()

    async def _listen(self) -> None:
        async with self._subscription:
            async for message in self._subscription:
                decoded = True
                try:
                    with self._node.processing(message):
                        decoded = False
                        argument = message if self._argument is None else self._argument(message)
                        decoded = True
                        call = self._call(argument)
                        require_run(await (in_own_context(call) if self._isolates else call), "the subscriber")
                except (KeyboardInterrupt, GeneratorExit):
                    raise
                except BaseException as error:
                    if self.task.cancelling():
                        raise
                    self._failures.report(self._title, error)
                    await self._on_failure(decoded)

    async def _call(self, argument: object) -> object:
        if self._pool is None:
            return await awaited(self._handler(argument))
        return await self._call_on_thread(self._pool, argument)

    async def _call_on_thread(self, pool: Pool, argument: object) -> object:
        # A future cannot carry every exception: StopIteration would never arrive.
        done: Future[tuple[object, BaseException | None]] = Future()
        done.set_running_or_notify_cancel()

        def call() -> None:
            try:
                done.set_result((self._handler(argument), None))
            except BaseException as error:
                done.set_result((None, error))

        pool.submit(0, partial(contextvars.copy_context().run, call))
        while pool.is_starved():
            await asyncio.sleep(RETRY_SECONDS)
        result, error = await asyncio.wrap_future(done)
        if error is not None:
            raise error
        return await awaited(result)
