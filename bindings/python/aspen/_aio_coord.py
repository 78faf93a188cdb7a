"""The asyncio API of coordination. Calls that wait their turn have no default `timeout`; for others it is 10 s."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import TypeVar

from . import _coord_calls as calls
from ._coord_calls import Leader
from ._handles import AsyncHandle, opening
from ._lifetime import NodeBase
from ._reader import AsyncReader
from ._aio_run import run
from ._types import Bytes
from .errors import AspenError, DeadlineExceeded, InUse, Shutdown

H = TypeVar("H", bound="Held")


class Held(calls.HeldBase, AsyncHandle):
    """As `aspen.Held`, for asyncio."""

    async def release(self, *, timeout: float | None = None) -> None:
        """As `aspen.Held.release`."""
        with self._releasing(timeout) as call:
            await run(call)

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """As `aspen.Held.wait_lost`."""
        with suppress(DeadlineExceeded, Shutdown):
            await run(self._wait_lost(timeout))
        return self.lost

    def _close(self) -> None:
        self._free()

    async def __aexit__(self, *exception: object) -> None:
        with suppress(AspenError):
            await self.release()


class Leadership(Held):
    """As `aspen.Leadership`, for asyncio."""

    async def resign(self, *, timeout: float | None = None) -> None:
        """As `aspen.Leadership.resign`."""
        await self.release(timeout=timeout)


async def _hold(kind: type[H], node: NodeBase, submit: calls.Submit) -> H:
    with calls.acquiring(submit) as call:
        handle = await run(call)
        return kind(node, handle, await run(calls.held_state(handle)))


class Semaphore(calls.SemaphoreBase, AsyncHandle):
    """As `aspen.Semaphore`, for asyncio."""

    @opening
    async def acquire(self, count: int = 1, *, timeout: float | None = None) -> Held:
        """As `aspen.Semaphore.acquire`."""
        return await _hold(Held, self._node, self._acquire(count, timeout))

    async def try_acquire(self, count: int = 1, *, timeout: float | None = None) -> Held | None:
        """As `aspen.Semaphore.try_acquire`."""
        with suppress(InUse):
            return await _hold(Held, self._node, self._acquire(count, timeout, no_wait=True))
        return None


class LeaderWatch(AsyncReader[Leader]):
    """As `aspen.LeaderWatch`, for asyncio."""


class Election(calls.ElectionBase, AsyncHandle):
    """As `aspen.Election`, for asyncio."""

    @opening
    async def campaign(
        self, value: Bytes = b"", *, ttl: float | None = None, timeout: float | None = None
    ) -> Leadership:
        """As `aspen.Election.campaign`."""
        return await _hold(Leadership, self._node, self._campaign(value, ttl, timeout))

    async def leader(self, *, timeout: float | None = None) -> Leader | None:
        """As `aspen.Election.leader`."""
        return await run(self._leader(timeout))

    @opening
    async def observe(self, *, timeout: float | None = None) -> LeaderWatch:
        """As `aspen.Election.observe`."""
        return LeaderWatch(await run(self._observe(timeout)))


class Barrier(calls.BarrierBase, AsyncHandle):
    """As `aspen.Barrier`, for asyncio."""

    async def wait(self, timeout: float | None = None) -> int:
        """As `aspen.Barrier.wait`."""
        return await run(self._wait(timeout))


class Counter(calls.CounterBase, AsyncHandle):
    """As `aspen.Counter`, for asyncio."""

    async def add(self, delta: int = 1, *, timeout: float | None = None) -> int:
        """As `aspen.Counter.add`."""
        return await run(self._add(delta, timeout))

    async def get(self, *, timeout: float | None = None) -> int:
        """As `aspen.Counter.get`."""
        return await run(self._get(timeout))

    async def set(self, value: int, *, timeout: float | None = None) -> None:
        """As `aspen.Counter.set`."""
        await run(self._set(value, timeout))

    async def delete(self, *, timeout: float | None = None) -> None:
        """As `aspen.Counter.delete`."""
        await run(self._delete(timeout))


class Sequence(calls.SequenceBase, AsyncHandle):
    """As `aspen.Sequence`, for asyncio."""

    async def next(self, *, timeout: float | None = None) -> int:
        """As `aspen.Sequence.next`."""
        return await run(self._next(timeout))

    async def reserve(self, count: int, *, timeout: float | None = None) -> int:
        """As `aspen.Sequence.reserve`."""
        return await run(self._reserve(count, timeout))


class RateLimiter(calls.RateLimiterBase, AsyncHandle):
    """As `aspen.RateLimiter`, for asyncio."""

    async def acquire(self, count: int = 1, *, timeout: float | None = None) -> None:
        """As `aspen.RateLimiter.acquire`."""
        await run(self._acquire(count, timeout))

    async def try_acquire(self, count: int = 1, *, timeout: float | None = None) -> bool:
        """As `aspen.RateLimiter.try_acquire`."""
        return await run(self._try_acquire(count, timeout))


class Coordination(NodeBase):
    @opening
    async def lock(
        self, name: str | Iterable[str], *, ttl: float | None = None, shared: bool = False, timeout: float | None = None
    ) -> Held:
        """As `aspen.Node.lock`."""
        return await _hold(Held, self, calls.lock(self, name, ttl, shared, timeout))

    async def try_lock(
        self, name: str | Iterable[str], *, ttl: float | None = None, shared: bool = False, timeout: float | None = None
    ) -> Held | None:
        """As `aspen.Node.try_lock`."""
        with suppress(InUse):
            return await _hold(Held, self, calls.lock(self, name, ttl, shared, timeout, no_wait=True))
        return None

    def semaphore(self, name: str, permits: int, *, ttl: float | None = None) -> Semaphore:
        """As `aspen.Node.semaphore`."""
        return Semaphore(self, name, permits, ttl)

    def election(self, name: str, *, ttl: float | None = None) -> Election:
        """As `aspen.Node.election`."""
        return Election(self, name, ttl)

    @opening
    async def barrier(
        self, name: str, parties: int, *, ttl: float | None = None, timeout: float | None = None
    ) -> Barrier:
        """As `aspen.Node.barrier`."""
        return Barrier(self, await run(calls.join_barrier(self, name, parties, ttl, timeout)))

    def counter(self, name: str) -> Counter:
        """As `aspen.Node.counter`."""
        return Counter(self, name)

    def sequence(self, name: str, *, block: int | None = None) -> Sequence:
        """As `aspen.Node.sequence`."""
        return Sequence(self, name, block)

    def rate_limiter(self, name: str, rate: float, *, burst: int | None = None) -> RateLimiter:
        """As `aspen.Node.rate_limiter`."""
        return RateLimiter(self, name, rate, burst)
