"""Records and operations of supervision, groups and placement."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import KW_ONLY, dataclass
from functools import partial
from typing import Literal, TypeVar

from .. import _native
from .._base._arguments import require_list, to_name, to_tags
from .._base._calls import Call, Pages, _nothing, to_nanoseconds, to_number
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._reader import Source
from .._base._types import Bytes
from ..errors import InvalidArgument, NotFound
from ._daemons import Reference

T = TypeVar("T")
Submit = Callable[..., _native.Op]
Strategy = Literal["one_for_one", "one_for_all", "rest_for_one"]


@dataclass(frozen=True, slots=True)
class Child:
    """A daemon for a supervisor to run, under the name "SUPERVISOR/NAME"."""

    kind: str
    name: str
    _: KW_ONLY
    restart: Literal["permanent", "transient", "temporary"] = "permanent"
    """Restart it always, only after a failure, or never."""
    tags: Sequence[str] = ()
    """Its host needs all of them."""
    where: str = ""
    """A predicate that its host must match."""
    shutdown: float = 0
    """Seconds in which it may finish its event and handle `shutdown`, before its supervisor ends it by force."""


@dataclass(frozen=True, slots=True)
class Supervisor:
    """A supervisor as the child of another. If it gives up, its parent restarts it. The options are `supervise`'s."""

    name: str
    children: Sequence[Child | Supervisor] = ()
    _: KW_ONLY
    strategy: Strategy = "one_for_one"
    restarts_max: int = 5
    period: float = 60
    backoff: float | None = None
    backoff_max: float | None = None


@dataclass(frozen=True, slots=True)
class DaemonGroupInfo:
    """A supervisor or a group."""

    name: str
    kind: str
    """One of "supervisor", "replica", "fork" and "standby"."""
    size: int
    failure: str
    """Why a supervisor gave up; otherwise empty."""


@dataclass(frozen=True, slots=True)
class DaemonMember:
    """A member of a supervisor or a group."""

    name: str
    host: str
    """A node id; empty unless it has a host."""
    phase: str
    """A daemon's phase, "stopped", "standby" or "supervisor"."""
    position: int
    """In a standby group: how many events this copy has processed."""
    exits: int
    last_exit: str


@dataclass(frozen=True, slots=True)
class DaemonExit:
    """One exit of a daemon."""

    name: str
    reason: str
    """One of "normal", "error", "shutdown", "killed", "linked", "lost" and "stopped"."""
    message: str
    count: int
    """Counts the daemon's exits, from 1."""


@dataclass(frozen=True, slots=True)
class HostInfo:
    """A node that hosts daemons or is cordoned."""

    id: str
    state: str
    """One of "active", "cordoned", "draining" and "drained"."""
    daemons: int
    problem: str
    """Why it did not answer, or why a daemon cannot leave it."""


def read_group(op: _native.Op) -> DaemonGroupInfo:
    return DaemonGroupInfo(*_native.read_daemon_group(op)[:-1])


def read_group_and_life(op: _native.Op) -> tuple[DaemonGroupInfo, int]:
    return read_group(op), _native.read_daemon_group(op)[-1]


def read_members(op: _native.Op) -> list[DaemonMember]:
    return [DaemonMember(*row) for row in _native.read_daemon_member_list(op)]


def read_host(op: _native.Op) -> HostInfo:
    return HostInfo(*_native.read_host_info(op))


def read_hosts(op: _native.Op) -> list[HostInfo]:
    return [HostInfo(*row) for row in _native.read_host_info_list(op)]


def _read_exits(op: _native.Op) -> list[DaemonExit]:
    return [DaemonExit(*row) for row in _native.read_daemon_exit_list(op)]


def ask(
    node: NodeBase, submit: Submit, read: Callable[[_native.Op], T], timeout: float | None, *args: object
) -> Call[T]:
    return Call(partial(submit, node._native, *args, to_nanoseconds(timeout)), read)


def do(node: NodeBase, submit: Submit, timeout: float | None, *args: object) -> Call[None]:
    return ask(node, submit, _nothing, timeout, *args)


def name_of(daemon: Reference | str) -> str:
    return daemon.name if isinstance(daemon, Reference) else to_name(daemon, "daemon name")


def life_of(daemon: Reference | str) -> int:
    return daemon._life if isinstance(daemon, Reference) else 0


def to_count(value: int, what: str) -> int:
    if not 0 < to_number(value, what) < 2**32:
        raise InvalidArgument(f"{what} is {value}; it must be 1 to 2^32-1")
    return value


