"""Channel records and operations."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal, TypedDict, TypeVar, cast, get_args

from .. import _native
from .._base._arguments import require_list, to_headers, to_name, to_tags
from .._base._calls import Call, _nothing, adopt, to_optional_number
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._notebook import replacing
from .._base._reader import Source
from .._base._types import Bytes
from ..errors import InvalidArgument, LimitExceeded
from ._batches import PACED_BATCHES, FastSource

T = TypeVar("T")

Headers = Mapping[str, str] | None
Delivery = Literal["lossy", "ordered", "reliable"]
Overflow = Literal["block", "drop_oldest", "drop_newest", "disconnect"]
Visibility = Literal["global", "subnet_local", "parent_visible", "exported"]
MessageKind = Literal["live", "retained", "snapshot", "redelivered"]

# By their numbers in aspen.h.
_DELIVERIES = (None, *get_args(Delivery))
_OVERFLOWS = (None, *get_args(Overflow))
_VISIBILITIES = get_args(Visibility)
_KINDS = get_args(MessageKind)


@dataclass(slots=True)
class Message:
    """A message that a subscription received."""

    channel: str
    data: bytes
    publisher: str
    """The publisher's node id."""
    session: int
    """Changes when the publisher restarts."""
    sequence: int
    """Counts the session's messages on all channels, from 1."""
    missed: int
    """How many of this publisher's messages were lost just before this one."""
    kind: MessageKind
    headers: dict[str, str]
    cause: bytes
    """Of a daemon's output; otherwise empty."""


_read_messages = _native.MessageReader(Message, _KINDS).read  # src/message_batch.cc lists the fields too


@dataclass(frozen=True, slots=True)
class PublishReport:
    """What became of one message. A queue group counts as one subscription."""

    attempted: int
    delivered: int
    refused: list[tuple[str, str]]
    """A node id and a reason for each: "denied", "tags", "queue_full", "closed" or "unconfirmed"."""


@dataclass(frozen=True, slots=True)
class SubscriptionStatistics:
    """The counters of a subscription."""

    delivered: int
    delivered_bytes: int
    missed: int
    """Lost messages, including those after the last one read."""
    queued: int
    queued_bytes: int
    publishers: int


class _QueueOptions(TypedDict, total=False):
    delivery: Delivery | None
    overflow: Overflow | None
    queue_bytes: int | None
    queue_messages: int | None


class SubscribeOptions(_QueueOptions, total=False):
    publisher: str | None
    publisher_tags: Iterable[str] | None
    retained: bool
    attempts_max: int | None


class PolicyOptions(_QueueOptions, total=False):
    publish_permission: str | None
    publish_tags: Iterable[str] | None
    subscribe_permission: str | None
    subscribe_tags: Iterable[str] | None
    retain: int
    publish_where: str | None
    subscribe_where: str | None
    visibility: Visibility
    export_to: Iterable[str] | None


@dataclass(frozen=True, slots=True)
class ChannelPolicy:
    """The rules for the channels that match a pattern. An empty or zero field sets no rule."""

    pattern: str
    publish_permission: str
    publish_tags: list[str]
    subscribe_permission: str
    subscribe_tags: list[str]
    delivery: Delivery | None
    overflow: Overflow | None
    queue_bytes: int
    queue_messages: int
    retain: int
    publish_where: str
    """A predicate that publishers must match."""
    subscribe_where: str
    visibility: Visibility
    export_to: list[str]
    """With the visibility "exported": subnets, such as "1.2"."""


class Options:
    """Converts the keyword arguments that a TypedDict declares."""

    def __init__(self, given: Mapping[str, Any], declared: type) -> None:
        if unknown := given.keys() - declared.__annotations__.keys():
            raise TypeError(f"unknown option {min(unknown)!r}; the options are {', '.join(declared.__annotations__)}")
        self._get = given.get

    def text(self, name: str) -> str:
        return "" if (value := self._get(name)) is None else to_name(value, name)

    def tags(self, name: str) -> list[str]:
        return to_tags(self._get(name))

    def count(self, name: str) -> int:
        return to_count(self._get(name), name)

    def choice(self, name: str, choices: Sequence[str | None]) -> int:
        if (value := self._get(name)) not in choices:
            raise InvalidArgument(f"{name} is {value!r}; use one of {', '.join(filter(None, choices))}")
        return choices.index(value)

    def queue(self) -> tuple[int, int, int, int]:
        rules = self.choice("delivery", _DELIVERIES), self.choice("overflow", _OVERFLOWS)
        return *rules, self.count("queue_bytes"), self.count("queue_messages")


def to_count(value: int | None, what: str) -> int:
    if (count := to_optional_number(value, what)) >= 2**32:
        raise LimitExceeded(f"{what} is {count}; it must be below 2^32")
    return count


def publish_options(headers: Headers, wait: bool, timeout: Duration | None) -> tuple[dict[str, str], bool, int]:
    return to_headers(headers), not wait, to_nanoseconds(timeout)


def publish(started: _native.Op | bool, node: NodeBase, channel: str, data: Bytes, *options: Any) -> Call[None]:
    """`started` is the operation that `_native.try_publish` left, or False."""
    if isinstance(started, _native.Op):
        return Call(partial(adopt, started), _nothing)
    arguments = to_name(channel, "channel"), to_bytes(data, "message"), *publish_options(*options)
    return Call(partial(_native.channel_publish, node._native, *arguments), _nothing)


