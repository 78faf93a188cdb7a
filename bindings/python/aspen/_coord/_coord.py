"""The blocking API of coordination. Calls that wait their turn have no default `timeout`; for others it is 10 s.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TypeVar

from .._base._durations import Duration
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._reader import Reader
from .._base._run import run, walk
from .._base._types import Bytes
from ..errors import AspenError, DeadlineExceeded, InUse, Shutdown
from . import _coord_calls as calls
from ._coord_calls import Leader
from ._lock_listing import LockClaim, LockClaims

H = TypeVar("H", bound="Held")


class Held(calls.HeldBase, Handle):
    """A held lock or permit. Pass it as `fence=` to store writes; `token` is above every earlier holder's.

    Leaving its `with` block releases it and raises nothing.
    """

    def release(self, *, timeout: Duration | None = None) -> None:
        """Releases it, even if the call times out. Raises Fenced if it was lost before."""
        with self._releasing(timeout) as call:
            run(call)

    def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until it is lost or released, or `timeout` passes, and returns `lost`."""
        try:
            with suppress(Shutdown):
                run(self._wait_lost(timeout))
        except DeadlineExceeded:
            if timeout is None:  # the deadline is a handler's
                raise
        return self.lost

    # asyncio: def _close(self) -> None:
    # asyncio:     self._free()
    # asyncio: def __exit__(self, *exception: object) -> None:
    def _close(self) -> None:
        if self._node._inherited:
            return
        with suppress(AspenError):
            self.release()


class Leadership(Held):
    """The leadership of an election."""

    def resign(self, *, timeout: Duration | None = None) -> None:
        """Hands the leadership to the next candidate, as `release` does."""
        self.release(timeout=timeout)


def _hold(kind: type[H], node: NodeBase, submit: calls.Submit) -> H:
    with calls.acquiring(submit) as call:
        handle = run(call)
        return kind(node, handle, run(calls.held_state(handle)))


class Semaphore(calls.SemaphoreBase, Handle):
    """A number of permits, granted in the order of the requests."""

    def acquire(self, count: int = 1, *, timeout: Duration | None = None) -> Held:
        """Waits for `count` permits. Errors: as `Node.lock`."""
        return _hold(Held, self._node, self._acquire(count, timeout))

    def try_acquire(self, count: int = 1, *, timeout: Duration | None = None) -> Held | None:
        """Returns None instead of waiting."""
        with suppress(InUse):
            return _hold(Held, self._node, self._acquire(count, timeout, no_wait=True))
        return None


class LeaderWatch(Reader[Leader]):
    """Yields the current leader, if there is one, and then each new one."""


class Election(calls.ElectionBase, Handle):
    """Candidates lead one at a time, in the order in which they campaigned."""

    def campaign(
        self, value: Bytes = b"", *, ttl: Duration | None = None, timeout: Duration | None = None
    ) -> Leadership:
        """Waits to become the leader, and publishes `value`. Errors: as `Node.lock`."""
        return _hold(Leadership, self._node, self._campaign(value, ttl, timeout))

    def leader(self, *, timeout: Duration | None = None) -> Leader | None:
        """The current leader."""
        return run(self._leader(timeout))

    def observe(self, *, timeout: Duration | None = None) -> LeaderWatch:
        """Starts watching the leaders. `timeout` limits only this call."""
        return LeaderWatch(run(self._observe(timeout)))


class Barrier(calls.BarrierBase, Handle):
    """One party of a reusable barrier."""

    def wait(self, timeout: Duration | None = None) -> int:
        """Waits for all parties and returns the round, from 1.

        Raises BarrierBroken if a party died or stopped waiting. The next call starts a new round.
        """
        return run(self._wait(timeout))


