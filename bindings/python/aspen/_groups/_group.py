"""Groups with a state machine of the program's own, blocking.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from typing import Self

from .. import _native
from .._base._durations import Duration
from .._base._lifetime import ExcType, NodeBase, Traceback
from .._base._run import run
from .._base._types import Bytes
from . import _machine
from ._group_worker import Worker, ended, start, stop
from ._machine import GroupLeader, StateMachine


class Group(_machine.GroupBase[Worker]):
    # asyncio doc: As `aspen.Group`, awaited: `async with await node.open_group(7, Sum(), found=True) as group:`.
    # asyncio doc:
    # asyncio doc: The machine works on the event loop that opened it, many commands at a time, and stops when that ends.
    """A node's part in a group: `with node.open_group(7, Sum(), found=True) as group:`, where Sum is a StateMachine.

    Leaving the block closes it. Any thread may use it.
    """

    __slots__ = ()

    def propose(self, command: Bytes, *, timeout: Duration | None = None) -> bytes:
        """Has all members carry out the command, whoever leads, and gives what the leader's machine answered.

        At most `aspen.LIMITS["VALUE_BYTES"]`, as is the answer. It is sent once: after an error whose `applied` is
        "maybe" it may have been carried out, and a program that has to know numbers its commands. `timeout` is in
        seconds (10 when None). Errors: InvalidArgument when the machine refuses it, NotFound when the group is closed,
        LimitExceeded, DeadlineExceeded, Unavailable.
        """
        return run(_machine.propose(self._node, self.number, command, timeout))

    def query(self, question: Bytes = b"", *, local: bool = False, timeout: Duration | None = None) -> bytes:
        """Asks this node's machine, which has then carried out every command that was answered before the call.

        Limits and errors are as of `propose`. With `local` it needs no quorum, and the answer may be stale.
        """
        ask = _machine.query_local if local else _machine.query
        return run(ask(self._node, self.number, question, timeout))

    def wait_online(self, *, timeout: Duration | None = None) -> GroupLeader:
        """Waits until a leader has a quorum and this node has caught up. Waits have no default time limit."""
        return run(_machine.wait(self, _native.GROUP_CONDITION_ONLINE, timeout))

    def wait_is_leader(self, *, timeout: Duration | None = None) -> GroupLeader:
        """Waits until this node is the leader. Errors: NotFound once the group is closed."""
        return run(_machine.wait(self, _native.GROUP_CONDITION_LEADER, timeout))

    def wait_leader_changed(self, known: str | None = None, *, timeout: Duration | None = None) -> GroupLeader:
        """Waits for a leader other than the node with id `known`, by default the current leader."""
        return run(_machine.wait(self, _native.GROUP_CONDITION_LEADER_CHANGED, timeout, known))

    def close(self, *, timeout: Duration | None = None) -> None:
        """Stops taking part until it is opened again, with a new machine. Its vote counts all the same.

        The machine is at rest when it returns. Safe to call again. The node's `close` does the same.
        """
        if not (self._closed or self._node.closed):
            run(_machine.close(self._node, self.number, timeout))
            self._closed = True
            self._node._stop_serving(("group", self.number))
        if not self._node._inherited:
            ended(self._worker, timeout)

    def leave(self, *, timeout: Duration | None = None) -> None:
        """Takes this node out of the group for good, closes it, and forgets its commands and state.

        Do so while it is open: else the others are not told, and go on counting its vote. Errors: NotFound when it has
        left before, DeadlineExceeded when no majority is there.
        """
        run(_machine.leave(self._node, self.number, timeout))
        self._closed = True
        self._node._stop_serving(("group", self.number))
        ended(self._worker, timeout)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, type: ExcType, value: BaseException | None, traceback: Traceback) -> None:
        self.close()


def open_group(
    node: NodeBase, group: int | str, key: Bytes | None, machine: StateMachine, found: bool, timeout: Duration | None
) -> Group:
    opening = _machine.Opening(node, group, key, machine, found, timeout)
    worker = start(machine, opening.jobs)
    node._workers.add(worker)
    try:
        run(opening)
    except BaseException:
        if opening.has_opened():
            run(_machine.close(node, opening.number, None))
        stop(worker)  # asyncio: await
        raise
    node._keep_serving(("group", opening.number))
    return Group(node, opening.number, worker)
