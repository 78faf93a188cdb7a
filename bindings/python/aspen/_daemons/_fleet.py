"""A supervisor's children, and what the blocking and the asyncio API of groups share."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import KW_ONLY, dataclass
from functools import partial
from typing import Literal, TypedDict

from .. import _api_gen as _api
from .. import _native
from .._base._arguments import require_list, to_name, to_tags
from .._base._calls import Call
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase
from .._base._listing import Listing
from .._base._reader import Source
from .._base._values import to_positive, to_texts
from .._jobs._job_calls import encode
from ..errors import NotFound
from ._daemons import Reference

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
    shutdown: Duration = 0
    """Seconds in which it may finish its event and handle `shutdown`, before its supervisor ends it by force."""


@dataclass(frozen=True, slots=True)
class JobChild:
    """A job for a supervisor to run. Each start submits a new job, whose id is `job` in `members()`."""

    kind: str
    name: str
    payload: object = None
    """Bytes or a JSON value, of up to 64 KiB."""
    _: KW_ONLY
    restart: Literal["permanent", "transient", "temporary"] = "transient"
    """Restart it always, only if it has not succeeded, or never."""
    tags: Sequence[str] = ()
    """Only a worker that has all of them runs the job."""
    attempts_max: int = 1
    """Failed attempts before the job fails, which is an exit."""
    attempt_timeout: Duration | None = None
    """After so long an attempt fails."""
    shutdown: Duration | None = None
    """How long a restart waits for the job's handler and its descendants to end; 5 s by default."""
    allow: Sequence[str] | None = None
    """The job's permissions, as for a ticket. With this or the next two, even if empty, it gets no other rights."""
    secrets: Sequence[str] | None = None
    """Its secrets, each VARIABLE=VAULT/NAME."""
    paths: Sequence[str] | None = None
    """Its paths, each PATH or PATH:rw."""


@dataclass(frozen=True, slots=True)
class Supervisor:
    """A supervisor as the child of another. If it gives up, its parent restarts it. The options are `supervise`'s."""

    name: str
    children: Sequence[Child | JobChild | Supervisor] = ()
    _: KW_ONLY
    strategy: Strategy = "one_for_one"
    restarts_max: int = 5
    period: Duration = 60
    backoff: Duration | None = None
    backoff_max: Duration | None = None


class ChildLists(TypedDict):
    """The children on all levels, as the engine takes them: each list has one entry per child."""

    children: list[str]
    kinds: list[str]
    restarts: list[str]
    tags: list[str]
    where: list[str]
    settings: list[str]
    rights: list[str]
    payloads: list[bytes]


def name_of(daemon: Reference | str) -> str:
    return daemon.name if isinstance(daemon, Reference) else to_name(daemon, "daemon name")


def life_of(daemon: Reference | str) -> int:
    return daemon._life if isinstance(daemon, Reference) else 0


def _job_settings(child: JobChild, is_json: bool) -> str:
    words = [f"job={'json' if is_json else 'bytes'}", f"attempts_max={to_positive(child.attempts_max, 'attempts_max')}"]
    times = {key: to_nanoseconds(getattr(child, key), key) for key in ("attempt_timeout", "shutdown")}
    return " ".join(words + [f"{key}_ns={time}" for key, time in times.items() if time])


def _job_rights(child: JobChild) -> str:
    lists = {"allow": child.allow, "secrets": child.secrets, "paths": child.paths}
    stated = {name: to_texts(entries, name) for name, entries in lists.items() if entries is not None}
    return encode(stated, "rights")[0].decode() if stated else ""


def _rows(children: Iterable[Child | JobChild | Supervisor], prefix: str) -> Iterator[tuple[tuple[str, ...], bytes]]:
    """The name, kind, restart policy, tags, predicate, settings and rights of all children, and the payload."""
    require_list(children, "children")
    for child in children:
        if not isinstance(child, Child | JobChild | Supervisor):
            raise TypeError(
                "children must be a list of aspen.Child(kind, name), aspen.JobChild(kind, name, payload) "
                "and aspen.Supervisor(name, children)"
            )
        name = prefix + to_name(child.name, "child name")
        if not isinstance(child, Supervisor):
            texts = to_name(child.kind, "kind"), to_name(child.restart, "restart"), " ".join(to_tags(child.tags))
            if isinstance(child, JobChild):
                payload, is_json = encode(child.payload, "payload")
                yield (name, *texts, "", _job_settings(child, is_json), _job_rights(child)), payload
            else:
                shutdown = f"shutdown_ns={to_nanoseconds(child.shutdown, 'shutdown')}" if child.shutdown else ""
                yield (name, *texts, to_name(child.where, "where"), shutdown, ""), b""
            continue
        settings = [
            f"strategy={to_name(child.strategy, 'strategy')}",
            f"restarts_max={to_positive(child.restarts_max, 'restarts_max')}",
            *(f"{key}_ns={to_nanoseconds(getattr(child, key), key)}" for key in ("period", "backoff", "backoff_max")),
        ]
        yield (name, "", "", "", "", " ".join(settings), ""), b""
        yield from _rows(child.children, f"{name}/")


def child_lists(children: Iterable[Child | JobChild | Supervisor]) -> ChildLists:
    rows = list(_rows(children, ""))
    names, kinds, restarts, tags, where, settings, rights = ([row[column] for row, _ in rows] for column in range(7))
    payloads = [payload for _, payload in rows]
    return ChildLists(
        children=names,
        kinds=kinds,
        restarts=restarts,
        tags=tags,
        where=where,
        settings=settings,
        rights=rights,
        payloads=payloads,
    )


def exits(node: NodeBase, name: str, life: int, timeout: Duration | None) -> Call[Source[_api.DaemonExit]]:
    def opened(handle: _native.DaemonExits) -> Source[_api.DaemonExit]:
        fetch = partial(_native.daemon_exits_next, handle)
        return Source(node, f"the monitor of {name!r}", handle, fetch, _api.read_daemon_exit_list, finite=True)

    return _api.daemon_exits_open(node, name, life=life, timeout=timeout).then(opened)


def groups(node: NodeBase, timeout: Duration | None) -> Listing[_api.DaemonGroupRow]:
    return Listing(lambda last: _api.daemon_group_list(node, last.name if last else "", timeout=timeout))


class GroupReference:
    """The state of a blocking or asyncio group handle."""

    def __init__(self, node: NodeBase, info: _api.DaemonGroupRow, follows_name: bool = False) -> None:
        self._owner = node
        self._life = 0 if follows_name else info.life  # 0: whichever group has the name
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