class Counter(calls.CounterBase, Handle):
    """A signed 64-bit integer that starts at 0."""

    def add(self, delta: int = 1, *, timeout: Duration | None = None) -> int:
        """Returns the new value. Raises LimitExceeded instead of overflowing."""
        return run(self._add(delta, timeout))

    def get(self, *, timeout: Duration | None = None) -> int:
        """The current value."""
        return run(self._get(timeout))

    def set(self, value: int, *, timeout: Duration | None = None) -> None:
        """Replaces the value."""
        run(self._set(value, timeout))

    def delete(self, *, timeout: Duration | None = None) -> None:
        """Deletes the counter, which frees its name."""
        run(self._delete(timeout))


class Sequence(calls.SequenceBase, Handle):
    """Unique numbers, from 1, with gaps."""

    def next(self, *, timeout: Duration | None = None) -> int:
        """The next number of this node's block."""
        return run(self._next(timeout))

    def reserve(self, count: int, *, timeout: Duration | None = None) -> int:
        """Reserves `count` consecutive numbers and returns the first."""
        return run(self._reserve(count, timeout))


class RateLimiter(calls.RateLimiterBase, Handle):
    """A token bucket that all nodes share."""

    def acquire(self, count: int = 1, *, timeout: Duration | None = None) -> None:
        """Waits for `count` tokens. Raises DeadlineExceeded at once if they would come after `timeout`."""
        run(self._acquire(count, timeout))

    def try_acquire(self, count: int = 1, *, timeout: Duration | None = None) -> bool:
        """Takes `count` tokens if the bucket has them now."""
        return run(self._try_acquire(count, timeout))


class Coordination(NodeBase):
    def lock(
        self,
        name: str | Iterable[str],
        *,
        ttl: Duration | None = None,
        shared: bool = False,
        timeout: Duration | None = None,
    ) -> Held:
        """Waits for a lock, or for all locks of a list. With `shared` it is a read lock. Locks are not reentrant.

        The node renews it until it is released; it outlasts a dead node by `ttl` seconds (10 when None).
        Errors: DeadlineExceeded, Fenced (the lease expired while waiting), WrongKind. Nothing is held after one.
        """
        return _hold(Held, self, calls.lock(self, name, ttl, shared, timeout))

    def try_lock(
        self,
        name: str | Iterable[str],
        *,
        ttl: Duration | None = None,
        shared: bool = False,
        timeout: Duration | None = None,
    ) -> Held | None:
        """As `lock`, but returns None instead of waiting."""
        with suppress(InUse):
            return _hold(Held, self, calls.lock(self, name, ttl, shared, timeout, no_wait=True))
        return None

    def locks(self, prefix: str = "", *, timeout: Duration | None = None) -> list[LockClaim]:
        """The holders and waiters of the locks, semaphores and elections that the ticket allows, by name."""
        return list(walk(LockClaims(self, prefix, timeout)))

    def semaphore(self, name: str, permits: int, *, ttl: Duration | None = None) -> Semaphore:
        """A semaphore. All its users give the same `permits`."""
        return Semaphore(self, name, permits, ttl)

    def election(self, name: str, *, ttl: Duration | None = None) -> Election:
        """An election. A dead leader is replaced after `ttl` seconds (10 when None)."""
        return Election(self, name, ttl)

    def barrier(
        self, name: str, parties: int, *, ttl: Duration | None = None, timeout: Duration | None = None
    ) -> Barrier:
        """Joins a barrier. Until the result is closed, this node's death breaks the barrier within `ttl` seconds."""
        return Barrier(self, run(calls.join_barrier(self, name, parties, ttl, timeout)))

    def counter(self, name: str) -> Counter:
        """An atomic counter."""
        return Counter(self, name)

    def sequence(self, name: str, *, block: int | None = None) -> Sequence:
        """A sequence, of which the node reserves `block` numbers at once (100 when None)."""
        return Sequence(self, name, block)

    def rate_limiter(self, name: str, rate: float, *, burst: int | None = None) -> RateLimiter:
        """A bucket that gains `rate` tokens per second, up to `burst` (one second's tokens when None)."""
        return RateLimiter(self, name, rate, burst)
