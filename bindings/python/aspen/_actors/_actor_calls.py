"""The operations that any node can run on an actor, and the proxy that spells them as methods."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeVar, cast

from .. import _native
from .._base._arguments import to_headers, to_name
from .._base._calls import Call, Pages, _nothing
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._values import to_integer
from .._payload._codec import decoder, parse
from .._payload._encoder import to_json
from .._payload._faults import DecodeError
from .._tracing._interceptors import Sending
from ..errors import InvalidArgument
from ._actor_class import actor_class, encode_arguments, kind_of
from ._actor_context import in_actor

T = TypeVar("T", "ActorInfo", "ActorDeadLetter")


@dataclass(frozen=True, slots=True)
class ActorInfo:
    """A stored actor."""

    name: str
    """KIND/ID, to which permissions and quotas apply."""
    kind: str
    id: str
    host: str
    """The node that would run a call now, or empty."""
    version: int
    """Of the code that saved the state."""
    state_bytes: int
    state: bytes
    """Empty in a list, and for a ticket that has only `admin`."""
    timers: list[str]
    outputs_pending: int


@dataclass(frozen=True, slots=True)
class ActorDeadLetter:
    """A one-way call, a timer or an output that has failed."""

    name: str
    """KIND/ID#NUMBER"""
    kind: str
    id: str
    """Of the actor that was to run it."""
    method: str
    arguments: bytes
    """As they were sent, usually a JSON array. Empty for a ticket that has only `admin`."""
    timer: str
    """Empty for a one-way call."""
    sender: str
    """KIND/ID of the actor that told it, or empty."""
    reason: str
    failed_at_ms: int


class Proxy:
    """Has an actor's methods. `invoke` takes the method's name, its encoded arguments and the type of its result."""

    def __init__(self, actor: type | str, id: str, invoke: Callable[[str, bytes, Any], object]) -> None:
        self.__name = f"{kind_of(actor)}/{to_name(id, 'actor id')}"
        self.__class = None if isinstance(actor, str) else actor_class(actor)
        self.__invoke = invoke

    def __repr__(self) -> str:
        return f"<actor {self.__name!r}>"

    def __setattr__(self, name: str, value: object) -> None:
        if not name.startswith("_Proxy__"):
            raise AttributeError(f"a proxy has only methods; give the actor one that sets {name!r}")
        object.__setattr__(self, name, value)

    def __getattr__(self, name: str) -> Callable[..., object]:
        if name.startswith("_"):
            raise AttributeError(f"{name!r} is private to the actor")
        invoke = self.__invoke
        if self.__class is None:
            return lambda *args: invoke(name, encode_arguments(args), Any)
        method = self.__class.method(name)
        # Kept, so that the next lookup does not come here.
        bound = vars(self)[name] = lambda *args, **kwargs: invoke(name, method.pack(args, kwargs), method.returns)
        return bound


def call(
    node: NodeBase,
    names: tuple[str, str, str],
    data: bytes,
    returns: Any,
    sent: Sending,
    key: str | None,
    timeout: Duration | None,
) -> Call[Any]:
    """`names` are the kind, the id and the method."""
    check = None if returns is Any else decoder(returns)

    def result(op: _native.Op) -> Any:
        try:
            value = parse(op.reply() or b"null")
            return value if check is None else check(value)
        except DecodeError as error:
            error.applied = "maybe"
            raise

    arguments = names[0], to_name(names[1], "actor id"), to_name(names[2], "method"), data, _caller(node)
    options = to_headers(sent.headers), "" if key is None else _to_key(key), to_nanoseconds(timeout)
    return Call(partial(_native.actor_call, node._native, *arguments, *options), result)


def _caller(node: NodeBase) -> int:
    running = in_actor.get()
    return running._work if running is not None and running._node is node._native else 0


def _to_key(key: str) -> str:
    if not to_name(key, "idempotency_key"):
        raise InvalidArgument("idempotency_key is empty; give a key, or None")
    return key


def info(node: NodeBase, actor: type | str, id: str, timeout: Duration | None) -> Call[ActorInfo]:
    arguments = kind_of(actor), to_name(id, "actor id"), to_nanoseconds(timeout)
    return Call(
        partial(_native.actor_get, node._native, *arguments), lambda op: ActorInfo(*_native.read_actor_info(op))
    )


def delete(node: NodeBase, actor: type | str, id: str, timeout: Duration | None) -> Call[None]:
    arguments = kind_of(actor), to_name(id, "actor id"), _caller(node), to_nanoseconds(timeout)
    return Call(partial(_native.actor_delete, node._native, *arguments), _nothing)


def set_state(
    node: NodeBase, actor: type | str, id: str, state: object, version: int | None, timeout: Duration | None
) -> Call[None]:
    is_encoded = isinstance(state, (str, bytes, bytearray, memoryview))
    data = to_bytes(cast(bytes, state), "state") if is_encoded else to_json(state, "state")
    options = version is not None, to_integer(version or 0, "version", low=0), to_nanoseconds(timeout)
    return Call(
        partial(_native.actor_set_state, node._native, kind_of(actor), to_name(id, "actor id"), data, *options),
        _nothing,
    )


def settle(node: NodeBase, letter: ActorDeadLetter | str, retry: bool, timeout: Duration | None) -> Call[None]:
    name = letter.name if isinstance(letter, ActorDeadLetter) else to_name(letter, "letter")
    operation = _native.actor_retry if retry else _native.actor_discard
    return Call(partial(operation, node._native, name, to_nanoseconds(timeout)), _nothing)


class _Listing(Pages[T]):
    def __init__(
        self, start: Callable[..., _native.Op], read: Callable[[_native.Op], list[T]], *options: object
    ) -> None:
        self._start, self._options = start, options
        self._read: Callable[[_native.Op], list[T]] = read
        self._after = ""

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return self._start(self._after, *self._options, queue, tag)

    def _take(self, op: _native.Op) -> list[T]:
        page = self._read(op)
        self._done = not page
        if page:
            self._after = page[-1].name
        return page


def actors(node: NodeBase, actor: type | str | None, timeout: Duration | None) -> Pages[ActorInfo]:
    def read(op: _native.Op) -> list[ActorInfo]:
        return [ActorInfo(*row) for row in _native.read_actor_info_list(op)]

    kind = "" if actor is None else kind_of(actor)
    return _Listing(partial(_native.actor_list, node._native), read, kind, to_nanoseconds(timeout))


def dead_letters(node: NodeBase, actor: type | str | None, timeout: Duration | None) -> Pages[ActorDeadLetter]:
    def read(op: _native.Op) -> list[ActorDeadLetter]:
        return [ActorDeadLetter(*row) for row in _native.read_actor_dead_letter_list(op)]

    kind = "" if actor is None else kind_of(actor)
    return _Listing(partial(_native.actor_dead_letters, node._native), read, kind, to_nanoseconds(timeout))
