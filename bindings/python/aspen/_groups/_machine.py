"""State machines of the program's own, and what the two flavours of their groups share."""

from __future__ import annotations

from abc import ABC, abstractmethod
from contextvars import copy_context
from dataclasses import dataclass
from functools import partial
from typing import Any, Generic, TypeVar, cast

from .. import _native
from .._base._arguments import to_name
from .._base._callables import is_async, require_plain
from .._base._calls import Call, to_number
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._types import Bytes
from ..errors import DeadlineExceeded, InvalidArgument

W = TypeVar("W")


@dataclass(frozen=True, slots=True)
class Command:
    """What was proposed, as every member's state machine is given it."""

    data: bytes
    index: int
    """Its place among the group's commands: each has a larger one than those before it."""
    time: float
    """Unix time in seconds, the same everywhere; never less than that of the command before."""


@dataclass(frozen=True, slots=True)
class GroupLeader:
    """The leader of a group, as this node knows it."""

    id: str
    term: int


class StateMachine(ABC):
    """A state that the members of a group keep alike, because each carries out the same commands in the same order.

        class Sum(aspen.StateMachine):
            total = 0

            def apply(self, command: aspen.Command) -> str:
                self.total += int(command.data)         # an exception refuses
                return str(self.total)

            def query(self, question: bytes) -> str:
                return str(self.total)

            def save(self) -> str:
                return str(self.total)

            def load(self, state: bytes) -> None:
                self.total = int(state)

        with node.open_group(7, Sum(), found=True) as group:
            group.propose("5")

    What a command does may depend on nothing but the state and the command: on no clock, no random number, nothing
    outside. The state lives in memory; the engine keeps copies of it on disk, and the commands since, and gives both
    back after a restart. So a machine begins empty, and serves one group, once.

    Its methods are called one at a time: on a thread of the group's, and with `aspen.aio` on the event loop that opened
    it. They must not wait for the group's answers.
    """

    _served = False

    @abstractmethod
    def apply(self, command: Command) -> Bytes | None:
        """Carries out the command. What it gives is the answer of `propose`; None is an empty one.

        An exception refuses the command: `propose` raises InvalidArgument with its text. It has to come on all members
        alike, before anything was changed.
        """

    @abstractmethod
    def query(self, question: bytes) -> Bytes | None:
        """Answers, and changes nothing. What it gives, and raises, is as of `apply`."""

    @abstractmethod
    def save(self) -> Bytes:
        """All of the state, for `load`. An exception puts it off; the engine logs it."""

    @abstractmethod
    def load(self, state: bytes) -> None:
        """Replaces the state by one that `save` gave, here or on another member.

        An exception stops the group on this node.
        """


def carry_out(machine: StateMachine, op: _native.Op) -> None:
    """All jobs of a completed `Machine.next`."""
    for place, (kind, index, time_ns, data) in enumerate(op.jobs()):
        try:
            answer = copy_context().run(_answer, machine, kind, index, time_ns, data)
        except Exception as error:
            text = str(error) or type(error).__name__
            op.refuse(place, text.encode(errors="replace"))
            continue
        # What is no answer is none: the command was carried out, and who proposed it hears that it may have been.
        if answer is None or isinstance(answer, (bytes, bytearray, memoryview, str)):
            op.answer(place, b"" if answer is None else to_bytes(answer, "answer"))


def _answer(machine: StateMachine, kind: int, index: int, time_ns: int, data: bytes) -> Bytes | None:
    if kind == _native.JOB_SAVE:
        return to_bytes(require_plain(machine.save(), "save()"), "state")
    if kind == _native.JOB_LOAD:
        require_plain(cast(Any, machine).load(data), "load()")
        return None
    if kind == _native.JOB_APPLY:
        return require_plain(machine.apply(Command(data, index, time_ns / 1e9)), "apply()")
    return require_plain(machine.query(data), "query()")


def still_at_work() -> DeadlineExceeded:
    return DeadlineExceeded("the group is closed, and its state machine still at work")


