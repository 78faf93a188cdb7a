"""Typed stream records and operations."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any, Generic, Literal, TypedDict, TypeVar, cast

from .. import _native
from .._base._arguments import require_list, to_name
from .._base._calls import Call, _nothing, to_optional_number
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase
from .._payload._annotations import declares_containers
from .._payload._codec import decoder, parse
from .._payload._encoder import to_json
from .._payload._faults import DecodeError, Decoder
from ._channels import (
    Message,
    MessageKind,  # noqa: F401 - the constructor of TypedMessage inherits this annotation
    Options,
    publish_options,
    to_count,
)

T = TypeVar("T")
S = TypeVar("S")


@dataclass
class TypedMessage(Message, Generic[T]):
    """A message of a typed stream. Its `data` is JSON, whichever encoding the producer chose."""

    _error: str = field(repr=False)
    _decoder: Decoder = field(repr=False)

    @cached_property
    def value(self) -> T:
        """The value as the consumer's type. Raises DecodeError, which names the field; the stream goes on."""
        return cast(T, self._decoder(self._parse()))

    def decode(self, declared: type[S]) -> S:
        """The value as another type, such as that of a snapshot."""
        return cast(S, decoder(declared)(self._parse()))

    def _parse(self) -> Any:
        if self._error:
            raise DecodeError(self._error)
        return parse(self.data)


@dataclass(frozen=True, slots=True)
class ConsumerInfo:
    """A subscription as a producer's node sees it."""

    node: str
    subscription: int
    state: str
    """Either "active", or why not: "denied", "tags", "subnet" or "consumer_limit"."""
    sent: int
    sent_bytes: int
    dropped: int
    queued_bytes: int


class ProduceOptions(TypedDict, total=False):
    encoding: Literal["json", "cbor"]
    to: str | None
    consumer_tags: Iterable[str] | None
    consumers_max: int | None
    bytes_per_second: int | None


def typed_message(declared: type[T]) -> Callable[..., TypedMessage[T]]:
    return partial(TypedMessage, _decoder=decoder(declared))


@dataclass
class Sink:
    """The state and the operations of a producer."""

    node: NodeBase  # keeps it open
    name: str
    handle: _native.Producer
    check: Decoder
    declares_containers: bool

    def send(self, values: Iterable[object], *options: Any) -> Call[None]:
        require_list(values, "values")
        encoded = [to_json(value, "message", self.declares_containers) for value in values]
        for text in encoded:
            self.check(parse(text))
        return Call(partial(_native.producer_send, self.handle, encoded, *publish_options(*options)), _nothing)

    def set_snapshot(self, state: object, timeout: Duration | None) -> Call[None]:
        text = to_json(state, "snapshot", self.declares_containers)
        return Call(partial(_native.producer_snapshot, self.handle, text, to_nanoseconds(timeout)), _nothing)

    def consumers(self, count: int, timeout: Duration | None) -> Call[list[ConsumerInfo]]:
        return Call(
            partial(_native.producer_consumers, self.handle, to_count(count, "count"), to_nanoseconds(timeout)),
            lambda op: [ConsumerInfo(*row) for row in _native.read_consumer_info_list(op)],
        )


def produce(node: NodeBase, name: str, declared: type, options: ProduceOptions, timeout: Duration | None) -> Call[Sink]:
    given, check = Options(options, ProduceOptions), decoder(declared)
    cbor = given.choice("encoding", ("cbor", "json", None)) == 0
    consumers = given.text("to"), given.tags("consumer_tags"), given.count("consumers_max")
    rate = to_optional_number(options.get("bytes_per_second"), "bytes_per_second")
    arguments = to_name(name, "name"), cbor, *consumers, rate, to_nanoseconds(timeout)
    return Call(
        partial(_native.channel_produce, node._native, *arguments),
        lambda op: Sink(node, name, _native.take_producer(op), check, declares_containers(declared)),
    )
