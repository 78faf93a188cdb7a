"""The asyncio API of channels and typed streams."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Generic, TypeVar, Unpack

from . import _channels, _typed_streams
from ._aio_run import run
from ._channels import ChannelPolicy, Headers, Message, PolicyOptions, PublishReport, SubscribeOptions
from ._handles import AsyncHandle, opening
from ._lifetime import NodeBase
from ._reader import AsyncReader
from ._typed_streams import ConsumerInfo, ProduceOptions, Sink, TypedMessage, typed_message
from ._types import Bytes

T = TypeVar("T")


class _Subscribed(AsyncReader[T]):
    async def ack(self, *, timeout: float | None = None) -> None:
        """As `aspen.Subscription.ack`."""
        if not self._source.holds_unread():
            await run(_channels.ack(self._source, timeout))

    async def statistics(self, *, timeout: float | None = None) -> _channels.SubscriptionStatistics:
        """As `aspen.Subscription.statistics`."""
        return await run(_channels.statistics(self._source, timeout))


class Subscription(_Subscribed[Message]):
    """As `aspen.Subscription`, for asyncio."""


class Consumer(_Subscribed[TypedMessage[T]]):
    """As `aspen.Consumer`, for asyncio."""


class Producer(AsyncHandle, Generic[T]):
    """As `aspen.Producer`, for asyncio."""

    def __init__(self, sink: Sink) -> None:
        self._sink = sink

    def _close(self) -> None:
        self._sink.handle.close()

    async def send(self, value: T, *, headers: Headers = None, wait: bool = True, timeout: float | None = None) -> None:
        """As `aspen.Producer.send`."""
        await run(self._sink.send([value], headers, wait, timeout))

    async def send_many(
        self, values: Iterable[T], *, headers: Headers = None, wait: bool = True, timeout: float | None = None
    ) -> None:
        """As `aspen.Producer.send_many`."""
        await run(self._sink.send(values, headers, wait, timeout))

    async def set_snapshot(self, state: object, *, timeout: float | None = None) -> None:
        """As `aspen.Producer.set_snapshot`."""
        await run(self._sink.set_snapshot(state, timeout))

    async def consumers(self, *, timeout: float | None = None) -> list[ConsumerInfo]:
        """As `aspen.Producer.consumers`."""
        return await run(self._sink.consumers(0, timeout))

    async def wait_for_consumers(self, count: int = 1, *, timeout: float | None = None) -> None:
        """As `aspen.Producer.wait_for_consumers`."""
        await run(self._sink.consumers(count, timeout))


class PubSub(NodeBase):
    """The methods of `aspen.aio.Node` for channels and typed streams."""

    async def publish(
        self, channel: str, data: Bytes, *, headers: Headers = None, wait: bool = True, timeout: float | None = None
    ) -> None:
        """As `aspen.Node.publish`."""
        await run(_channels.publish(self, channel, data, headers, wait, timeout))

    async def publish_many(
        self,
        channel: str,
        messages: Iterable[Bytes],
        *,
        headers: Headers = None,
        wait: bool = True,
        timeout: float | None = None,
    ) -> None:
        """As `aspen.Node.publish_many`."""
        await run(_channels.publish_many(self, channel, messages, headers, wait, timeout))

    async def publish_report(
        self, channel: str, data: Bytes, *, headers: Headers = None, wait: bool = True, timeout: float | None = None
    ) -> PublishReport:
        """As `aspen.Node.publish_report`."""
        return await run(_channels.publish_report(self, channel, data, headers, wait, timeout))

    async def flush(self, *, handled: bool = False, timeout: float | None = None) -> None:
        """As `aspen.Node.flush`."""
        await run(_channels.flush(self, handled, timeout))

    @opening
    async def subscribe(
        self,
        pattern: str,
        group: str | None = None,
        *,
        timeout: float | None = None,
        **options: Unpack[SubscribeOptions],
    ) -> Subscription:
        """As `aspen.Node.subscribe`."""
        return Subscription(await run(_channels.subscribe(self, pattern, group, options, timeout, Message)))

    @opening
    async def produce(
        self, name: str, declared: type[T], *, timeout: float | None = None, **options: Unpack[ProduceOptions]
    ) -> Producer[T]:
        """As `aspen.Node.produce`."""
        return Producer(await run(_typed_streams.produce(self, name, declared, options, timeout)))

    @opening
    async def consume(
        self,
        pattern: str,
        declared: type[T],
        group: str | None = None,
        *,
        timeout: float | None = None,
        **options: Unpack[SubscribeOptions],
    ) -> Consumer[T]:
        """As `aspen.Node.consume`."""
        make = typed_message(declared)
        return Consumer(await run(_channels.subscribe(self, pattern, group, options, timeout, make)))

    async def set_channel_policy(
        self, pattern: str, *, timeout: float | None = None, **options: Unpack[PolicyOptions]
    ) -> None:
        """As `aspen.Node.set_channel_policy`."""
        await run(_channels.set_policy(self, pattern, options, timeout))

    async def remove_channel_policy(self, pattern: str, *, timeout: float | None = None) -> None:
        """As `aspen.Node.remove_channel_policy`."""
        await run(_channels.remove_policy(self, pattern, timeout))

    async def channel_policies(self, *, timeout: float | None = None) -> list[ChannelPolicy]:
        """As `aspen.Node.channel_policies`."""
        return await run(_channels.policies(self, timeout))