class Opening(Call[None]):
    """Keeps its operation: one that was interrupted may have opened the group all the same."""

    __slots__ = ("_made", "jobs", "number")

    def __init__(
        self,
        node: NodeBase,
        group: int | str,
        key: Bytes | None,
        machine: StateMachine,
        found: bool,
        timeout: Duration | None,
    ) -> None:
        native, timeout_ns = node._native, to_nanoseconds(timeout)
        if isinstance(group, str) != (key is not None):
            raise TypeError("a group has a number, or a name and a `key`")
        name, secret = to_name(group, "name") if isinstance(group, str) else None, to_bytes(key or b"", "key")
        self.number = id = _native.group_number(group) if isinstance(group, str) else to_number(group, "number")
        if machine._served:
            raise InvalidArgument("the state machine has served a group before; make another one")
        for method in ("apply", "query", "save", "load"):
            if is_async(getattr(machine, method, None)):
                raise TypeError(f"{type(machine).__name__}.{method} is async; a state machine's methods must be plain")
        machine._served = True
        self.jobs = jobs = _native.Machine()
        self._made = made = list[_native.Op]()

        def submit(queue: _native.Queue | None, tag: int) -> _native.Op:  # not with `self`: that would keep `jobs`
            if name is None:
                made.append(native.group_open(id, jobs, found, timeout_ns, queue, tag))
            else:
                made.append(native.group_open_named(name, secret, jobs, found, timeout_ns, queue, tag))
            return made[0]

        super().__init__(submit, _nothing)

    def has_opened(self) -> bool:
        return any(op.status() == 0 for op in self._made)


class GroupBase(Generic[W]):
    """What both flavours share. `worker` carries out the machine's jobs."""

    __slots__ = ("_closed", "_node", "_number", "_worker")

    def __init__(self, node: NodeBase, number: int, worker: W) -> None:
        self._node = node  # keeps it open
        self._number = number
        self._worker = worker
        self._closed = False

    @property
    def number(self) -> int:
        """The group's number."""
        return self._number


def close(node: NodeBase, number: int, timeout: Duration | None) -> Call[None]:
    native, timeout_ns = node._native, to_nanoseconds(timeout)
    return Call(lambda queue, tag: native.group_close(number, timeout_ns, queue, tag), _nothing)


def leave(node: NodeBase, number: int, timeout: Duration | None) -> Call[None]:
    native, timeout_ns = node._native, to_nanoseconds(timeout)
    return Call(lambda queue, tag: native.group_leave(number, timeout_ns, queue, tag), _nothing)


def propose(node: NodeBase, number: int, command: Bytes, timeout: Duration | None) -> Call[bytes]:
    native, data, timeout_ns = node._native, to_bytes(command, "command"), to_nanoseconds(timeout)
    return Call(lambda queue, tag: native.group_propose(number, data, timeout_ns, queue, tag), _native.Op.reply)


def query(node: NodeBase, number: int, question: Bytes, timeout: Duration | None) -> Call[bytes]:
    native, data, timeout_ns = node._native, to_bytes(question, "question"), to_nanoseconds(timeout)
    return Call(lambda queue, tag: native.group_query(number, data, timeout_ns, queue, tag), _native.Op.reply)


def query_local(node: NodeBase, number: int, question: Bytes, timeout: Duration | None) -> Call[bytes]:
    arguments = number, to_bytes(question, "question"), to_nanoseconds(timeout)
    return Call(partial(_native.group_query_local, node._native, *arguments), _native.Op.reply)


def wait(group: GroupBase[W], condition: int, timeout: Duration | None, known: str | None = None) -> Call[GroupLeader]:
    arguments = group.number, condition, to_name(known or "", "known"), to_nanoseconds(timeout)
    submit = partial(_native.group_wait, group._node._native, *arguments)
    return Call(submit, lambda op: GroupLeader(*_native.read_group_leader(op)))


def _nothing(op: _native.Op) -> None:
    return None
