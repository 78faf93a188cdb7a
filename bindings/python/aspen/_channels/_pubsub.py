"""The blocking API of channels and typed streams. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Generic, Literal, TypeVar, Unpack

from .._base._durations import Duration
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._reader import Reader
from .._base._run import run
from .._base._types import Bytes
from .._native import try_publish
from .._tracing._interceptors import Sending
from . import _channels, _typed_streams
from ._channels import ChannelPolicy, Headers, Message, PolicyOptions, PublishReport, SubscribeOptions
from ._typed_streams import ConsumerInfo, ProduceOptions, Sink, TypedMessage, typed_message

T = TypeVar("T")


class _Subscribed(Reader[T]):
    def ack(self, *, timeout: Duration | None = None) -> None:
        """In a reliable queue group, acknowledges the last message. Asking for the next one does so too."""
        if not self._source.holds_unread():  # else its fetch has acknowledged all that the program has seen
            run(_channels.ack(self._source, timeout))

    def nack(self, *, give_up: bool = False, timeout: Duration | None = None) -> None:
        """In a reliable queue group, has the last message delivered again after a delay.

        After `attempts_max` attempts, or with `give_up`, it is dropped. Its publisher's `flush(handled=True)` fails.
        """
        run(_channels.nack(self._source, give_up, timeout))

    def drain(self, *, timeout: Duration | None = None) -> None:
        """Stops new messages. Unlike after `close`, iteration ends only after those that were sent already.

        In a reliable queue group it ends at the next read, and the unread messages go to other members.
        """
        run(_channels.drain(self._source, timeout))

    def statistics(self, *, timeout: Duration | None = None) -> _channels.SubscriptionStatistics:
        """How many messages were read, were lost and are waiting."""
        return run(_channels.statistics(self._source, timeout))


class Subscription(_Subscribed[Message]):
    """Yields each publisher's messages in order, until the subscription or its node closes.

    By default, a reader that stops for 3 s can lose messages; `Message.missed` then counts them.
    """


class Consumer(_Subscribed[TypedMessage[T]]):
    """A subscription whose messages have a typed `value`."""


class Producer(Handle, Generic[T]):
    """The sending end of a typed stream."""

    def __init__(self, sink: Sink) -> None:
        self._sink = sink

    def _close(self) -> None:
        self._sink.handle.close()

    def send(self, value: T, *, headers: Headers = None, wait: bool = True, timeout: Duration | None = None) -> None:
        """Like `Node.publish`. Raises DecodeError if `value` does not have the producer's type."""
        with Sending(self._sink.node, "publish", self._sink.name, headers) as sent:
            run(self._sink.send([value], sent.headers, wait, timeout))

    def send_many(
        self, values: Iterable[T], *, headers: Headers = None, wait: bool = True, timeout: Duration | None = None
    ) -> None:
        """Sends all of `values` in order, or none."""
        with Sending(self._sink.node, "publish", self._sink.name, headers, values) as sent:
            run(self._sink.send(values, sent.headers, wait, timeout))

    def set_snapshot(self, state: object, *, timeout: Duration | None = None) -> None:
        """Sets the state after all values sent so far. A new consumer gets it, and then every later value.

        Set a new one before the later values reach 32 MiB; `send` raises LimitExceeded then.
        """
        run(self._sink.set_snapshot(state, timeout))

    def consumers(self, *, timeout: Duration | None = None) -> list[ConsumerInfo]:
        """The matching subscriptions, with their state and counters."""
        return run(self._sink.consumers(0, timeout))

    def wait_for_consumers(self, count: int = 1, *, timeout: Duration | None = None) -> None:
        """Waits until `count` consumers are active, by default without a time limit."""
        run(self._sink.consumers(count, timeout))