def publish_many(node: NodeBase, channel: str, messages: Iterable[Bytes], *options: Any) -> Call[None]:
    require_list(messages, "messages")
    arguments = to_name(channel, "channel"), [to_bytes(one, "message") for one in messages], *publish_options(*options)
    return Call(partial(_native.channel_publish_many, node._native, *arguments), _nothing)


def publish_report(node: NodeBase, channel: str, data: Bytes, *options: Any) -> Call[PublishReport]:
    def report(op: _native.Op) -> PublishReport:
        attempted, delivered, nodes, reasons = _native.read_publish_report(op)
        return PublishReport(attempted, delivered, list(zip(nodes, reasons, strict=True)))

    arguments = to_name(channel, "channel"), to_bytes(data, "message"), *publish_options(*options)
    return Call(partial(_native.channel_publish_report, node._native, *arguments), report)


def flush(node: NodeBase, handled: bool, empty_groups: str | None, timeout: Duration | None) -> Call[None]:
    rule = to_name(empty_groups or "", "empty_groups")
    return Call(partial(_native.channel_flush, node._native, bool(handled), rule, to_nanoseconds(timeout)), _nothing)


def subscribe(
    node: NodeBase,
    pattern: str,
    group: str | None,
    options: SubscribeOptions,
    timeout: Duration | None,
    make: Callable[..., T],
) -> Call[Source[T]]:
    """`make` is Message, or it builds a typed message and also takes the engine's conversion error."""
    typed = cast(object, make) is not Message
    # Fetched messages have left the queue, so a large batch would escape its limits.
    limited = any(options.get(name) for name in ("overflow", "queue_bytes", "queue_messages"))
    source: type[Source[T]] = Source if group or limited else FastSource

    def read_typed(op: _native.Op) -> list[T]:
        return [make(*row[:6], _KINDS[row[6]], *row[7:]) for row in _native.read_channel_message_list(op)]

    def opened(op: _native.Op) -> Source[T]:
        handle = _native.take_subscription(op)
        fetch = partial(_native.subscription_next, handle, PACED_BATCHES)
        return source(node, f"the subscription to {pattern!r}", handle, fetch, read_typed if typed else _read_messages)

    given = Options(options, SubscribeOptions)
    names = to_name(pattern, "pattern"), "" if group is None else to_name(group, "group")
    filters = given.text("publisher"), given.tags("publisher_tags"), not options.get("retained", True)
    arguments = *names, *given.queue(), *filters, typed, given.count("attempts_max"), to_nanoseconds(timeout)
    call = Call(partial(_native.channel_subscribe, node._native, *arguments), opened)
    return replacing(call, node, ("subscription", *names))


def ack(source: Source[T], timeout: Duration | None) -> Call[None]:
    handle = cast(_native.Subscription, source.handle)
    return Call(partial(_native.subscription_ack, handle, to_nanoseconds(timeout)), _nothing)


def nack(source: Source[T], give_up: bool, timeout: Duration | None) -> Call[None]:
    if source.holds_unread():
        raise InvalidArgument("nack is for the last message of a reliable queue group, before the next read")
    handle = cast(_native.Subscription, source.handle)
    return Call(partial(_native.subscription_nack, handle, bool(give_up), to_nanoseconds(timeout)), _nothing)


def drain(source: Source[T], timeout: Duration | None) -> Call[None]:
    submit = partial(_native.subscription_drain, cast(_native.Subscription, source.handle), to_nanoseconds(timeout))
    source.draining = True
    return Call(submit, _nothing)


def statistics(source: Source[T], timeout: Duration | None) -> Call[SubscriptionStatistics]:
    return Call(
        partial(_native.subscription_statistics, cast(_native.Subscription, source.handle), to_nanoseconds(timeout)),
        lambda op: SubscriptionStatistics(*_native.read_subscription_counters(op)),
    )


def set_policy(node: NodeBase, pattern: str, options: PolicyOptions, timeout: Duration | None) -> Call[None]:
    given = Options({"visibility": "global", **options}, PolicyOptions)
    publishers = given.text("publish_permission"), given.tags("publish_tags")
    subscribers = given.text("subscribe_permission"), given.tags("subscribe_tags")
    rules = *publishers, *subscribers, *given.queue(), given.count("retain")
    predicates = given.text("publish_where"), given.text("subscribe_where")
    subnets = given.choice("visibility", _VISIBILITIES), given.tags("export_to")
    arguments = to_name(pattern, "pattern"), *rules, *predicates, *subnets, to_nanoseconds(timeout)
    return Call(partial(_native.channel_policy_set, node._native, *arguments), _nothing)


def remove_policy(node: NodeBase, pattern: str, timeout: Duration | None) -> Call[None]:
    arguments = to_name(pattern, "pattern"), to_nanoseconds(timeout)
    return Call(partial(_native.channel_policy_remove, node._native, *arguments), _nothing)


def policies(node: NodeBase, timeout: Duration | None) -> Call[list[ChannelPolicy]]:
    def read(op: _native.Op) -> list[ChannelPolicy]:
        rows = _native.read_channel_policy_list(op)
        return [
            ChannelPolicy(
                *row[:5], _DELIVERIES[row[5]], _OVERFLOWS[row[6]], *row[7:12], _VISIBILITIES[row[12]], row[13]
            )
            for row in rows
        ]

    return Call(partial(_native.channel_policies, node._native, to_nanoseconds(timeout)), read)
