"""Channel records and operations."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import NamedTuple

from . import _native
from ._arguments import require_list, to_name
from ._calls import Call, _nothing, to_nanoseconds
from ._keys import to_bytes
from ._lifetime import NodeBase
from ._reader import Source
from ._types import Bytes
from .errors import Unsupported

_PACED_BATCHES = 0  # as count_max: the engine sizes each batch to the reader's pace


class Message(NamedTuple):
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


def _messages(op: _native.Op) -> list[Message]:
    return list(map(Message._make, _native.read_channel_message_list(op)))


def publish(node: NodeBase, channel: str, data: Bytes, timeout: float | None) -> Call[None]:
    arguments = to_name(channel, "channel"), to_bytes(data, "message"), to_nanoseconds(timeout)
    return Call(partial(_native.channel_publish, node._native, *arguments), _nothing)


def publish_many(node: NodeBase, channel: str, messages: Iterable[Bytes], timeout: float | None) -> Call[None]:
    require_list(messages, "messages")
    arguments = to_name(channel, "channel"), [to_bytes(data, "message") for data in messages], to_nanoseconds(timeout)
    return Call(partial(_native.channel_publish_many, node._native, *arguments), _nothing)


def flush(node: NodeBase, timeout: float | None) -> Call[None]:
    return Call(partial(_native.channel_flush, node._native, to_nanoseconds(timeout)), _nothing)


def subscribe(node: NodeBase, pattern: str, group: None, timeout: float | None) -> Call[Source[Message]]:
    if group is not None:
        raise Unsupported("queue groups are not supported; pass group=None")

    def opened(op: _native.Op) -> Source[Message]:
        handle = _native.take_subscription(op)
        fetch = partial(_native.subscription_next, handle, _PACED_BATCHES)
        return Source(node, f"the subscription to {pattern!r}", handle, fetch, _messages)

    arguments = to_name(pattern, "pattern"), to_nanoseconds(timeout)
    return Call(partial(_native.channel_subscribe, node._native, *arguments), opened)
