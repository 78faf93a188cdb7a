"""The blocking API of the event bus. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Unpack

from .._base._durations import Duration
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._reader import Reader, Source
from .._base._run import run
from ._bus_calls import BusBase, BusEvent, BusOptions, BusPage, BusStatistics, Filter, open_bus


class BusSubscription(Reader[BusEvent]):
    """Yields events until it, its bus or its node is closed. It waits through outages of the back end."""

    def __init__(self, bus: Bus, source: Source[BusEvent]) -> None:
        super().__init__(source)
        self._bus = bus  # or the garbage collector would close it


class Bus(BusBase, Handle):
    """A producer and reader of an event bus. A `with` block that ends without an exception flushes it."""

    def emit(
        self, event: object, key: str | None = None, *, sequence: int | None = None, timeout: Duration | None = None
    ) -> None:
        """Buffers an event: a JSON value, or JSON text as bytes. Events with the same `key` keep their order.

        With a nonce file, `sequence` must be the event's number in every run. Errors: Backpressure, LimitExceeded.
        """
        run(self._emit([event], key, sequence, timeout))

    def emit_batch(
        self,
        events: Iterable[object],
        key: str | None = None,
        *,
        sequence: int | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Buffers up to 16 MiB of events in order: all of them, or none. `sequence` is the first one's."""
        run(self._emit(events, key, sequence, timeout))

    def flush(self, *, timeout: Duration | None = None) -> None:
        """Waits until the back end has all earlier events. After an error they stay buffered, and are retried."""
        run(self._flush(timeout))

    def poll(
        self,
        cursor: str | None = None,
        filter: Filter = None,
        limit: int = 100,
        *,
        skip_removed: bool = False,
        timeout: Duration | None = None,
    ) -> BusPage:
        """Reads stored events after `cursor` (None: from the oldest; "end": none), without waiting for new ones.

        Errors: Unavailable; Compacted if retention has removed unread events, unless `skip_removed`.
        """
        return run(self._poll(timeout, cursor, filter, limit, skip_removed))

    def subscribe(
        self,
        cursor: str | None = None,
        filter: Filter = None,
        *,
        skip_removed: bool = False,
        timeout: Duration | None = None,
    ) -> BusSubscription:
        """Follows the bus from `cursor` (None: the oldest event; "end": only new ones)."""
        return BusSubscription(self, run(self._subscribe(timeout, cursor, filter, None, skip_removed)))

    def statistics(self, *, timeout: Duration | None = None) -> BusStatistics:
        """What became of this handle's events."""
        return run(self._statistics(timeout))

    def __exit__(self, *exception: object) -> None:
        try:
            if exception[0] is None and not self._closed and not self._node.closed:
                self.flush()
        finally:
            self._close()


class Buses(NodeBase):
    # asyncio doc: The event bus methods of `aspen.aio.Node`.
    """The event bus methods of a node."""

    def bus(
        self, name: str, url: str | None = None, *, timeout: Duration | None = None, **options: Unpack[BusOptions]
    ) -> Bus:
        """Opens an event bus, and creates it if it does not exist.

        url: "memory://" (the default), "log://", "redis://HOST:PORT" or "nats://HOST:PORT".
        shards: of a new bus; by default 1.
        events_max: the retention of each shard.
        buffer_bytes, overflow: when the buffer is full, "block", "fail", "drop_oldest" or "drop_newest".
        nonce_file: identifies this producer across restarts, so that events emitted again are stored once.
        """
        return Bus(self, name, run(open_bus(self, name, url, options, timeout)))
