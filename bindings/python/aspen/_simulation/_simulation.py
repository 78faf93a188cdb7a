"""What a test sees of one run: hosts, programs and faults."""

from __future__ import annotations

import asyncio
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from .._app._app import App
from .._base._callables import is_async, wraps_async
from .._base._durations import Duration, to_optional_seconds, to_wait_ns
from .._base._lifetime import NodeBase
from .._node import _aio_node, _node
from ..errors import AspenError, DeadlineExceeded, Fenced
from ._scheduler import Process, Scheduler, current
from ._world import to_c

_CRASH, _RESTART, _PAUSE, _RESUME, _PARTITION, _HEAL, _FILL_DISK, _FREE_DISK = range(1, 9)
_START_SECONDS_MAX = 1.0
_START_POLL_SECONDS = 0.005


class Host:
    """What fails as one: a program with its threads and nodes, a member of the cluster, or the test."""

    def __init__(self, name: str, index: int, program: Callable[[Process], None] | None = None) -> None:
        self.name = name
        #: How often its program has been started.
        self.starts = 0
        self._index = index
        self._program = program
        self._process: Process | None = None

    def __repr__(self) -> str:
        return f"<host {self.name}>"


Place = Host | NodeBase


class Simulation:
    """One run of a test. Durations are virtual seconds, and a fault without one lasts until it is undone."""

    def __init__(self, scheduler: Scheduler, members: int) -> None:
        self._scheduler = scheduler
        self._world = world = scheduler.world
        self.seed: int = world.seed()
        #: Of the cluster. It is also in $ASPEN_TICKET.
        self.ticket: str = world.ticket().decode()
        #: For the test's own choices.
        self.random = random.Random(world.random())
        #: The hosts of the cluster's members.
        self.members = tuple(Host(f"member-{index}", index) for index in range(1, members + 1))
        self._programs: list[Host] = []
        self._clients: list[NodeBase] = []
        self._faults = "none"
        self._faulted = False
        scheduler.after_advance = self._follow_hosts

    @property
    def now(self) -> float:
        """The seconds since the run began."""
        return float(self._world.now() / 1e9)

    @property
    def leader(self) -> Host | None:
        """The member that leads the default store."""
        index: int = self._world.leader()
        return self.members[index - 1] if index else None

    @property
    def trace(self) -> str:
        """A hash of all that has happened so far."""
        return str(self._world.trace().decode())

    def note(self, text: object) -> None:
        """Adds a line to the timeline and to the trace."""
        self._world.note(to_c(str(text)))

    async def connect(self, ticket: str | None = None, **options: Any) -> _aio_node.Node:
        """A client for the test, which need not be closed. The options are those of `aspen.aio.connect`."""
        node = await _aio_node.connect(ticket or self.ticket, **options)
        self._world.adopt(node.id.encode())
        self._clients.append(node)
        return node

    async def start(self, main: Callable[[Any], object] | App, *, name: str | None = None, **options: Any) -> Host:
        """Runs `main(node)`, or an App, on a new host, and again after each restart.

        An `async def` gets a client of `aspen.aio`, and a plain function a blocking one. The options are those of
        `connect`. This returns when the program waits for work, or after a second. If `main` returns, the node serves
        on. If it raises, the test fails; only a transient error of aspen's after a fault restarts the host instead.
        """
        if not isinstance(main, App) and not callable(main):
            raise TypeError(f"main is {type(main).__name__}; pass the function without calling it, or an App")
        if name is None:
            own = "app" if isinstance(main, App) else getattr(getattr(main, "func", main), "__name__", "program")
            name = f"{own[:40]}-{len(self._programs) + 1}"
        host = Host(name, self._world.new_host(name), partial(self._run_program, main, options))
        self._programs.append(host)
        self._follow_hosts()
        end = self.now + _START_SECONDS_MAX
        while self.now < end:
            await asyncio.sleep(_START_POLL_SECONDS)
            if host._process and "node" in host._process.kept and not self._world.host_busy(host._index):
                break
        return host

    @contextmanager
    def faults(self, kinds: str | Iterable[str] = "all") -> Iterator[None]:
        """Injects faults at random during the block, and ends them after it.

        The kinds are crash, pause, partition, loss, latency, reset, slow-disk, full-disk and cancel.
        """
        outer = self._faults
        self._set_faults(kinds if isinstance(kinds, str) else ",".join(kinds))
        try:
            yield
        finally:
            if not self._scheduler.stopping:
                self._set_faults(outer)

    def crash(self, host: Place, down: Duration | None = 1.0) -> None:
        """Cuts the host's power. It restarts after `down` seconds; with None, when `restart` is called."""
        self._inject(_CRASH, host, host, to_optional_seconds(down, "down"))

    def restart(self, host: Place) -> None:
        """Starts a host that has crashed."""
        self._inject(_RESTART, host, host)

    def pause(self, host: Place, seconds: Duration | None = None) -> None:
        """Stops the host's program and nodes, as SIGSTOP would."""
        self._inject(_PAUSE, host, host, seconds)

    def resume(self, host: Place) -> None:
        self._inject(_RESUME, host, host)

    def partition(
        self, a: Place | Iterable[Place], b: Place | Iterable[Place], seconds: Duration | None = None
    ) -> None:
        """Drops all packets between the two sides. A client of `connect` stands for the test's host."""
        sides = [[side] if isinstance(side, Place) else list(side) for side in (a, b)]
        for one, other in itertools.product(*sides):
            if self._index_of(one) != self._index_of(other):
                self._inject(_PARTITION, one, other, seconds)

    def isolate(self, host: Place, seconds: Duration | None = None) -> None:
        """Partitions the host from all others."""
        self._inject(_PARTITION, host, host, seconds)

    def heal(self) -> None:
        """Ends all partitions."""
        self._inject(_HEAL, self.members[0], self.members[0])

    def fill_disk(self, host: Place, seconds: Duration | None = None) -> None:
        """Leaves no free space for the host's nodes."""
        self._inject(_FILL_DISK, host, host, seconds)

    def free_disk(self, host: Place) -> None:
        self._inject(_FREE_DISK, host, host)

    def _index_of(self, place: Place) -> int:
        if isinstance(place, Host):
            return place._index
        if not isinstance(place, NodeBase):
            raise TypeError(f"{place!r} is not a host; pass what `start` returned, one of `members`, or a node")
        node = getattr(place._root, "_owner", place._root)  # also of a store, and of an App's view
        owners = (host for host in self._programs if host._process and host._process.kept.get("node") is node)
        return next((host._index for host in owners), 0)

    def _inject(self, action: int, host: Place, other: Place, seconds: Duration | None = None) -> None:
        duration_ns = to_wait_ns(seconds, "seconds")
        if (fiber := current()) is not None:
            self._scheduler.switches.finish(fiber)
        self._world.check(self._world.inject(action, self._index_of(host), self._index_of(other), duration_ns))
        self._faulted = True
        self._follow_hosts()

    def _set_faults(self, kinds: str) -> None:
        self._world.check(self._world.faults(to_c(kinds)))
        self._faults = kinds
        self._faulted = True
        self._follow_hosts()

    def _follow_hosts(self) -> None:
        for host in self._programs:
            state = self._world.host_state(host._index)
            if host._process is not None:
                host._process.runs = state == host.starts
                host._process.crashed = abs(state) != host.starts
            if abs(state) > host.starts and host._program is not None:
                host.starts, host._process = abs(state), Process(host._index, runs=state > 0)
                thread = threading.Thread(target=host._program, args=(host._process,), name=host.name)
                self._scheduler.start(host._process, thread)

    def _run_program(self, main: Callable[[Any], object] | App, options: dict[str, Any], process: Process) -> None:
        try:
            if isinstance(main, App) or is_async(main) or wraps_async(main):
                asyncio.run(self._run_async(main, options, process))
            else:
                self._run_blocking(main, options, process)
        except (AspenError, SystemExit) as error:
            self._exit(process, error)

    async def _run_async(self, main: Any, options: dict[str, Any], process: Process) -> None:
        try:
            node = process.kept["node"] = await _aio_node.connect(**{"ticket": self.ticket, **options})
            await (main.start(node) if isinstance(main, App) else main(node))
        except Exception as error:  # here, before the event loop cancels the other tasks
            self._exit(process, error)
        await asyncio.get_running_loop().create_future()

    def _run_blocking(self, main: Callable[[Any], object], options: dict[str, Any], process: Process) -> None:
        node = process.kept["node"] = _node.connect(**{"ticket": self.ticket, **options})
        if asyncio.iscoroutine(result := main(node)):
            result.close()
            raise TypeError("main is a plain function that returned a coroutine; use `async def` or functools.partial")

    def _exit(self, process: Process, error: BaseException) -> None:
        """As a service manager would, it restarts a program that a fault has ended."""
        if isinstance(error, SystemExit) and not error.code:
            return None
        transient = isinstance(error, DeadlineExceeded | Fenced) or (isinstance(error, AspenError) and error.retryable)
        if not (transient and self._faulted):
            return self._scheduler.fail(error)
        self.note(f"exits with {type(error).__name__}: {error}")
        self._world.inject(_CRASH, process.host, process.host, 10**9)
        self._follow_hosts()
        time.sleep(0)  # never returns
