"""The operations of locks, elections, barriers, counters, sequences and rate limiters."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any
from weakref import WeakKeyDictionary

from .. import _native
from .._base import _run
from .._base._arguments import require_list, to_name
from .._base._calls import Call, _nothing
from .._base._durations import Duration, to_nanoseconds
from .._base._fence import Fence
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._origin import number_task
from .._base._reader import Source
from .._base._types import Bytes
from .._base._values import to_integer
from ..errors import AspenError, Fenced, InvalidArgument

Submit = Callable[[_native.Queue | None, int], _native.Op]

# The garbage collector must not release a lock.
_held: WeakKeyDictionary[NodeBase, set[_native.Held]] = WeakKeyDictionary()


@dataclass(frozen=True, slots=True)
class Leader:
    """The leader of an election."""

    value: bytes
    token: int


def _to_leader(row: tuple[bytes, int]) -> Leader | None:
    return Leader(*row) if row[1] else None


def _number(op: _native.Op) -> int:
    return _native.read_number(op)[0]


@contextmanager
def acquiring(submit: Submit) -> Iterator[Call[_native.Held]]:
    """Releases a lock that is granted while its caller is interrupted. A traceback could keep it otherwise."""
    ops: list[_native.Op] = []
    taken: list[_native.Held] = []

    def start(queue: _native.Queue | None, tag: int) -> _native.Op:
        number_task()
        ops.append(submit(queue, tag))
        return ops[0]

    def take(op: _native.Op) -> _native.Held:
        taken.append(_native.take_held(op))
        return taken[0]

    try:
        yield Call(start, take)
    except BaseException:
        if ops and ops[0].done() and ops[0].status() == 0:
            (taken[0] if taken else take(ops[0])).close()
        raise


def held_state(handle: _native.Held) -> Call[tuple[str, int, bool]]:
    return Call(partial(_native.held_info, handle, 0), _native.read_held_state)


def lock(
    node: NodeBase,
    name: str | Iterable[str],
    ttl: Duration | None,
    shared: bool,
    timeout: Duration | None,
    *,
    no_wait: bool = False,
) -> Submit:
    given = [name] if isinstance(name, str) else name
    require_list(given, "a lock name that is no str")
    names = [to_name(one, "lock name") for one in given]
    return partial(
        _native.lock_acquire,
        node._native,
        names,
        to_nanoseconds(ttl, "ttl"),
        no_wait,
        bool(shared),
        to_nanoseconds(timeout),
    )


def join_barrier(
    node: NodeBase, name: str, parties: int, ttl: Duration | None, timeout: Duration | None
) -> Call[_native.Barrier]:
    arguments = to_name(name, "barrier name"), to_integer(parties, "parties"), to_nanoseconds(ttl, "ttl")
    return Call(partial(_native.barrier_join, node._native, *arguments, to_nanoseconds(timeout)), _native.take_barrier)


class HeldBase(Fence):
    def __init__(self, node: NodeBase, handle: _native.Held, state: tuple[str, int, bool]) -> None:
        super().__init__(*state[:2])
        self._node = node
        self._handle = handle
        self._lost = False
        self._closed = False
        _held.setdefault(node._root, set()).add(handle)

    @property
    def lost(self) -> bool:
        """Whether its lease ended, or could not be renewed in time, before its release. Never waits for the network."""
        if not self._lost and not self._closed:
            try:
                self._lost = _run.run(held_state(self._handle))[2]
            except AspenError:  # the node is closed or cut off
                return True
        return self._lost

    def _wait_lost(self, timeout: Duration | None) -> Call[None]:
        return Call(partial(_native.held_wait_lost, self._handle, to_nanoseconds(timeout)), _nothing)

    @contextmanager
    def _releasing(self, timeout: Duration | None) -> Iterator[Call[None]]:
        call = Call(partial(_native.held_release, self._handle, to_nanoseconds(timeout)), _nothing)
        try:
            yield call
        except AspenError as error:
            self._lost = self._lost or isinstance(error, Fenced)
            raise
        finally:
            self._free()

    def _free(self) -> None:
        self._closed = True
        self._handle.close()
        _held[self._node._root].discard(self._handle)


class BarrierBase:
    def __init__(self, node: NodeBase, handle: _native.Barrier) -> None:
        self._node = node
        self._handle = handle

    def _close(self) -> None:
        self._handle.close()

    def _wait(self, timeout: Duration | None) -> Call[int]:
        submit = partial(_native.barrier_wait, self._handle, to_nanoseconds(timeout))
        return Call(submit, lambda op: _native.read_barrier_round(op)[0])


class Named:
    """Only names an object, so there is nothing to close."""

    def __init__(self, node: NodeBase, name: str) -> None:
        self._node = node
        self.name = to_name(name, "name")

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r}>"

    def _close(self) -> None:
        pass

    def _submit(self, operation: Callable[..., _native.Op], timeout: Duration | None, *arguments: Any) -> Submit:
        return partial(operation, self._node._native, self.name, *arguments, to_nanoseconds(timeout))


class SemaphoreBase(Named):
    def __init__(self, node: NodeBase, name: str, permits: int, ttl: Duration | None) -> None:
        super().__init__(node, name)
        self.permits = to_integer(permits, "permits")
        self._ttl_ns = to_nanoseconds(ttl, "ttl")

    def _acquire(self, count: int, timeout: Duration | None, *, no_wait: bool = False) -> Submit:
        return self._submit(
            _native.semaphore_acquire, timeout, self.permits, to_integer(count, "count"), self._ttl_ns, no_wait
        )


class ElectionBase(Named):
    def __init__(self, node: NodeBase, name: str, ttl: Duration | None) -> None:
        super().__init__(node, name)
        self._ttl_ns = to_nanoseconds(ttl, "ttl")

    def _campaign(self, value: Bytes, ttl: Duration | None, timeout: Duration | None) -> Submit:
        ttl_ns = to_nanoseconds(ttl, "ttl") or self._ttl_ns
        return self._submit(_native.election_campaign, timeout, to_bytes(value, "value"), ttl_ns, False)

    def _leader(self, timeout: Duration | None) -> Call[Leader | None]:
        return Call(self._submit(_native.election_leader, timeout), lambda op: _to_leader(_native.read_leader(op)))

    def _observe(self, timeout: Duration | None) -> Call[Source[Leader]]:
        def read(op: _native.Op) -> list[Leader]:
            return [Leader(*row) for row in _native.read_leader_list(op)]

        def opened(op: _native.Op) -> Source[Leader]:
            handle = _native.take_leader_watch(op)
            return Source(
                self._node, f"election {self.name!r}", handle, partial(_native.leader_watch_next, handle), read
            )

        return Call(self._submit(_native.election_observe, timeout), opened)


class CounterBase(Named):
    def _add(self, delta: int, timeout: Duration | None) -> Call[int]:
        return Call(
            self._submit(_native.counter_add, timeout, to_integer(delta, "delta", -(2**63), 2**63 - 1)), _number
        )

    def _set(self, value: int, timeout: Duration | None) -> Call[None]:
        return Call(
            self._submit(_native.counter_set, timeout, to_integer(value, "value", -(2**63), 2**63 - 1)), _nothing
        )

    def _get(self, timeout: Duration | None) -> Call[int]:
        return Call(self._submit(_native.counter_get, timeout), _number)

    def _delete(self, timeout: Duration | None) -> Call[None]:
        return Call(self._submit(_native.counter_delete, timeout), _nothing)


class SequenceBase(Named):
    def __init__(self, node: NodeBase, name: str, block: int | None) -> None:
        super().__init__(node, name)
        self._block = 0 if block is None else to_integer(block, "block")

    def _next(self, timeout: Duration | None) -> Call[int]:
        return Call(self._submit(_native.sequence_next, timeout, self._block), _number)

    def _reserve(self, count: int, timeout: Duration | None) -> Call[int]:
        return Call(self._submit(_native.sequence_reserve, timeout, to_integer(count, "count")), _number)


class RateLimiterBase(Named):
    def __init__(self, node: NodeBase, name: str, rate: float, burst: int | None) -> None:
        super().__init__(node, name)
        if not 1e-9 <= rate <= 1e9:
            raise InvalidArgument(f"rate is {rate}; it must be 1e-9 to 1e9 tokens per second")
        self._interval_ns = round(1e9 / rate)
        self._burst = 0 if burst is None else to_integer(burst, "burst")

    def _arguments(self, count: int) -> tuple[int, int, int]:
        return self._interval_ns, to_integer(count, "count"), self._burst

    def _acquire(self, count: int, timeout: Duration | None) -> Call[None]:
        return Call(self._submit(_native.rate_limiter_acquire, timeout, *self._arguments(count)), _nothing)

    def _try_acquire(self, count: int, timeout: Duration | None) -> Call[bool]:
        submit = self._submit(_native.rate_limiter_try, timeout, *self._arguments(count))
        return Call(submit, lambda op: _native.read_rate_decision(op)[0])