class PubSub(NodeBase):
    """The methods of `aspen.Node` for channels and typed streams."""

    def publish(
        self, channel: str, data: Bytes, *, headers: Headers = None, wait: bool = True, timeout: Duration | None = None
    ) -> None:
        """Queues a message of up to 4 MiB for every subscriber, waiting if one is far behind.

        With `wait=False` it raises Backpressure instead. Other errors: InvalidArgument (the name), LimitExceeded,
        PermissionDenied. After an error nothing is queued.
        """
        # asyncio: plain = headers is None and wait and not self._interceptors and self._in_burst()
        plain = headers is None and wait and not self._interceptors
        started = try_publish(self._handle, channel, data, timeout) if plain else False
        if started is True:
            return
        if not self._interceptors:
            run(_channels.publish(started, self, channel, data, headers, wait, timeout))
            return
        with Sending(self, "publish", channel, headers) as sent:
            run(_channels.publish(started, self, channel, data, sent.headers, wait, timeout))

    def publish_many(
        self,
        channel: str,
        messages: Iterable[Bytes],
        *,
        headers: Headers = None,
        wait: bool = True,
        timeout: Duration | None = None,
    ) -> None:
        """Publishes up to 128 MiB of messages in order: all of them, or none. Faster than repeated `publish`."""
        with Sending(self, "publish", channel, headers, messages) as sent:
            run(_channels.publish_many(self, channel, messages, sent.headers, wait, timeout))

    def publish_report(
        self, channel: str, data: Bytes, *, headers: Headers = None, wait: bool = True, timeout: Duration | None = None
    ) -> PublishReport:
        """Publishes a message and waits for each subscriber's node to accept or refuse it."""
        with Sending(self, "publish", channel, headers) as sent:
            return run(_channels.publish_report(self, channel, data, sent.headers, wait, timeout))

    def flush(
        self,
        *,
        handled: bool = False,
        empty_groups: Literal["skip", "wait"] | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Waits until the subscribers' nodes have everything published so far.

        With `handled`, reliable queue groups must also have acknowledged it. A dead node is skipped, unless its
        subscription is reliable. `flush` raises Unavailable for that one, and for a live node that is out of reach.
        `empty_groups` says whether `handled` waits for a queue group whose last subscriber has just closed.
        """
        run(_channels.flush(self, handled, empty_groups, timeout))

    def subscribe(
        self,
        pattern: str,
        group: str | None = None,
        *,
        timeout: Duration | None = None,
        **options: Unpack[SubscribeOptions],
    ) -> Subscription:
        """Subscribes to the channels that match `pattern`, and returns once the known publishers know.

        `*` matches one segment and a final `>` one or more. `timeout` limits only this call.

        group: a queue group; each message goes to one of its members.
        delivery: "lossy", "ordered" (the default) or "reliable".
        queue_bytes, queue_messages: limits of unread messages.
        overflow: at those limits, "block", "drop_oldest", "drop_newest" or "disconnect".
        publisher, publisher_tags: only from this node, or from nodes with these tags ("!tag": without).
        retained: False skips the messages that a policy keeps for late joiners.
        attempts_max: how often it gets a message that it answers with `nack`; 5 by default.
        """
        return Subscription(run(_channels.subscribe(self, pattern, group, options, timeout, Message)))

    def produce(
        self, name: str, declared: type[T], *, timeout: Duration | None = None, **options: Unpack[ProduceOptions]
    ) -> Producer[T]:
        """Opens a typed stream on the channel `name`. `declared` is a dataclass or another type that JSON can hold.

        encoding: "json" (the default) or "cbor".
        to: a node id; makes a direct stream, which waits for that node's consumer.
        consumer_tags, consumers_max: which consumers are served, and how many.
        bytes_per_second: the egress limit, for all consumers together.
        """
        return Producer(run(_typed_streams.produce(self, name, declared, options, timeout)))

    def consume(
        self,
        pattern: str,
        declared: type[T],
        group: str | None = None,
        *,
        timeout: Duration | None = None,
        **options: Unpack[SubscribeOptions],
    ) -> Consumer[T]:
        """Like `subscribe`, for values of the type `declared`."""
        make = typed_message(declared)
        return Consumer(run(_channels.subscribe(self, pattern, group, options, timeout, make)))

    def set_channel_policy(
        self, pattern: str, *, timeout: Duration | None = None, **options: Unpack[PolicyOptions]
    ) -> None:
        """Creates or replaces a policy, with the fields of `aspen.ChannelPolicy`. Needs the admin permission."""
        run(_channels.set_policy(self, pattern, options, timeout))

    def remove_channel_policy(self, pattern: str, *, timeout: Duration | None = None) -> None:
        """Removes the policy for exactly this pattern. Errors: NotFound."""
        run(_channels.remove_policy(self, pattern, timeout))

    def channel_policies(self, *, timeout: Duration | None = None) -> list[ChannelPolicy]:
        """All policies, sorted by pattern."""
        return run(_channels.policies(self, timeout))