def event(data: Bytes, key: Bytes | None) -> tuple[bytes, bytes]:
    return to_bytes(data, "event"), b"" if key is None else to_bytes(key, "key")


def _to_spread(spread: str | None) -> str:
    return "" if spread is None else to_name(spread, "spread")


def group_arguments(
    source: str, name: str, size: int, tags: Iterable[str] | None, spread: str | None, volatile: bool, where: str
) -> tuple[object, ...]:
    names = to_name(source, "kind"), to_name(name, "group name")
    return *names, to_count(size, "size"), to_tags(tags), _to_spread(spread), volatile, to_name(where, "where")


def _rows(children: Iterable[Child | Supervisor], prefix: str) -> Iterator[tuple[str, ...]]:
    """The name, kind, restart policy, tags, predicate and settings of the children on all levels."""
    require_list(children, "children")
    for child in children:
        if not isinstance(child, Child | Supervisor):
            raise TypeError("children must be a list of aspen.Child(kind, name) and aspen.Supervisor(name, children)")
        name = prefix + to_name(child.name, "child name")
        if isinstance(child, Child):
            texts = to_name(child.kind, "kind"), to_name(child.restart, "restart"), " ".join(to_tags(child.tags))
            shutdown = f"shutdown_ns={to_nanoseconds(child.shutdown, 'shutdown')}" if child.shutdown else ""
            yield name, *texts, to_name(child.where, "where"), shutdown
            continue
        settings = [
            f"strategy={to_name(child.strategy, 'strategy')}",
            f"restarts_max={to_count(child.restarts_max, 'restarts_max')}",
            *(f"{key}_ns={to_nanoseconds(getattr(child, key), key)}" for key in ("period", "backoff", "backoff_max")),
        ]
        yield name, "", "", "", "", " ".join(settings)
        yield from _rows(child.children, f"{name}/")


def child_lists(children: Iterable[Child | Supervisor]) -> list[list[str]]:
    rows = list(_rows(children, ""))
    return [[row[column] for row in rows] for column in range(6)]


def supervisor_arguments(
    name: str,
    children: Iterable[Child | Supervisor],
    strategy: Strategy,
    restarts_max: int,
    times: tuple[float, float | None, float | None],
    spread: str | None,
    volatile: bool,
) -> tuple[object, ...]:
    names, kinds, restarts, tags, where, settings = child_lists(children)
    return (
        to_name(name, "supervisor name"),
        names,
        kinds,
        to_name(strategy, "strategy"),
        to_count(restarts_max, "restarts_max"),
        *map(to_nanoseconds, times, ("period", "backoff", "backoff_max")),
        restarts,
        tags,
        _to_spread(spread),
        volatile,
        where,
        settings,
    )


def exits(node: NodeBase, name: str, life: int, timeout: float | None) -> Call[Source[DaemonExit]]:
    def opened(op: _native.Op) -> Source[DaemonExit]:
        handle = _native.take_daemon_exits(op)
        fetch = partial(_native.daemon_exits_next, handle)
        return Source(node, f"the monitor of {name!r}", handle, fetch, _read_exits, finite=True)

    return ask(node, _native.daemon_exits_open, opened, timeout, name, life)


class Listing(Pages[DaemonGroupInfo]):
    def __init__(self, node: NodeBase, timeout: float | None) -> None:
        self._fetch = partial(_native.daemon_group_list, node._native)
        self._timeout_ns = to_nanoseconds(timeout)
        self._after = ""

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return self._fetch(self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[DaemonGroupInfo]:
        page = [DaemonGroupInfo(*row[:-1]) for row in _native.read_daemon_group_list(op)]
        self._done, self._after = not page, page[-1].name if page else ""
        return page


class GroupReference:
    """The state of a blocking or asyncio group handle."""

    def __init__(self, node: NodeBase, info: DaemonGroupInfo, life: int = 0) -> None:
        self._owner = node
        self._life = life  # 0: whichever group has the name
        self._stopped = False
        self.name = info.name
        self.kind = info.kind

    @property
    def _node(self) -> NodeBase:
        if self._stopped and self.kind == "supervisor":
            raise NotFound(f"this handle has stopped the supervisor {self.name!r}; look up a new one", applied="no")
        return self._owner

    def __repr__(self) -> str:
        return f"<daemon group {self.name!r} ({self.kind})>"

    def _close(self) -> None:
        """A reference holds only a name, so there is nothing to release."""
